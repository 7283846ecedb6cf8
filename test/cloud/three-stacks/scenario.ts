import { type Aws, elements, field } from '../aws.ts';
import { succeeded } from '../scenario/deployments.ts';
import { Stack } from '../stack.ts';
import { must, until } from '../steps.ts';
import type { Trial } from '../trial.ts';

const APP = 'node test/cloud/three-stacks/app.ts';
const GROUP = 'AWS::EC2::SecurityGroup';

/** Deploys all three stacks with one command. */
export async function deploy({ aws, deployment, pool }: Trial): Promise<undefined> {
  await pool().query('CREATE TABLE crates (name text, login text DEFAULT current_user)');
  succeeded(await deployment.deploy({}, APP));
  const template = await aws.query('cloudformation', 'GetTemplate', { StackName: 'Depot' });
  for (const stack of ['Network', 'Data'])
    must(template.includes(`${stack}:ExportsOutput`), `The service imports nothing from ${stack}.`);
}

/** The emulator enforces no rule, so a message would also arrive without them. */
export async function checkRules({ aws, settings }: Trial): Promise<undefined> {
  const functions = await new Stack(aws, 'Network').resource({ type: GROUP, name: 'Functions' });
  const database = await new Stack(aws, 'Data').resource({ type: GROUP, name: 'Cluster' });
  const port = settings['databasePort'];
  const inbound = await rulesOf(aws, database, 'inbound');
  must(inbound === `${functions}:${port}-${port}`, `The database's group admits [${inbound}].`);
  const outbound = await rulesOf(aws, functions, 'outbound');
  must(outbound === `${database}:${port}-${port}`, `The functions' group may reach [${outbound}].`);
}

export async function carry({ operator, pool }: Trial): Promise<string> {
  await operator.invoke('PackFunction', { crate: 'apples' });
  const crates = await until('the handler has stored the crate', 240, async () => {
    const { rows } = await pool().query('SELECT name, login FROM crates');
    return rows.length > 0 ? rows : undefined;
  });
  const [{ name, login }] = crates;
  must(crates.length === 1 && name === 'apples' && login.endsWith('_handler'), JSON.stringify(crates));
  return `as ${login}`;
}

/** Lists a group's rules that name another group, each as in `sg-1:5432-5432`. */
async function rulesOf(aws: Aws, group: string, direction: 'inbound' | 'outbound'): Promise<string> {
  const filter = { 'Filter.1.Name': 'group-id', 'Filter.1.Value.1': group };
  const xml = await aws.query('ec2', 'DescribeSecurityGroupRules', filter);
  return elements(xml, 'item')
    .filter((rule) => field(rule, 'isEgress') === String(direction === 'outbound'))
    .flatMap((rule) =>
      elements(rule, 'referencedGroupInfo').map(
        (peer) => `${field(peer, 'groupId')}:${field(rule, 'fromPort')}-${field(rule, 'toPort')}`,
      ),
    )
    .join();
}
