import * as v from 'valibot';
import { ConfigurationError } from '../core/errors.ts';
import { defined, fields, flag, fromText, oneOf, optional, readInput, text, whole } from '../core/input.ts';
import type { Logger } from '../core/telemetry.ts';
import { type Admin, type AdminEngine, type MigrateAnswer, migrateOrCheck } from '../engines/common/admin.ts';
import { currentLogin } from '../engines/common/credentials.ts';
import { workers } from '../engines/common/grants.ts';
import { DEFAULT_WAIT_SECONDS } from '../engines/common/migration/run.ts';
import { readSettings, type Settings } from './config.ts';
import { sharedAdmin } from './connections.ts';
import { wrongEvent } from './event.ts';
import { type InvocationContext, invocation } from './invocation.ts';

/** Options of a migrate function. Everything else comes from its environment. */
export interface MigrateFunctionOptions {
  /** Replaces the settings from the environment. */
  readonly settings?: Settings;
}

/** Migrates the tables, then creates the logins in `RELAYBOX_LOGINS`. A deploy invokes it, and it is safe to invoke again. */
export type MigrateFunction = (event: unknown, context?: InvocationContext) => Promise<MigrateAnswer>;

/** A deploy adds fields of its own, so unknown ones pass. `command` catches a request meant for the maintain function. */
const Request = v.object(
  optional({
    command: v.literal('migrate', 'migrate'),
    dryRun: flag,
    maxRows: whole(0, Number.MAX_SAFE_INTEGER),
    replaceLegacyIdentity: flag,
  }),
);

const Login = fields({
  for: v.array(oneOf(...workers)),
  ...optional({
    secretArn: text(),
    user: text(1, 63),
    iam: flag,
    tables: v.array(text()),
    roles: v.array(text()),
  }),
});

/** Binds the migrate function to an engine. */
export function migrateFor(engine: AdminEngine): (options?: MigrateFunctionOptions) => MigrateFunction {
  return (options = {}) =>
    (event, context) =>
      invocation(context, async ({ deadline, telemetry: { logger } }) => {
        if (isBatch(event)) throw wrongEvent(event, 'The migrate function', 'a migration request');
        const request = defined(readInput('migration request', Request, event ?? {}));
        // Logins never come from the event: the right to invoke this function must not be a way into the database.
        const logins = readInput(
          'RELAYBOX_LOGINS',
          fromText(v.array(Login)),
          process.env['RELAYBOX_LOGINS'] || '[]',
        );
        const admin = sharedAdmin(engine, options.settings ?? readSettings(), { max: 1 });
        const report = await migrateOrCheck(admin, {
          ...request,
          // Waiting may take half of the time, which leaves half for the work.
          waitSeconds: Math.min(DEFAULT_WAIT_SECONDS, Math.floor(Math.max(0, deadline.remainingMs()) / 2000)),
          onStep: (step) => logger.info('Applying a migration step', { step }),
        });
        logger.info(request.dryRun ? 'Checked the schema' : 'Migrated the schema', { report });
        if (!request.dryRun) for (const login of logins) await createLogin(admin, login, logger);
        return report;
      });
}

/** Success would make a trigger delete these records. */
function isBatch(event: unknown): boolean {
  return Array.isArray(event) || ['Records', 'records'].some((field) => field in Object(event));
}

async function createLogin(admin: Admin, login: v.InferOutput<typeof Login>, logger: Logger): Promise<void> {
  const { secretArn, iam = false, ...rights } = login;
  const { user, password } =
    secretArn === undefined ? { ...login, password: undefined } : await currentLogin(secretArn, login.user);
  if (user === undefined || iam === (secretArn !== undefined)) {
    throw new ConfigurationError(
      'Each entry in RELAYBOX_LOGINS must have either a "secretArn", or a "user" with "iam": true.',
    );
  }
  const warnings = await admin.createLogin({ ...rights, user, password });
  for (const reason of warnings)
    logger.warn('A login is missing some permissions. Fix the cause, then run the migration again', {
      user,
      reason,
    });
  logger.info('A login was set up', { user, for: login.for });
}
