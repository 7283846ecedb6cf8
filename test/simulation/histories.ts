import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Scenario } from './simulate.ts';

const folder = join(import.meta.dirname, 'histories');

export const historyNames = readdirSync(folder).map((file) => file.replace('.json', ''));

export const historyOf = (name: string): Scenario =>
  JSON.parse(readFileSync(join(folder, `${name}.json`), 'utf8'));
