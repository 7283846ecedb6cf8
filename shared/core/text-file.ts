/** Reads the files that a person or another tool wrote. */
import { readFileSync } from 'node:fs';
import { decodeText } from './decode-text.ts';
import { ConfigurationError } from './errors.ts';

/** Throws `ConfigurationError` unless the file is in UTF-8, or in UTF-16 with its byte-order mark. */
export function readTextFile(path: string): string {
  return decodeText(path, readFileSync(path));
}

/** Reads a JSON file. An error names the file, but quotes nothing from it. */
export function readJsonFile<Value>(path: string): Value {
  const text = readTextFile(path);
  try {
    return JSON.parse(text);
  } catch (error) {
    const where = /line \d+/.exec(String(error));
    throw new ConfigurationError(`${path} is not valid JSON${where ? ` in ${where}` : ''}`);
  }
}
