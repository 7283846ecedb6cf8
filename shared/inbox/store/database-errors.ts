import { MessageRefused } from '../../core/errors.ts';
import { withCauses } from '../../core/values.ts';

/**
 * The SQLSTATE classes that blame a row: data exceptions, violated constraints, and limits such as an index entry's
 * size.
 */
const refusing = ['22', '23', '54'];

/** SQL Server's numbers for the same: truncation, null, constraint, conversion, index key size. */
const refusingNumbers = [245, 515, 547, 1946, 2628, 8114, 8115, 8152];

/** True if the error is about a row's content, so a retry would fail in the same way. */
export function refusesRow(error: unknown): boolean {
  if (error instanceof MessageRefused) return true;
  const { code, number } = facts(error);
  return refusing.includes(code.slice(0, 2)) || refusingNumbers.includes(number);
}

/** The SQLSTATE or number of the error or its cause. Texts are no use, because servers translate them. */
function facts(error: unknown): { readonly code: string; readonly number: number } {
  for (const { code, number } of withCauses(error)) {
    if (typeof number === 'number') return { code: '', number };
    if (typeof code === 'string' && /^[0-9A-Z]{5}$/.test(code)) return { code, number: 0 };
  }
  return { code: '', number: 0 };
}

/** True if a missing table, column or right may be the cause. */
export function pointsToSchema(error: unknown): boolean {
  const { code, number } = facts(error);
  return /^(?:42|3F)/.test(code) || [207, 208, 229, 230].includes(number);
}
