import { readdirSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename } from 'node:path';
import { Command, Option } from 'commander';
import { type Report, writeDocs } from './report.ts';
import { Run } from './run.ts';
import { startBenchServer } from './server.ts';

const scenarios = readdirSync(new URL('scenarios', import.meta.url)).map((file) => basename(file, '.ts'));

const options = new Command('npm run bench --')
  .description('Prints progress to stderr and one JSON line to stdout. Exits with 1 if a goal is missed.')
  .addOption(new Option('--only <name...>', 'run only these scenarios').choices(scenarios))
  .option('--quick', 'use smaller sizes, to finish in under four minutes')
  .option('--smoke', 'use tiny sizes, only to see that the scenarios run')
  .addOption(
    new Option('--docs', 'write the table and plots of docs/performance.md').conflicts(['only', 'smoke']),
  )
  .option('--json', 'print the JSON line', true)
  .parse()
  .opts<{ only?: string[]; quick?: true; smoke?: true; docs?: true }>();

// Metrics are counted as in production, but stdout is reserved for the report.
process.env['POWERTOOLS_METRICS_DISABLED'] = 'true';
process.env['POWERTOOLS_LOG_LEVEL'] ??= 'WARN';

const mode = options.smoke ? 'smoke' : options.quick ? 'quick' : 'full';
const server = await startBenchServer();
const run = new Run(server, mode);
try {
  for (const name of options.only ?? scenarios) await run.scenario(name);
} finally {
  await server.stop();
}

const report: Report = {
  goals: run.goals,
  plots: run.plots,
  setup: `These results are from a ${mode} run on ${availableParallelism()} cores, with PostgreSQL ${server.version} and Node.js ${process.versions.node}`,
  seconds: Math.round(process.uptime()),
};
process.stdout.write(`${JSON.stringify(report)}\n`);
if (options.docs) await writeDocs(report);
process.exitCode = report.goals.every(({ met }) => met) ? 0 : 1;
