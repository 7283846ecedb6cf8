import { UNREADABLE_TYPE } from '../../shared/message/envelope/names.ts';
import { FilteredSubscription } from './filtered/scenario.ts';
import { TwoCauses } from './notified/scenario.ts';
import { OwnTables } from './own-tables/scenario.ts';
import * as deployments from './scenario/deployments.ts';
import { BrokenMessages } from './scenario/messages.ts';
import * as outages from './scenario/outages.ts';
import * as serverless from './serverless/scenario.ts';
import * as shipping from './shipping/scenario.ts';
import { must, type Step } from './steps.ts';
import * as threeStacks from './three-stacks/scenario.ts';
import type { Trial } from './trial.ts';

const NEEDS_DATABASE = { aws: 'it needs a route to the database' };
const NEEDS_METRICS = { emulator: 'logs make no metrics there' };
const SECOND_STACK = { aws: 'it needs a second stack and a route to the database' };

/**
 * The one list of steps, for AWS and for an emulator.
 *
 * On AWS, invoices are counted by their `invoice.created` messages, and the example's emails are not counted.
 */
export function scenario(trial: Trial): Step[] {
  const { orders, pool } = trial;
  const messages = new BrokenMessages(trial);
  const filtered = new FilteredSubscription(trial);
  const causes = new TwoCauses(trial);
  const own = new OwnTables(trial);
  const step = (name: string, run: Step['run'], skip: Step['skip'] = {}): Step => ({ name, run, skip });
  const invoiced = (count: number) => () => orders.place(count).then(() => orders.check());
  const handled = (count: number) => () => orders.place(count).then(() => orders.checkInbox());
  const tables = step('the tables agree', () => orders.checkTables(pool()), NEEDS_DATABASE);
  return [
    step('bootstrap', () => deployments.bootstrap(trial), { aws: 'other apps share that stack' }),
    step('deploy', () => deployments.first(trial)),
    step('the migration has made the tables', () => deployments.schemaVersion(trial), NEEDS_DATABASE),
    step('each order has one invoice', invoiced(20)),
    tables,
    step('a second deploy changes nothing', () => deployments.unchanged(trial)),

    step('a duplicate has no second effect', () => messages.duplicate()),
    step('a poison message is listed as Failed', () => messages.poison()),
    step("the plain alarm behind FailureCause's fallback fires", () => messages.alarm(), NEEDS_METRICS),
    step('a requeue without a repair fails again', () => messages.requeueUnrepaired()),
    step('a requeue with a repaired payload is handled', () => messages.requeue()),
    step('its invoice has the repaired amount', () => messages.repairedInvoice(), NEEDS_DATABASE),
    step('a double effect, planted by a replay, fails the count', () => messages.plantDoubleInvoice()),
    step('a planted second email fails the tables', () => messages.plantDoubleEmail(), NEEDS_DATABASE),

    step('a reboot of the database loses no order', () => outages.reboot(trial), {
      emulator: 'it has no RDS instance',
    }),
    step('an order passes after a burst and seven idle minutes', () => outages.idle(trial), {
      emulator: 'it does not freeze idle functions',
    }),
    step('a failing migration rolls the deploy back', () => deployments.unknownRole(trial)),
    step('and each order still has one invoice', invoiced(5)),
    step('doctor finds no problem', () => doctor(trial)),

    // From here on, the relay deletes what it has sent.
    step('a deploy with a change goes through', () => deployments.changed(trial)),
    step('and each order is still handled', handled(5)),
    tables,
    step('a blocked migration rolls the deploy back', () => deployments.blocked(trial), NEEDS_DATABASE),
    step('and each order is handled after that too', handled(5), NEEDS_DATABASE),
    tables,

    step('deploy a topic in the plain format, with a filtered subscription', () => filtered.deploy()),
    step('the filter passes a message with headers, and stops another', () => filtered.announce()),
    step('a receiver reads that filtered message whole', () => filtered.read(), {
      emulator: "MiniStack's PublishBatch drops the value of a Binary attribute",
    }),

    step('an order fails', () => causes.failOrder()),
    step('a notification names its type and a command', () => causes.notifies('order.placed'), NEEDS_METRICS),
    step('an unreadable record fails too', () => causes.failUnreadable()),
    step('a second notification names that', () => causes.notifies(UNREADABLE_TYPE), NEEDS_METRICS),
    step('nothing else notifies', () => causes.nothingElse(), NEEDS_METRICS),
    step('discard both', () => causes.discard()),
    step('each cause sends an OK', () => causes.bothEnd(), NEEDS_METRICS),
    step('a record lies in a dead-letter queue', () => causes.addDeadLetter()),
    step('a notification reports that dead letter', () => causes.deadLetterNotifies(), NEEDS_METRICS),

    step(
      'deploy a stack with a FIFO topic, a bus and two inboxes',
      () => shipping.deploy(trial),
      SECOND_STACK,
    ),
    step(
      'one function handles both types, in order, under its own login',
      () => shipping.ship(trial),
      SECOND_STACK,
    ),
    step('a second deploy of that stack changes nothing', () => shipping.redeploy(trial), SECOND_STACK),

    step('one deploy with addMigration leads to an invoice', () => own.first(), SECOND_STACK),
    step('a second adds a serial column, and code that needs it', () => own.addColumn(), SECOND_STACK),
    step("a bad file rolls the third back with the database's error", () => own.badFile(), SECOND_STACK),
    step('the repaired file deploys', () => own.repair(), SECOND_STACK),
    step("a merged branch's earlier file deploys", () => own.merge(), SECOND_STACK),
    step('a deployment repairs the record of an edited file', () => own.repairRecord(), SECOND_STACK),

    step('deploy a Serverless service and the stack beside it', () => serverless.deploy(trial), SECOND_STACK),
    step("cfn-lint accepts that service's template", () => serverless.checkTemplate(trial), SECOND_STACK),
    step('its order gets one invoice from two deliveries', () => serverless.invoiceOnce(trial), SECOND_STACK),

    step('deploy a network, a database and a service stack', () => threeStacks.deploy(trial), SECOND_STACK),
    step('both security groups have their rule', () => threeStacks.checkRules(trial), SECOND_STACK),
    step("a message passes through that service's queue", () => threeStacks.carry(trial), SECOND_STACK),
  ];
}

async function doctor({ operator }: Trial): Promise<string> {
  const { worst, findings } = await operator.doctor();
  const notable = findings.filter(({ severity }) => severity !== 'ok');
  must(worst !== 'problem', JSON.stringify(notable));
  return notable.map(({ severity, check }) => `${severity} ${check}`).join(', ');
}
