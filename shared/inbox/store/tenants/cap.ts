import { release, type SettleStatements } from '../settle.ts';
import type { ClaimedInboxMessage, ClaimRequest } from '../store.ts';
import type { TenantStatements } from './statements.ts';

/** The messages that may start, and the error of a statement that has failed. */
export interface Admitted {
  readonly messages: readonly ClaimedInboxMessage[];
  readonly failure?: { readonly error: unknown };
}

/**
 * Enforces `maxPerTenant`. A walk only reads what is left of a cap, so two claims can take the same last place. The one that
 * is admitted second gives its message back. Without an answer, no capped message may start. Never rejects.
 */
export async function admit(
  engine: Pick<TenantStatements, 'admit'> & SettleStatements,
  request: ClaimRequest,
  claimed: readonly ClaimedInboxMessage[],
): Promise<Admitted> {
  const max = request.tenants?.maxPerTenant;
  const capped = max === undefined ? [] : claimed.filter(({ tenant }) => tenant !== undefined);
  if (max === undefined || capped.length === 0) return { messages: claimed };

  let failure: Admitted['failure'];
  const noteFailure = (error: unknown): [] => {
    failure ??= { error };
    return [];
  };
  const rows = await engine.admit(request, capped, max).catch(noteFailure);
  const tokens = new Set(rows.map((row) => row['lock_token']));
  const surplus = new Set(capped.filter(({ lockToken }) => !tokens.has(lockToken)));
  await release(engine, [...surplus]).catch(noteFailure);
  return { messages: claimed.filter((message) => !surplus.has(message)), ...(failure && { failure }) };
}
