import * as control from '../../shared/engines/postgres/driver/tx/control.ts';
import { outlineOf } from '../../shared/engines/postgres/driver/tx/outline.ts';
import { sessionStateOf } from '../../shared/engines/postgres/driver/tx/session-state.ts';
import * as settings from '../../shared/engines/postgres/driver/tx/setting-changes.ts';
import { batchOf, controlOf } from '../../shared/engines/sqlserver/driver/tx/control.ts';

/** All that `tx` may want to know about a text, on each engine. */
export const readSql = {
  postgres(text: string): unknown[] {
    const sql = outlineOf(text);
    return [
      control.controlOf(sql) && control.loneControl(sql),
      control.savepointParts(sql)?.map(({ savepoint }) => savepoint),
      control.mayOnlyRead(sql),
      settings.settingChanges(sql),
      sessionStateOf(sql, undefined, false),
    ];
  },
  sqlserver: (text: string): unknown[] => [controlOf(text), batchOf(text)],
};
