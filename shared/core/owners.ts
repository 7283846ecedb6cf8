/**
 * Which deployments serve a lane. Workers keep one record for each deployment in the lane's `owners` column, so they
 * need no further right or round trip. Two deployments on one lane take each other's messages. An `sqsConsumer` has no
 * lane, so two deployments that share its receipts go unnoticed.
 */
import * as v from 'valibot';
import type { DriverRow } from './values.ts';

/** Two deployments overlap if both still write their record this long after the later one appeared. */
export const OVERLAP_MS = 900_000;
/** A deployment writes its record at most this often, however many instances it has. */
export const RECORD_EVERY_MS = 10_000;

const deployment = v.object({
  source: v.nullable(v.string()),
  serviceName: v.nullable(v.string()),
  /** The worker runs outside Lambda. */
  host: v.boolean(),
  /** The deployment shares its lanes on purpose. */
  accepted: v.boolean(),
  /** A relay leaves published rows in the outbox, where `traffic` can count them. Releases before 0.11.0 don't say. */
  keepsRows: v.optional(v.boolean()),
});

/** Times are the database's, in milliseconds. A record that is not written again by `until` has lapsed. */
const record = v.object({ deployment, since: v.number(), seen: v.number(), until: v.number() });
const column = v.pipe(v.string(), v.parseJson(), v.array(record));

export type DeploymentName = v.InferOutput<typeof deployment>;
export type OwnerRecord = v.InferOutput<typeof record>;

/**
 * A worker's deployment, as it travels with the statement that notes the worker's cycle or claim. That statement:
 *
 * 1. writes this deployment's record, and keeps its `since`
 * 2. drops the records that had already lapsed at this deployment's previous write. So a first write drops nothing, and
 *    neither does the first write after an outage that stopped every worker.
 * 3. returns the lane's records, for `OnOwners`
 */
export interface Owner {
  /** A `DeploymentName` as JSON. */
  readonly deployment: string;
  /** How long a record lasts without another write. */
  readonly lapseMs: number;
}

/** Gets the rows of that statement, each with a `lane` and its `owners`. It warns of another deployment. */
export type OnOwners = (rows: readonly DriverRow[]) => void;

/** Reads a lane's `owners` column. */
export function ownersIn(text: unknown): readonly OwnerRecord[] {
  const read = v.safeParse(column, text);
  return read.success ? read.output : [];
}

/** An unset value matches anything. A host belongs to the functions that have its source, under any service name. */
export function isSameDeployment(a: DeploymentName, b: DeploymentName): boolean {
  if (differ(a.source, b.source)) return false;
  return a.host !== b.host || !differ(a.serviceName, b.serviceName);
}

function differ(a: string | null, b: string | null): boolean {
  return a !== null && b !== null && a !== b;
}
