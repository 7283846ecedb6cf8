import * as v from 'valibot';
import { fields, flag, fromText, oneOf, optional, text } from '../../core/input.ts';
import { workers } from '../../engines/common/grants.ts';

const Entry = fields({
  for: v.array(oneOf(...workers)),
  ...optional({
    secretArn: text(),
    user: text(1, 63),
    iam: flag,
    tables: v.array(text()),
    publicTables: flag,
    roles: v.array(text()),
  }),
});

/** A login for the migrate function to create. It has a secret, or a name and `iam`. */
export type LoginEntry = v.InferOutput<typeof Entry>;

/** The variable `RELAYBOX_LOGINS`. */
export const LoginEntries = fromText(v.array(Entry));
