import { ConfigurationError } from '../../core/errors.ts';
import { endsInCode } from '../../engines/sqlserver/driver/tx/code.ts';
import type { ScriptSyntax } from './script.ts';

const GO = /^\s*go(?:\s+(\d{1,4}))?\s*(?:;\s*)?(?:--.*\s*)?$/i;

/** Scripts for sqlcmd and Management Studio. `GO` ends a batch, and `GO 3` runs it three times. */
export const sqlcmd: ScriptSyntax = {
  endsInCode,
  command: new RegExp(String.raw`${GO.source}|^\s*:[a-z]`, 'i'),
  obey({ sql, line }, batch) {
    const go = GO.exec(sql);
    if (go) return Array.from({ length: Number(go[1] ?? 1) }, () => batch);
    if (/^\s*:on\s+error\s+exit\b/i.test(sql)) return [batch];
    throw new ConfigurationError(`line ${line} has ${/:\w+/.exec(sql)}, which only sqlcmd can run`);
  },
  finish: (steps) => [...steps],
};
