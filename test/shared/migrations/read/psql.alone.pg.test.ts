import { describe, expect, inject, onTestFinished, test } from 'vitest';
import { testRelaybox } from '../../../../shared/testing/index.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const url = inject('postgresUrl');
const START = 'CREATE TABLE t (v int);\nINSERT INTO t VALUES (1);\n';
const add = (value: number): string => `INSERT INTO t VALUES (${value});\n`;

async function valuesAfter(migrations: string): Promise<number[]> {
  const box = await testRelaybox({ url, migrations });
  onTestFinished(() => box.close());
  return (await box.query<{ v: number }>('SELECT v FROM t ORDER BY v')).map(({ v }) => v);
}

describe("a script's own transaction undoes only what it contains", () => {
  test.each([
    ['ROLLBACK', `BEGIN;\n${add(2)}ROLLBACK;\n${add(3)}`],
    ['ABORT on one line', `start transaction; ${add(2).trim()} /* undo */ abort; ${add(3)}`],
    ['a ROLLBACK without a BEGIN', `ROLLBACK;\n${add(3)}`],
    ['a chain', `BEGIN;\n${add(2)}ROLLBACK AND CHAIN;\n${add(3)}END;`],
    ['a second block', `BEGIN;\nCOMMIT AND NO CHAIN;\n${add(3)}BEGIN;\n${add(2)}ROLLBACK WORK;`],
    ['a COPY inside', `BEGIN;\nCOPY t FROM stdin;\n2\n\\.\nROLLBACK;\n${add(3)}`],
  ])('%s', async (_, script) => {
    expect(await valuesAfter(START + script)).toEqual([1, 3]);
  });

  test('one that is never ended gets a warning with its line', async () => {
    const warnings = watchWarnings();
    expect(await valuesAfter(`${START}BEGIN;\n${add(2)}`)).toEqual([1]);
    expect(warnings().join()).toMatch(/line 3 and never ends it.*COMMIT/);
  });
});

describe('a script that needs one transaction keeps it', () => {
  const temporary = 'CREATE TEMP TABLE u ON COMMIT DROP AS SELECT 2 AS v;\n';
  const use = 'INSERT INTO t SELECT v FROM u;\n';

  test.each([
    ['across a block that commits', `${temporary}BEGIN;\nSAVEPOINT a;\nROLLBACK TO a;\n${use}COMMIT;`],
    ['on each side of a rollback', `${temporary}${use}BEGIN;\nROLLBACK;\nLOCK t;\nSELECT 1;`],
    [
      'across a label named case',
      `${temporary}BEGIN;\nSELECT u.case AS case FROM (SELECT 1 case) u;\n${use}COMMIT;`,
    ],
    [
      'across a body with a CASE',
      `${temporary}BEGIN;\nCREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END AS end; END;\nCREATE PROCEDURE p() BEGIN ATOMIC END;\n${use}COMMIT;`,
    ],
    ['across words in a routine', `${temporary}DO $$ BEGIN NULL; END $$; -- ROLLBACK;\n${use}`],
  ])('%s', async (_, script) => {
    expect(await valuesAfter(START + script)).toEqual([1, 2]);
  });

  test.each([
    ['ON COMMIT DROP', temporary],
    ['SET LOCAL', 'CREATE SCHEMA x CREATE TABLE u (v int);\nSET LOCAL search_path = x, public;\n'],
  ])('into a block that rolls back, with a warning of what is lost: %s', async (_, state) => {
    const warnings = watchWarnings();
    const script = `${START}COMMIT;\n${state}BEGIN;\n${use}ROLLBACK;\n${add(3)}`;
    expect(await valuesAfter(script)).toEqual([1, 3]);
    expect(warnings().join()).toMatch(/at line [56], and with it .* line [45] would end/);
  });
});

describe('a script that needs a commit between its statements', () => {
  test.each([
    ['a routine that commits', 'DO $$ BEGIN COMMIT; END $$;'],
    ['an isolation level', 'BEGIN ISOLATION LEVEL SERIALIZABLE;\nCOMMIT;'],
  ])('is told of a line that makes it load: %s', async (_, script) => {
    const error = await valuesAfter(START + script).catch(String);
    const [, line] = /one by one.*"(.+)"/.exec(String(error)) ?? [];
    expect(line).toBe('-- transaction:false');
    expect(await valuesAfter(`${line}\n${START}${script}`)).toEqual([1]);
  });

  test.each([
    [
      'a new enum value',
      "CREATE TYPE s AS ENUM ();\nCOMMIT;\nALTER TYPE s ADD VALUE 'b';\n",
      "SELECT 'b'::s;",
    ],
    [
      'a pending trigger',
      'ALTER TABLE t ADD UNIQUE (v), ADD w int REFERENCES t (v) INITIALLY DEFERRED;\nUPDATE t SET w = 1;\n',
      'ALTER TABLE t ADD x int;',
    ],
  ])('is told of a statement that keeps the rest in one transaction: %s', async (_, before, failing) => {
    const error = await valuesAfter(START + before + failing).catch(String);
    const [, statement] = /put "(.+?)"/.exec(String(error)) ?? [];
    expect(await valuesAfter(`${START}${before}${statement}\n${failing}`)).toEqual([1]);
  });

  test.each(['SELECT 1/0;', '-- transaction:false\nBEGIN;\nDO $$ BEGIN COMMIT; END $$;'])(
    'is not told of it where it cannot help: %j',
    async (script) => {
      await expect(valuesAfter(START + script)).rejects.toThrow(/^(?!.*one by one).* failed/s);
    },
  );
});
