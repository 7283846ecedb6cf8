import { parseArgs } from 'node:util';
import * as v from 'valibot';
import { UsageError } from '../../shared/core/errors.ts';
import { flag, fromText, oneOf, readInput, whole } from '../../shared/core/input.ts';

/** A deliberate bug, to prove that the demo detects a broken guarantee. */
export type Sabotage = 'dedup' | 'mark-first';

const schema = v.object({
  engine: oneOf('postgres', 'sqlserver'),
  orders: fromText(whole(10, 5000)),
  seed: fromText(whole(0, 2 ** 32 - 1)),
  /** Seconds that the broker is down. */
  outage: fromText(whole(1, 60)),
  json: flag,
  help: flag,
  sabotage: v.optional(oneOf('dedup', 'mark-first')),
});

export type DemoOptions = v.InferOutput<typeof schema>;

export const usage = `npm run demo -- [--orders 200] [--seed 7] [--outage 8] [--engine postgres] [--json]

  --orders <n>   the number of orders to place (10 to 5000)
  --seed <n>     the random seed; the same seed produces the same orders and faults
  --outage <s>   how long the broker is down, in seconds (1 to 60)
  --engine <e>   postgres or sqlserver; sqlserver uses the server at RELAYBOX_SQLSERVER_URL
  --json         print the result as one line of JSON, and send progress to standard error`;

/** `--sabotage` exists for the demo's own tests, so the usage text leaves it out. */
export function readOptions(args: readonly string[]): DemoOptions {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        orders: { type: 'string', default: '200' },
        seed: { type: 'string', default: '7' },
        outage: { type: 'string', default: '8' },
        engine: { type: 'string', default: 'postgres' },
        json: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
        sabotage: { type: 'string' },
      },
    });
    return readInput('options', schema, values, { name: (name) => `--${name}` });
  } catch (error) {
    throw new UsageError(`${error instanceof Error ? error.message : String(error)}\n\n${usage}`);
  }
}
