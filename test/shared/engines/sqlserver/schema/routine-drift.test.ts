import { expect, test } from 'vitest';
import { allRoutines } from '../../../../../shared/engines/common/routines.ts';
import { type Names, sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { schemaVersion } from '../../../../../shared/engines/sqlserver/schema/migration-files.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { routineDrift } from '../../../../../shared/engines/sqlserver/schema/routine-drift.ts';
import { procedures } from '../columns/schema.ts';

const at = (planHints: 'off' | 'index' | 'strict') => sqlServerNames({ outboxTable: "o'b x", planHints });

interface Server {
  readonly installedWith?: Names;
  /** What the server answers for a procedure's text. */
  readonly stored?: (text: string, name: string) => string | null;
  readonly missing?: string;
  readonly newest?: number;
}

/** These tests give the catalog's answers. `test/sqlserver/migrate.test.ts` asks a server. */
function driftOn(server: Server, names = at('strict')) {
  const { installedWith = at('strict'), stored = (text) => text, missing, newest = schemaVersion } = server;
  const query = async (_: string, [object]: unknown[] = []) => {
    const found = procedures(installedWith).find(({ by }) => object === `[dbo].[${by}]`);
    const row = found
      ? {
          missing: Number(found.by === missing),
          definition: stored(found.text.replace('OR ALTER', ' '), found.by),
        }
      : { readable: 1, newest };
    return { rows: [row], sets: [[row]] };
  };
  return routineDrift({ query }, names, migrationSteps(names));
}

const repairOf = (routine: string) => [
  migrationSteps(at('strict')).findLast(({ name }) => name === routine)?.text,
];
const edited = (text: string) => text.replace('SET NOCOUNT ON;', 'SET NOCOUNT OFF;');

test('a dropped procedure is made again by its own step', async () => {
  expect(await driftOn({ missing: 'relaybox_cancel' })).toEqual([
    { what: 'The procedure [dbo].[relaybox_cancel] is missing', repair: repairOf('relaybox_cancel') },
  ]);
});

test.each(allRoutines)(
  'a change in the body of %s is found, and repaired by its own step',
  async (routine) => {
    const drift = await driftOn({ stored: (text, name) => (name === routine ? edited(text) : text) });
    expect(drift).toMatchObject([
      { what: expect.stringContaining(`[${routine}] differs`), repair: repairOf(routine) },
    ]);
  },
);

test.each<[string, Server]>([
  ['CRLF', { stored: (text) => text.replaceAll('\n', '\r\n') }],
  ['a text that the login may not read', { stored: () => null }],
  ["a newer release's text", { stored: edited, newest: schemaVersion + 1 }],
])('%s is no drift', async (_, server) => {
  expect(await driftOn(server)).toEqual([]);
});

test('planHints off replaces each procedure that was installed with hints', async () => {
  const hinted = (await driftOn({}, at('off'))).map(({ repair }) =>
    /FORCESEEK|LOOP JOIN/.test(String(repair)),
  );
  expect(hinted).toEqual(allRoutines.map(() => false));
});

test.each(['off', 'index', 'strict'] as const)(
  'planHints %s leaves a procedure without hints as it is',
  async (level) => {
    expect(await driftOn({ installedWith: at('off') }, at(level))).toEqual([]);
  },
);
