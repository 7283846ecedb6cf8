/** Reads the file of `--secrets`. No error quotes a value. */
import { statSync } from 'node:fs';
import { UsageError } from '../../shared/core/errors.ts';
import { readTextFile } from '../../shared/core/text-file.ts';
import { asObject, parseObject } from '../../shared/message/envelope/json.ts';
import { type Secrets, valuesIn } from './values.ts';

const MAX_BYTES = 1024 * 1024;
/** The mask reads a value again for each object around it. */
const MAX_DEPTH = 2000;
const FORM = 'Write a JSON object with the names on AWS as its keys, such as {"shop/payments": "…"}.';
const ENV_LINE = /^[ \t]*(?:export +)?[\w./-]+ *=/m;

export function readSecrets(path: string): Secrets {
  if (/^\s*(?:\{|$)/.test(path)) throw new UsageError('--secrets takes the path of a JSON file.');
  const text = textOf(path);
  const secrets = valuesIn(text);
  if (!secrets) throw refusal(path, `${faultIn(text)}. ${FORM}`);
  const unset = Object.entries(parseObject(text) ?? {}).find(([, value]) => value === null);
  if (unset) throw refusal(path, `has null for ${JSON.stringify(unset[0])}. Give it a value, or remove it.`);
  if (depthOf(text) > MAX_DEPTH)
    throw refusal(path, 'is more than 2,000 objects deep. Keep only what your app reads.');
  return secrets;
}

/** Counts objects as the mask opens them: also inside a string, and not inside a list. */
function depthOf(json: string): number {
  let values: unknown[] = [json];
  for (let depth = 0; ; depth++) {
    const objects = values
      .map((value) => (typeof value === 'string' ? parseObject(value) : asObject(value)))
      .filter((object) => object !== undefined);
    if (objects.length === 0) return depth;
    values = objects.flatMap((object) => Object.values(object));
  }
}

function textOf(path: string): string {
  const found = statSync(path, { throwIfNoEntry: false });
  if (!found) throw refusal(path, 'does not exist. Check the path.');
  // A password manager can pass the values through a pipe.
  if (!found.isFile() && !found.isFIFO()) throw refusal(path, 'is a folder or a device. Check the path.');
  if (found.size > MAX_BYTES) throw refusal(path, 'is larger than 1 MiB. Keep only what your app reads.');
  return readTextFile(path);
}

function faultIn(text: string): string {
  if (text.trim() === '') return 'is empty';
  if (!text.trimStart().startsWith('{') && ENV_LINE.test(text)) return 'looks like a .env file';
  try {
    JSON.parse(text);
    return 'is not a JSON object';
  } catch (error) {
    // The rest of the parser's message can quote a value.
    const line = /\(line (\d+) column \d+\)$/.exec(String(error))?.[1];
    return line ? `is not valid JSON in line ${line}` : 'is not valid JSON';
  }
}

function refusal(path: string, why: string): UsageError {
  return new UsageError(`The file of --secrets, ${path}, ${why}`);
}
