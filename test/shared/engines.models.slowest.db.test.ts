// Random histories run on a database and on the memory stores, which the simulation stands on. Every step must show the
// same on both. For new histories, set RELAYBOX_HISTORY_SEED, and RELAYBOX_HISTORY_RUNS for more of them.
import * as fc from 'fast-check';
import { afterAll, expect, it } from 'vitest';
import { engine } from '../support/engine/engine.ts';
import { inboxHarnessOn } from '../support/engine/inbox-harness.ts';
import { outboxHarnessOn } from '../support/engine/outbox-harness.ts';
import { InboxPlayer, inboxHistory, inboxModel, inboxOptions } from '../support/histories/inbox.ts';
import { OutboxPlayer, outboxHistory, outboxModel } from '../support/histories/outbox.ts';
import { type Outside, outsideOf } from '../support/histories/world.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

const runs = {
  seed: Number(process.env['RELAYBOX_HISTORY_SEED'] ?? 1),
  numRuns: Number(process.env['RELAYBOX_HISTORY_RUNS'] ?? 25),
};

type Side<Step> = readonly [{ play(step: Step): Promise<unknown> }, Outside];

async function compare<Step>(history: readonly Step[], real: Side<Step>, model: Side<Step>): Promise<void> {
  for (const step of history) {
    const show = async ([player, outside]: Side<Step>) => ({
      step,
      answer: await player.play(step),
      rows: await outside.rows(),
    });
    expect(await show(real)).toEqual(await show(model));
  }
}

it('the outbox agrees with its model', async () => {
  const [newHarness, outside] = [outboxHarnessOn(db), outsideOf(db, 'outbox')];
  const agrees = fc.property(outboxHistory, async (history) => {
    const model = outboxModel();
    await compare(
      history,
      [new OutboxPlayer(await newHarness(), outside), outside],
      [new OutboxPlayer(...model), model[1]],
    );
  });
  await fc.assert(agrees, runs);
});

it('the inbox agrees with its model', async () => {
  const [newHarness, outside] = [inboxHarnessOn(db), outsideOf(db, 'inbox')];
  const agrees = fc.property(inboxOptions, inboxHistory, async (options, history) => {
    const [harness, model] = [await newHarness(), inboxModel()];
    await compare(
      history,
      [new InboxPlayer(harness, outside, options), outside],
      [new InboxPlayer(...model, options), model[1]],
    ).finally(() => harness.close());
  });
  await fc.assert(agrees, runs);
});
