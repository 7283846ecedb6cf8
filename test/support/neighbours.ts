/** No user's database is empty, so the tests' databases hold an application's objects too. */
import { readFileSync } from 'node:fs';

const read = (engine: string) => readFileSync(new URL(`neighbours/${engine}.sql`, import.meta.url), 'utf8');

/** Releases before 0.7.0 cannot work beside a generated column. */
export const neighboursOfReleases = read('postgres');

export const neighbours = `${neighboursOfReleases}
ALTER TABLE public.deals ADD COLUMN sequence bigint GENERATED ALWAYS AS (price * 2) STORED;`;

export const sqlServerNeighbours = read('sqlserver').split(/^GO$/m);
