import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ConfigurationError } from '../../../../shared/core/errors.ts';
import { connect } from '../../../../shared/engines/sqlserver/driver/connections.ts';
import { sqlServerInbox } from '../../../../shared/engines/sqlserver/inbox/add.ts';
import { sqlServerNames } from '../../../../shared/engines/sqlserver/names.ts';
import { hinted, lowered } from '../../../../shared/engines/sqlserver/plan-hints.ts';
import { sqlServerOutbox } from '../../../../shared/engines/sqlserver/producer.ts';
import { migrate } from '../../../../shared/engines/sqlserver/schema/migrate.ts';
import { migrationSql } from '../../../../shared/engines/sqlserver/schema/migration-sql.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { sqlServer } from '../../../../shared/lambda/sqlserver/engine.ts';
import { testRelaybox } from '../../../../shared/testing/index.ts';
import { cli } from '../../../support/cli.ts';
import { inboxStatements } from '../../../support/sqlserver-inbox-statements.ts';
import {
  bare,
  names,
  outboxStatements,
  recording,
  type Sent,
} from '../../../support/sqlserver-statements.ts';
import { type TdsReply, type TdsRequest, tdsServer } from '../../../support/tds-server.ts';
import { allStatements } from './columns/recorded.ts';

afterEach(() => vi.unstubAllEnvs());

async function textsAt(planHints: 'strict' | 'index' | 'off'): Promise<string[]> {
  const at = sqlServerNames({ ...names.plain, planHints });
  const sent = [...(await outboxStatements(at)), ...(await inboxStatements(at))];
  return [...sent.map(({ text }) => text), migrationSql(at)].map(bare);
}

const lockHints = (text: string) => text.match(/\b(?:\w*LOCK|READ(?:PAST|COMMITTED|UNCOMMITTED))\b/g);
const count = (texts: string[], pattern: RegExp) => texts.join().match(pattern)?.length ?? 0;

/** Lets a migration begin. */
function emptyServer({ includes }: TdsRequest): TdsReply | undefined {
  if (includes('EngineEdition')) return { column: 'level', number: 150 };
  return includes("@LockOwner = 'Session'") ? { column: 'got', number: 0 } : undefined;
}

