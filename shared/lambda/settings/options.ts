import * as v from 'valibot';
import { between, fields, flag, oneOf, optional, readInput, text, whole } from '../../core/input.ts';
import { UNREADABLE_TYPE } from '../../message/envelope/names.ts';
import { schema } from '../../message/schema.ts';

/** A catalogue already has each payload's schema. It does not say which payloads are text. */
export function payloadRules(messages: unknown) {
  return { schema: messages ? v.never('omitted when messages is set') : schema, raw: flag };
}

/** The fields of a partial `Backoff`. */
export const backoffRules = optional({
  firstSeconds: between(0, 86_400),
  factor: between(1, 100),
  maxSeconds: between(0, 604_800),
});

export const backoff = fields(backoffRules);

/** Options that several kinds of function take. */
export const common = {
  batchSize: whole(1, 10_000),
  parallelism: whole(1, 100),
  maxRetries: whole(0, 2_147_483_647),
  poolSize: whole(1, 1_000),
  onFailedKey: oneOf('block', 'skip'),
  consumer: text(0, 200),
  messageType: v.pipe(text(1, 200), v.notValue(UNREADABLE_TYPE, 'a type that is not reserved by Relaybox')),
  messageTypes: v.pipe(
    v.array(text(1, 200), 'a list of message types'),
    v.nonEmpty('a list with at least one message type'),
  ),
  cloudEventIdentity: oneOf('source-and-id', 'id'),
  envelopeMark: oneOf('required', 'optional'),
  fifoGroup: oneOf('key', 'ignore'),
  largeIntegers: oneOf('string', 'bigint', 'number'),
} as const;

/**
 * Checks a function's options when it is created, so a mistake shows at deployment and not as a growing backlog.
 * @throws {ConfigurationError} with every problem, unknown names included
 */
export function checkOptions<Options>(
  of: string,
  options: Options,
  rules: v.ObjectEntries,
  required: readonly string[] = [],
): Options {
  return optionsCheck(of, rules, required)(options);
}

/** `checkOptions` for options that come with every call. Its schema is built only once. */
export function optionsCheck(
  of: string,
  rules: v.ObjectEntries,
  required: readonly string[] = [],
): <Options>(options: Options) => Options {
  const entries = Object.entries(rules).map(([name, rule]) => [
    name,
    required.includes(name) ? rule : v.optional(rule),
  ]);
  const schema = fields({ ...Object.fromEntries(entries), settings: v.optional(v.unknown()) });
  return (options) => {
    readInput(`options for ${of}`, schema, options);
    return options;
  };
}
