import type { StandardSchemaV1 } from '@standard-schema/spec';
import * as v from 'valibot';
import { MessageRefused } from '../core/errors.ts';
import { fieldName } from '../core/field-name.ts';
import { callable, fields, optional, text } from '../core/input.ts';
import { warnOnce } from '../core/warn.ts';
import { type Catalogue, definitionOf } from './catalogue.ts';
import type { NewMessage, OutboxRow } from './message.ts';
import { unwrapText } from './text-payload.ts';
import { unknownName } from './validate.ts';

/** Checks a `schema` option. A Standard Schema may be a function, as ArkType's are. */
export const schema = v.custom(
  (value) => v.is(v.object({ validate: callable }), Object(value)['~standard']),
  'a Standard Schema, such as one from zod, valibot or arktype',
);

/** Checks a `messages` option. */
export const catalogue = v.record(
  text(1, 200),
  fields({ schema, ...optional({ destination: text(1, 300), partitionKey: callable, tenant: callable }) }),
  'the result of defineMessages()',
);

/** Validates a message against its definition, and throws `MessageRefused`. Returns a promise only if its schema does. */
export function checkMessage(messages: Catalogue, message: NewMessage): Promise<void> | undefined {
  const definition = definitionOf(messages, message?.messageType);
  if (!definition) throw unknownName('messageType', message?.messageType, Object.keys(messages));
  const { destination = message.destination } = definition;
  if ((message.destination ?? destination) !== destination)
    throw unknownName('destination', message.destination, [destination]);
  const result = definition.schema['~standard'].validate(unwrapText(message.payload));
  if ('then' in result) return Promise.resolve(result).then((settled) => refuseIssues(settled, message));
  refuseIssues(result, message);
  return undefined;
}

function refuseIssues({ issues }: StandardSchemaV1.Result<unknown>, message: NewMessage): void {
  if (!issues) return;
  const [field = 'payload', ...others] = issuePaths(issues).map((path) => `payload${path}`);
  const also = others.length > 0 ? ` (also invalid: ${others.join(', ')})` : '';
  throw new MessageRefused(
    field,
    `valid according to the schema for ${message.messageType}`,
    `not${also}${expectation(issues)}${arrival(issues, unwrapText(message.payload))}`,
  );
}

/** Warns if a payload passes its schema as given, but not as JSON, which is what the handler validates. */
export async function checkStoredForm(
  messages: Catalogue,
  { messageType, payload }: Pick<OutboxRow, 'messageType' | 'payload'>,
): Promise<void> {
  let issues: readonly StandardSchemaV1.Issue[] | undefined;
  try {
    const { schema } = definitionOf(messages, messageType) ?? {};
    issues = (await schema?.['~standard'].validate(JSON.parse(payload)))?.issues;
  } catch {
    // A refinement may rely on what JSON has changed, such as a Date's methods. That must not fail the add.
    issues = [{ message: '' }];
  }
  if (!issues) return;
  const fields = issuePaths(issues, fieldName).map((path) => `payload${path}`);
  warnOnce(
    `A handler with the schema for ${messageType} will reject this message, because JSON changes ${fields.join(', ')}. Make the schema accept the JSON form, for example with z.iso.datetime() in place of z.date().`,
    { topic: `stored form of ${messageType}` },
  );
}

/** Up to ten paths such as `.lines[0].total`. The issues' own messages are left out, because they may quote the payload. */
export function issuePaths(
  issues: readonly StandardSchemaV1.Issue[],
  shown = (key: string): string => key,
): string[] {
  const paths = issues.map(({ path = [] }) =>
    Array.from(path, (step) => (typeof step === 'object' ? step.key : step))
      .map((key) => (typeof key === 'number' ? `[${key}]` : `.${shown(String(key))}`))
      .join('')
      .slice(0, 200),
  );
  return [...new Set(paths)].slice(0, 10);
}

/**
 * What the schema wanted at the first issues, such as `; expected string`. Standard Schema has no field for that, so this
 * reads those of zod, valibot and ArkType. They describe the schema, and never quote the payload.
 */
export function expectation(issues: readonly StandardSchemaV1.Issue[]): string {
  const wanted = issues.slice(0, 10).flatMap((issue) => {
    const { expected, format, code, type, minimum, maximum, values } = Object(issue);
    if (code === 'too_small') return `at least ${minimum}`;
    if (code === 'too_big') return `at most ${maximum}`;
    if (code === 'invalid_value' && Array.isArray(values)) return `one of ${values.map(String).join(' | ')}`;
    return [expected, format, type].find((text) => typeof text === 'string') ?? [];
  });
  return wanted.length > 0 ? `; expected ${[...new Set(wanted)].join(', ').slice(0, 300)}` : '';
}

/** The type of the value at the first issue, such as `; got a string`. It never quotes the value. */
export function arrival(issues: readonly StandardSchemaV1.Issue[], payload: unknown): string {
  let value = payload;
  for (const step of issues[0]?.path ?? []) {
    const key = typeof step === 'object' ? step.key : step;
    // A schema may have changed the value before it looked inside.
    if (typeof value !== 'object' || value === null) return '';
    value = Reflect.get(value, key);
  }
  if (value === undefined || value === null) return `; got ${value}`;
  if (typeof value !== 'object') return `; got a ${typeof value}`;
  return Array.isArray(value) ? '; got an array' : '; got an object';
}
