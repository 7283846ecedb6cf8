import { afterAll, describe, it } from 'vitest';
import { inboxStoreContract } from '../../../../../shared/store-suite/index.ts';
import { engine } from '../../../../support/engine/engine.ts';
import { inboxHarnessOn } from '../../../../support/engine/inbox-harness.ts';
import { oddSettings } from '../../../../support/odd-settings.ts';

describe('the inbox store on PostgreSQL keeps the contract, under odd settings', async () => {
  const db = await engine.createDatabase({ settings: oddSettings, timezone: 'America/St_Johns' });
  afterAll(() => db.drop());

  for (const { name, run } of inboxStoreContract(inboxHarnessOn(db))) it(name, run);
});
