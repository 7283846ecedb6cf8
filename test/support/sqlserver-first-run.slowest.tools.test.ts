import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { routines } from '../../shared/engines/common/routines.ts';
import { allStatements } from '../shared/engines/sqlserver/columns/recorded.ts';
import { checks, firstRun } from '../sqlserver/first-run/run.ts';
import { tdsServer } from './tds-server.ts';

it('the first run passes no check on a server that does nothing, reports each, and drops its databases', async () => {
  const server = await tdsServer(({ includes }) => {
    if (includes('ALTER INDEX') && includes('DISABLE;')) return { error: 8622 };
    if (includes('EngineEdition')) return { column: 'level', number: 150 };
    return includes("@LockOwner = 'Session'") ? { column: 'got', number: 0 } : undefined;
  });
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-first-run-'));
  onTestFinished(async () => {
    await server.close();
    rmSync(folder, { recursive: true });
  });
  const url = `sqlserver://sa:hunter2@127.0.0.1:${server.port}/master`;

  const outcomes = await firstRun({
    server: url,
    snapshot: 'OFF',
    rows: 1,
    seconds: 0,
    folder,
    log: () => undefined,
  });

  const report = readFileSync(join(folder, 'report.md'), 'utf8');
  expect(outcomes).not.toContain('as expected');
  expect(report.match(/^.*"error":.*$/gm)).toEqual([expect.stringContaining('"number":8622')]);
  expect(report).not.toContain('hunter2');
  const compiled = server.requests.filter((_, at) =>
    server.requests[at - 1]?.includes('SET SHOWPLAN_XML ON'),
  );
  const calls = Object.values(routines).map((name) => `[${name}] @p1`);
  const wanted = [...(await allStatements([])).map(({ text }) => text), ...calls];
  expect(wanted.filter((text) => !compiled.some(({ includes }) => includes(text)))).toEqual([]);
  for (const { otherwise } of checks) expect(report).toContain(otherwise);
  expect(server.requests.filter(({ includes }) => includes('DROP DATABASE'))).toHaveLength(checks.length);
});
