/** Runs the guide's commands on three services under traffic, with a base backup and WAL recovery. */
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cleanup } from '../../local/cleanup.ts';
import { commandsOf, stillConnected } from './guide.ts';
import { playIncident, type Restorable } from './incident.ts';
import { Operator } from './operator.ts';
import { createTemplate, Shop, type ShopOptions } from './shop.ts';
import { type Damage, tally } from './tally.ts';
import { openTerminal } from './terminal.ts';

const NONE: Damage = { lost: 0, doubled: 0, reordered: 0, staleKeys: 0 };

const shared = new Cleanup();
afterAll(() => shared.run());
const template = await createTemplate(shared);

async function disaster(damaged: readonly Restorable[], options: ShopOptions) {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const shop = await new Shop(options).start(cleanup, template);
  const incident = await playIncident(shop, damaged);
  const operator = new Operator(shop, incident, await openTerminal(cleanup, shop.client));
  return { shop, operator, point: incident.point };
}

describe.each(['inboxHandler', 'sqsConsumer'] as const)(
  'with %s, the guide loses, doubles and reorders nothing',
  (receiver) => {
    it("after a receiver's restore", async () => {
      const { shop, operator } = await disaster(['billing'], { receiver });
      await operator.followGuide();

      expect(await tally(shop)).toMatchObject({ billing: NONE, mail: NONE, undone: [] });
      expect(await operator.findUndone('billing', 'the old outbox')).toEqual([]);
    });

    it.each([
      ["after a sender's restore", ['orders']],
      ['after a restore of both', ['orders', 'billing']],
    ] as const)('%s, and finds the undone orders', async (_, damaged) => {
      const { shop, operator } = await disaster(damaged, { receiver });
      await operator.followGuide();

      const { undone, billing, mail } = await tally(shop);
      expect({ billing, mail }).toEqual({ billing: NONE, mail: NONE });
      expect(undone.length).toBeGreaterThanOrEqual(12);
      expect(await operator.findUndone('orders', 'the old outbox')).toEqual(undone);
      if (receiver === 'sqsConsumer') return;

      const mailed = await shop.mail.current.query<{ n: number }>('SELECT n FROM effects ORDER BY n');
      expect(await operator.findUndone(damaged[1] ?? 'orders', 'the next inbox')).toEqual(
        mailed.map(({ n }) => n).filter((n) => undone.includes(n)),
      );
    });
  },
);

it.each([1, 8])('step %i names a login that it cannot disconnect, and its advice helps', async (step) => {
  const cleanup = new Cleanup();
  onTestFinished(() => cleanup.run());
  const server = await template.server.clone(cleanup);
  const terminal = await openTerminal(cleanup);
  const run = () => terminal.run(commandsOf(step), { OLD_URL: server.urlOf('master') });
  const [superuser, warm] = [await server.connect('postgres'), await server.connect('app')];

  await superuser.query('REVOKE pg_monitor, pg_signal_backend FROM master');
  expect(stillConnected(await run())).toBe('app, postgres');

  await superuser.query('GRANT pg_signal_backend TO master');
  await run();
  await expect(warm.query('SELECT 1')).rejects.toThrow();
});

describe('the rehearsal finds the damage', () => {
  it('of starting the functions first, and then replaying from the restore point', async () => {
    const { shop, operator, point } = await disaster(['billing'], { receiver: 'inboxHandler' });
    await operator.restore('billing');
    await shop.billing.original.stop();
    await operator.type('relaybox migrate --schema "$SCHEMA" --url "$RESTORED_URL"', 'billing');
    operator.connect('billing');
    await shop.place(12);
    await shop.settled();
    await operator.type(
      `relaybox doctor --url "$RESTORED_URL"
       relaybox replay --all --destination billing --since ${point.toISOString()} --reason restore --yes --url "$SENDER_URL"`,
      'billing',
    );
    await shop.settled();

    expect((await tally(shop)).billing).toEqual({ lost: 4, doubled: 0, reordered: 8, staleKeys: 6 });
  });

  it('of follow-ups with default ids', async () => {
    const { shop, operator } = await disaster(['billing'], { receiver: 'inboxHandler', ids: 'default' });
    await operator.followGuide();

    const { billing, mail } = await tally(shop);
    expect(billing).toEqual(NONE);
    expect(mail.doubled).toBeGreaterThanOrEqual(22);
    expect(await operator.findUndone('billing', 'the next inbox')).toHaveLength(mail.doubled);
  });
});
