/** The relay's pairs once more, beside a long writer of another table. Each schedule starts with the floors raised. */
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { postgresNames } from '../../shared/engines/postgres/names.ts';
import { Floors } from '../../shared/engines/postgres/outbox/floors.ts';
import { above } from '../support/engine/values.ts';
import { beginLongWriter } from '../support/long-writer.ts';
import type { Operation } from './operations/index.ts';
import { faultsOf, nameOf, pairs } from './pairs.ts';
import { DESTINATION } from './rows.ts';
import { dropStages, onStage, type Stage } from './stage.ts';

const RELAY = 'a relay that publishes';

afterAll(dropStages);

for (const pair of pairs.filter((each) => each.some(({ name }) => name === RELAY))) {
  test(nameOf(pair), () =>
    onStage(async (stage) => {
      await beginLongWriter(stage.db.url);
      expect(await faultsOf(stage, [withFloors(stage, pair[0]), pair[1]])).toEqual([]);
    }),
  );
}

function withFloors({ db }: Stage, operation: Operation): Operation {
  const pool = new pg.Pool({ connectionString: db.url });
  onTestFinished(() => pool.end());
  const floors = new Floors(pool, postgresNames());
  const lease = { destination: DESTINATION, token: randomUUID(), buckets: [] };
  return {
    ...operation,
    async prepare(scene) {
      await operation.prepare?.(scene);
      await floors.clear(DESTINATION);
      do await floors.note(lease, Infinity, true);
      while ((await db.count('leases', { floor: above(0) })) === 0);
    },
  };
}
