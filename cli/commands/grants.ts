import { Option } from 'commander';
import { defined } from '../../shared/core/input.ts';
import { type WorkerKind, workers } from '../../shared/engines/common/grants.ts';
import type { Cli } from '../command.ts';
import type { TargetOptions } from '../options.ts';
import { withoutSchema } from '../schema.ts';
import { engineOf, foundSchema, tablesOf } from '../target.ts';

interface GrantsOptions extends TargetOptions {
  readonly for: WorkerKind;
  readonly to?: string;
  readonly engine?: string;
}

const STATISTICS = { postgres: 'the role pg_read_all_stats', sqlserver: 'VIEW SERVER STATE' };

export function addGrants(program: Cli): void {
  program
    .command('grants')
    .description(
      'Prints the GRANT statements for one kind of function. It needs no database, and runs nothing.',
    )
    .addOption(new Option('--for <function>', 'the kind of function').choices(workers).makeOptionMandatory())
    .option('--to <login>', 'the login to grant the permissions to (default: relaybox_<function>)')
    .withEngine()
    .examples(
      '--for relay --to orders_relay | psql "$RELAYBOX_DATABASE_URL"',
      '--for handler --engine sqlserver --schema messaging',
    )
    .withTarget()
    .action(grants);
}

async function grants(options: GrantsOptions) {
  const engine = await engineOf(options);
  const login = options.to ?? `relaybox_${options.for}`;
  // The statements must print even if the URL is unusable, or names only the dialect.
  const searches = options.url !== undefined && engine === (await engineOf({ url: options.url }));
  const schema = searches ? await foundSchema(options).catch(withoutSchema) : undefined;
  const statements = engine.grantsSql({ ...tablesOf(options), ...defined({ schema }) }, options.for, login);
  const note = `-- To detect other users' long-running transactions, this login also needs ${STATISTICS[engine.name]}.`;
  const sql = [...statements, ...(options.for === 'maintain' ? [note] : [])].join('\n');
  const answer = { for: options.for, engine: engine.name, login, statements, sql };
  process.stdout.write(`${options.json ? JSON.stringify(answer) : sql}\n`);
}
