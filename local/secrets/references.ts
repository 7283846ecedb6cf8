/** CloudFormation's dynamic references in a function's variables, such as `{{resolve:ssm:/mail/url}}`. */
import { UsageError } from '../../shared/core/errors.ts';
import { lookUp, type Names, parameterNames, type Secrets, secretNames, valuesIn } from './values.ts';

type Variables = Readonly<Record<string, string>>;

interface Reference {
  readonly names: Names;
  /** A member of the secret's JSON. */
  readonly field?: string | undefined;
}

const REFERENCE = /\{\{resolve:(secretsmanager|ssm|ssm-secure):([^{}]+)\}\}/g;
/** A value in one of these could lead the SDK or Relaybox away from this machine. */
const NEVER_FILLED = /^(?:AWS|RELAYBOX)_/;
const SECRET_ARN_PARTS = 7;

/** Fills in the references, as a deployment does. One without a value stays as it is. */
export function withSecrets(variables: Variables, secrets: Secrets | undefined): Variables {
  if (!secrets) return variables;
  const filled = { ...variables };
  for (const [variable, text] of fillable(variables)) {
    const value = text.replace(REFERENCE, (whole, service, id) => find(parse(service, id), secrets) ?? whole);
    // Node's own error would quote the value.
    if (value.includes('\0'))
      throw new UsageError(`A variable cannot hold U+0000. Remove it from the value for ${variable}.`);
    filled[variable] = value;
  }
  return filled;
}

/** Names each reference without a value, as in `MAIL_URL needs "/mail/url"`. */
export function unfilled(variables: Variables, secrets: Secrets | undefined): string[] {
  const needs = new Set<string>();
  for (const [variable, text] of fillable(variables)) {
    for (const [, service = '', id = ''] of text.matchAll(REFERENCE)) {
      const reference = parse(service, id);
      if (find(reference, secrets) !== undefined) continue;
      const field = reference.field ? `the field "${reference.field}" of ` : '';
      needs.add(`${variable} needs ${field}"${reference.names[0]}"`);
    }
  }
  return [...needs];
}

function fillable(variables: Variables): [string, string][] {
  // A template can also give a variable a number.
  return Object.entries(variables).filter(
    ([name, text]) => typeof text === 'string' && !NEVER_FILLED.test(name),
  );
}

/** A secret's reference is `<name or ARN>:SecretString:<field>:<stage>:<version>`. Only its first part is required. */
function parse(service: string, id: string): Reference {
  if (service !== 'secretsmanager') return { names: parameterNames(id) };
  const parts = id.split(':');
  const length = parts[0] === 'arn' ? SECRET_ARN_PARTS : 1;
  return { names: secretNames(parts.slice(0, length).join(':')), field: parts[length + 1] };
}

function find({ names, field }: Reference, secrets: Secrets | undefined): string | undefined {
  const value = lookUp(secrets, names);
  return field && value !== undefined ? valuesIn(value)?.get(field) : value;
}
