import { expect, onTestFinished, test } from 'vitest';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { checkSchema } from '../../../../../shared/engines/postgres/schema/check.ts';
import { cli } from '../../../../support/cli.ts';
import { createEmptyDatabase } from '../../../../support/database.ts';

test.each([{ outboxTable: 'OutboxMessages', inboxTable: 'InboxMessages' }, { schema: 'dbo' }])(
  "the advised migration sets up %j, although those are SQL Server's defaults",
  async (tables) => {
    const db = await createEmptyDatabase();
    onTestFinished(() => db.drop());
    const check = () => checkSchema(db.pool, postgresNames(tables));
    const [, advised = ''] = /Run "relaybox (.*?)"/.exec(await check().then(() => '', String)) ?? [];
    await cli([...advised.split(' '), '--url', db.url]);
    await expect(check()).resolves.toHaveProperty('version');
  },
);
