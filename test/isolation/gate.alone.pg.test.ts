import { setTimeout } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { asAdmin } from '../support/server.ts';
import { until } from '../support/until.ts';
import { type Operation, operations } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

afterAll(dropStages);

const ingest = operations.find(({ name }) => name === 'ingest without keys') as Operation;

async function requestsOfIngest(stage: Stage): Promise<number> {
  const play = await Play.begin(stage, [ingest]);
  let requests = 1;
  while (await play.turn(play.actors[0] as Actor, 1)) requests++;
  await play.finish();
  return requests;
}

test('an operation has the same stops on a new connection as on a used one', () =>
  onStage(async (stage) => {
    const onNewConnection = await requestsOfIngest(stage);
    expect(await requestsOfIngest(stage)).toBe(onNewConnection);
  }));

test("an operation keeps its turn while it waits for a lock like autovacuum's", () =>
  onStage(async (stage) => {
    const { db } = stage;
    const play = await Play.begin(stage, [ingest]);
    const actor = play.actors[0] as Actor;
    await asAdmin(db.url, async (vacuum) => {
      await vacuum.query(`BEGIN; LOCK ${db.tables.inbox}`);
      const answer = play.turn(actor).then(() => actor.answer);
      await until(db.waiting, (sessions) => sessions === 1);
      // This gives the turn time to end too early. A longer or a shorter time cannot fail the test.
      await setTimeout(200);
      await vacuum.query('COMMIT');
      expect(await answer).toBe('null');
    });
    await play.finish();
  }));