describe('planHints', () => {
  it.each(['index', 'off'] as const)('at %s keeps every lock hint of every statement', async (level) => {
    expect((await textsAt(level)).map(lockHints)).toEqual((await textsAt('strict')).map(lockHints));
  });

  it('at index drops the columns of each seek, and keeps its index', async () => {
    const [strict, index] = [await textsAt('strict'), await textsAt('index')];
    expect(count(strict, /FORCESEEK\(/g)).toBeGreaterThan(10);
    expect(count(index, /FORCESEEK\(/g)).toBe(0);
    expect(count(index, /FORCESEEK/g)).toBe(count(strict, /FORCESEEK/g));
    expect(count(index, /INDEX\(/g)).toBe(count(strict, /INDEX\(|FORCESEEK\(/g));
  });

  it('at off leaves no access or join hint, and no broken list of hints', async () => {
    const left = /FORCESEEK|FORCESCAN|FORCE ORDER|\bINDEX\(|(?:LOOP|HASH|MERGE) JOIN|WITH \([,)]|, \)/;
    expect((await textsAt('off')).filter((text) => left.test(text))).toEqual([]);
  });

  it('leaves names and literals alone', () => {
    const text = "SELECT N'a, FORCESEEK' FROM [a LOOP JOIN]]b, FORCESEEK]";
    expect(lowered(text, sqlServerNames({ planHints: 'off' }))).toBe(text);
  });

  it('refuses an unknown level', () => {
    expect(() => sqlServerNames({ planHints: 'none' as never })).toThrow(ConfigurationError);
  });

  it.each([
    ['off', undefined, 'off'],
    ['off', 'strict', 'strict'],
    ['', undefined, 'strict'],
    ['none', undefined, 'strict'],
  ] as const)('with the variable "%s" and the option %s is %s', (variable, planHints, level) => {
    vi.stubEnv('RELAYBOX_PLAN_HINTS', variable);
    expect(sqlServerNames({ planHints }).planHints).toBe(level);
  });

  it.each(['strict', 'off'])('of the test kit follows the variable at %s', async (level) => {
    vi.stubEnv('RELAYBOX_PLAN_HINTS', level);
    const server = await tdsServer(emptyServer);
    onTestFinished(() => server.close());
    const box = await testRelaybox({ url: `sqlserver://sa:secret@127.0.0.1:${server.port}/master` });
    await box.runUntilIdle({}).finally(() => box.close());
    expect(server.requests.some(({ includes }) => includes(', FORCESEEK'))).toBe(level === 'strict');
  });

  it('of a producer comes from its option, or else from the variable', async () => {
    vi.stubEnv('RELAYBOX_PLAN_HINTS', 'off');
    const sent: Sent[] = [];
    const message = { destination: 'd', messageType: 't', payload: {} };
    await sqlServerOutbox().add(recording('', sent, [{ known: '' }]), message);
    await sqlServerOutbox({ planHints: 'strict' }).add(recording('', sent, [{ known: '' }]), message);
    expect(sent.map(({ text }) => text.includes('FORCESEEK'))).toEqual([false, true]);
  });
});

describe('the advice after error 8622', () => {
  /** What is sent at this level, and the level that its error advises. */
  async function refused(text: string, planHints: string): Promise<{ sent: string; advised?: string }> {
    const query = (sent: string) =>
      Promise.reject(Object.assign(new Error('No plan.'), { number: 8622, sent }));
    const failing = hinted({ query }, { ...names, planHints: planHints as 'off' }).query(text);
    const { sent, message } = await failing.catch((error) => error);
    return { sent, advised: /planHints to "(\w+)"/.exec(message)?.[1] };
  }

  it.each(['strict', 'index'])(
    'at %s names the first level that changes each hinted statement',
    async (level) => {
      const forced = (await allStatements([])).filter(({ text }) =>
        /FORCESEEK|\bINDEX\(|LOOP JOIN/.test(text),
      );
      expect(forced.length).toBeGreaterThan(100);
      for (const { by, text } of forced) {
        const { sent, advised = level } = await refused(text, level);
        expect((await refused(text, advised)).sent, by).not.toBe(sent);
        if (advised === 'off') expect((await refused(text, 'index')).sent, by).toBe(sent);
      }
    },
  );

  it('names no level if none changes the statement', async () => {
    expect((await refused('DELETE FROM t WITH (ROWLOCK)', 'strict')).advised).toBeUndefined();
    expect((await refused('SELECT 1 FROM t WITH (FORCESEEK)', 'off')).advised).toBeUndefined();
  });

  it('lets a migration pass', async () => {
    const server = await tdsServer((request) =>
      request.includes(', FORCESEEK') ? { error: 8622 } : emptyServer(request),
    );
    onTestFinished(() => server.close());
    const database = connect({ url: `sqlserver://sa:secret@127.0.0.1:${server.port}/app` });
    await expect(migrate(database, names)).rejects.toThrow('planHints to "off"');
    expect(migrationSql({ ...names, planHints: 'index' })).toBe(migrationSql(names));
    expect((await migrate(database, { ...names, planHints: 'off' })).applied).not.toEqual([]);
  });
});

describe('a server that finds no plan', () => {
  async function start(): Promise<string> {
    const server = await tdsServer(({ includes }) =>
      includes('FORCESEEK') || includes('.[relaybox_inbox_cancel] @') ? { error: [8622, 266] } : undefined,
    );
    onTestFinished(() => server.close());
    return `sqlserver://sa:secret@127.0.0.1:${server.port}/app`;
  }

  it('makes a function name the next level, and lets it work at off', async () => {
    const url = await start();
    const survey = (level: string) => {
      const settings = readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_PLAN_HINTS: level });
      const connections = sqlServer.connect(settings, {});
      return connections.outbox.survey().finally(() => connections.end());
    };
    await expect(survey('')).rejects.toThrow('planHints to "index" (RELAYBOX_PLAN_HINTS');
    await expect(survey('index')).rejects.toThrow('planHints to "off"');
    expect(await survey('off')).toEqual([]);
  });

  it('makes the command line name its option, which helps', async () => {
    const status = ['status', '--url', await start()];
    expect(await cli(status)).toMatchObject({ code: 1, stderr: expect.stringContaining('--plan-hints') });
    expect(await cli([...status, '--plan-hints', 'off'])).toMatchObject({ code: 0 });
  });

  it('makes inbox.cancel name the migration that drops the hints of its procedure', async () => {
    const database = connect({ url: await start() });
    const failing = sqlServerInbox()
      .cancel(database, { source: 's', id: 'i' })
      .finally(() => database.end());
    await expect(failing).rejects.toThrow('relaybox migrate --plan-hints off');
  });

  it("gives no advice about the application's own hints", async () => {
    const database = connect({ url: await start() });
    const failing = database.query('SELECT * FROM t WITH (FORCESEEK)').finally(() => database.end());
    await expect(failing).rejects.toMatchObject({
      number: 8622,
      message: expect.not.stringContaining('planHints'),
    });
  });
});
