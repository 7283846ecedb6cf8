import { parseArgs } from 'node:util';
import { sqlServerUrl } from '../../../local/database/sqlserver.ts';
import { errorText } from '../../../shared/core/error-text.ts';
import { checks, firstRun } from './run.ts';

// npm run test:sqlserver:first -- [--rows 10000000] [--seconds 3600] [--out folder] [numbers of checks]

try {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      rows: { type: 'string', default: '200000' },
      seconds: { type: 'string', default: '20' },
      out: { type: 'string', default: 'sqlserver-first-run' },
    },
  });
  const [rows, seconds] = [Number(values.rows), Number(values.seconds)];
  const chosen = checks.filter((_, at) => positionals.length === 0 || positionals.includes(String(at + 1)));
  if (!(rows > 0 && seconds > 0 && chosen.length > 0)) {
    throw new Error(`--rows and --seconds must be positive. The checks are numbered 1 to ${checks.length}.`);
  }
  const snapshot = process.env['RELAYBOX_SQLSERVER_SNAPSHOT'] === 'ON' ? 'ON' : 'OFF';
  const log = (line: string) => process.stdout.write(`${line}\n`);
  const outcomes = await firstRun(
    { server: sqlServerUrl(), snapshot, rows, seconds, folder: values.out, log },
    chosen,
  );
  log(`The report is in ${values.out}/report.md`);
  if (outcomes.includes('ERROR') || outcomes.includes('NOT AS EXPECTED')) process.exitCode = 1;
} catch (error) {
  process.stderr.write(`${errorText(error)}\n`);
  process.exitCode = 2;
}
