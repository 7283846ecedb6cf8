import { afterAll, expect, test } from 'vitest';
import { type Operation, operations } from './operations/index.ts';
import { type Actor, Play } from './play.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

afterAll(dropStages);

async function requestsOfIngest(stage: Stage): Promise<number> {
  const ingest = operations.find(({ name }) => name === 'ingest without keys') as Operation;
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
