/** examples/serverless, deployed with its own scripts: the CDK deploys the stack, and `osls` the service. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { lint } from '../../support/cfn-lint.ts';
import { succeeded } from '../scenario/deployments.ts';
import { must, until } from '../steps.ts';
import type { Trial } from '../trial.ts';
import { copyExample } from './project.ts';

const folderOf = ({ programs }: Trial): string => join(programs.folder, 'serverless');

export async function deploy(trial: Trial): Promise<undefined> {
  const { programs, settings, pool } = trial;
  const folder = folderOf(trial);
  const PATH = copyExample(folder, {
    databaseSecretArn: settings['databaseSecretArn'],
    database: {
      hostname: settings['databaseHost'],
      port: Number(settings['databasePort']),
      databaseName: settings['databaseName'],
      maxConnections: 100,
      tls: false,
    },
    monitoring: { expressions: false },
  });
  await pool().query(readFileSync(join(folder, 'tables.sql'), 'utf8'));
  const env = {
    PATH,
    // osls 4 has no telemetry. Its earlier versions obey this.
    SLS_TELEMETRY_DISABLED: '1',
    SLS_AWS_MONITORING_FREQUENCY: '250',
    npm_config_update_notifier: 'false',
  };
  const script = 'tsc && npm run build && cdk deploy --require-approval never && osls deploy';
  const output = succeeded(await programs.run('sh', ['-c', script], env, folder));
  must(!output.includes('relaybox:checks'), output);
}

export async function checkTemplate(trial: Trial): Promise<undefined> {
  const text = readFileSync(
    join(folderOf(trial), '.serverless/cloudformation-template-update-stack.json'),
    'utf8',
  );
  const template = JSON.parse(text);
  const findings = lint(template);
  must(findings.length === 0, findings.join('\n'));
  must(!text.includes('Fn::ImportValue'), 'The service imports an export.');
  const trigger = template.Resources.InvoicesEventSourceMappingSQSOrders.Properties;
  must(trigger.FunctionResponseTypes?.includes('ReportBatchItemFailures'), JSON.stringify(trigger));
}

export async function invoiceOnce({ aws, pool }: Trial): Promise<undefined> {
  const answer = await aws.invoke('orders-dev-api', { cents: 450 });
  const { orderId, messageId } = answer as { orderId: string; messageId: string };
  const invoices = async () =>
    (await pool().query('SELECT cents FROM shop.invoices WHERE order_id = $1', [orderId])).rows;
  await until('the order has an invoice', 120, async () => (await invoices())[0]);

  const queue = await aws.queueUrl('orders');
  const attributes = { 'relaybox-id': messageId, 'relaybox-type': 'order.placed' };
  await aws.send(queue, JSON.stringify({ orderId, cents: 450 }), attributes);
  await until('the consumer has acknowledged the duplicate', 120, async () =>
    (await aws.isEmpty(queue)) ? true : undefined,
  );
  const written = JSON.stringify(await invoices());
  must(written === '[{"cents":450}]', written);
}
