import * as v from 'valibot';
import { fields, flag, optional, text } from '../core/input.ts';

/** The prop `logins` of a stack, if that is on. */
export type TestLogins =
  | true
  | {
      /** As in your stack. @default - none */
      readonly tables?: readonly string[];
      /** As in your stack. Your `migrations` must create them, unless the server has them. @default - none */
      readonly roles?: readonly string[];
      /**
       * Lets a policy or a grant name a login, such as `<prefix>_handler`. `deliver` and `runUntilIdle` then act as the
       * handler's or the consumer's login, and `context()` and `url` as the producer's.
       * @default - none
       */
      readonly prefix?: string;
      /** Has no effect in a test. @default false */
      readonly iam?: boolean;
      /** Has no effect in a test. @default - none */
      readonly encryptionKey?: unknown;
    };

const listed = fields(
  optional({
    tables: v.array(text(), 'a list of tables'),
    roles: v.array(text(), 'a list of roles'),
    prefix: text(),
    iam: flag,
    encryptionKey: v.unknown(),
  }),
);

/** A union would not say which field is wrong. */
export const loginsRule = v.lazy((given) =>
  typeof given === 'object' ? listed : v.boolean('true, false or an object'),
);
