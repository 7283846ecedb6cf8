import { afterAll, describe, it } from 'vitest';
import { outboxStoreContract } from '../../../../../shared/store-suite/outbox/index.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { outboxHarnessOn } from '../../../../support/engine/outbox-harness.ts';
import { oddSettings } from '../../../../support/odd-settings.ts';

describe('the outbox store on PostgreSQL keeps the contract, under odd settings', async () => {
  const db = await engine.createDatabase({ settings: oddSettings, timezone: 'Asia/Kolkata' });
  afterAll(() => db.drop());

  for (const { name, run } of outboxStoreContract(outboxHarnessOn(db))) it(name, run);
});
