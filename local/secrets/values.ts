/** Finds a value by any of the ids that AWS takes for it. */
import { parseObject, withExactText } from '../../shared/message/envelope/json.ts';
import { localArn } from '../stand-ins/sqs.ts';

/** The values of secrets and parameters, by their names on AWS. */
export type Secrets = ReadonlyMap<string, string>;

/** The keys that an id can mean, best first. The first is the one to print. */
export type Names = readonly [string, ...string[]];

/** A secret's ARN ends with six random characters. The CDK relies on them when it cuts `secretName` out of the ARN. */
const LOCAL_SUFFIX = '-local0';

/** An object's members as text. A large number keeps its digits. Undefined unless the text is a JSON object. */
export function valuesIn(json: string): Secrets | undefined {
  const object = parseObject(json);
  if (!object) return undefined;
  const members = Object.entries(withExactText(object, () => json));
  return new Map(members.map(([name, value]) => [name, String(value)]));
}

export function lookUp(secrets: Secrets | undefined, names: Names): string | undefined {
  return names.map((name) => secrets?.get(name)).find((value) => value !== undefined);
}

export function secretArn(name: string): string {
  return localArn('secretsmanager', `secret:${name}${LOCAL_SUFFIX}`);
}

/** `id` is a name, or an ARN with or without its random ending. */
export function secretNames(id: string): Names {
  const name = id.replace(/^arn:.*?:secret:/, '');
  if (name.endsWith(LOCAL_SUFFIX)) return [name.slice(0, -LOCAL_SUFFIX.length)];
  return name === id ? [name] : [name, name.replace(/-[A-Za-z\d]{6}$/, ''), id];
}

/** `id` is a name or an ARN. A version or a label after it is ignored. */
export function parameterNames(id: string): Names {
  const name = id.replace(/^arn:.*?:parameter/, '').replace(/:.*/, '');
  // An ARN has a slash even before a name that has none.
  return id.startsWith('arn:') ? [name, name.slice(1), id] : [name];
}
