import { createHash } from 'node:crypto';

/** The search for a letter and a digit is limited, because it starts again after each hyphen. */
const ids =
  /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b|\b[\da-f]{8,}\b|\b(?=[\w-]{0,100}[a-z])(?=[\w-]{0,100}\d)(?:[a-z]+[_-][\w-]+|[a-z\d]{8,})\b/gi;
/** An id like `ch_NqYbKtWzRfLm`, which happens to have no digit. */
const prefixedIds = /\b[a-z]{2,5}_(?=[a-z]*[A-Z])[A-Za-z]{10,}\b/g;
const times = /\b\d{4}-\d\d-\d\d[T ][\d:.]+(?:Z|[+-][\d:]+)?/g;
const addresses =
  /\b[a-z]+:\/\/[^\s"')]+|\barn:[^\s"')]+|(?<![\w.+-])[\w.+-]+@[\w.-]+|\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?|\b(?:[\da-f]{1,4}::?){3,7}[\da-f]{1,4}\b/gi;
const numbers = /\d+(?:[.,]\d+)*/g;

/** The classes of SQLSTATE that applications meet. Most numbers of five digits are in none of them. */
const sqlState = '(?:0[8A]|2[0-8BDF]|3[489BDF]|4[024]|5[3-578]|[FP]0|XX)';
/**
 * Matches a database's error codes, which stay in a pattern because they name the cause. A code such as 23505 could
 * be any number. So it matches only after "SQLSTATE" or "code", or in the parentheses that `errorText` adds.
 */
const databaseCodes = new RegExp(
  `(${[
    String.raw`(?<![\w/.:-])${sqlState}P\d\d(?![\w@-])`,
    String.raw`(?<= \()(?:${sqlState}[05][\dA-Z]{2}|EREQUEST \d+)(?=\)(?:$| [←→]|[;\]\n]))`,
    String.raw`(?<=\b(?:SQLSTATE|[Cc]ode)\W{1,3})${sqlState}[05][\dA-Z]{2}\b`,
  ].join('|')})`,
);

const httpStatus = /^(?:40[0-9]|41[0235]|42[239]|50[0-4]|52[0-9])$/;
/** After these, or before a unit, a number is not an HTTP status. */
const introducesId =
  /(?:\b(?:id|no|number|order|invoice|payment|charge|customer|user|account|item|product|row|line|position|message|amount|for|of|after)\W{1,3}|[\w#$/-]|=\()$/i;
const unit = /^(?:\w| (?:ms|s|seconds|bytes|characters|rows|items|times)\b)/;

/**
 * A failure's reason without its ids, numbers, times and addresses, so that look-alike failures share one pattern.
 * HTTP status codes stay: you requeue a 503, but not a 402. So do a database's error codes.
 */
export function patternOf(reason: string | null): string {
  const parts = (reason || 'No reason recorded').split(databaseCodes);
  return parts.map((part, at) => (at % 2 === 1 ? part : masked(part))).join('');
}

function masked(reason: string): string {
  return reason
    .replace(addresses, '<address>')
    .replace(times, '<time>')
    .replace(ids, (id) => (/^(?:http|status)[_-]?\d{3}$/i.test(id) ? id.replace(/[_-]?(?=\d)/, ' ') : '<id>'))
    .replace(prefixedIds, '<id>')
    .replace(numbers, (number, at: number, text: string) => {
      const status =
        httpStatus.test(number) &&
        !introducesId.test(text.slice(Math.max(0, at - 14), at)) &&
        !unit.test(text.slice(at + 3));
      return status ? number : '<n>';
    });
}

/** A stable name for a pattern that is safe to paste into a shell. */
export function groupId(pattern: string): string {
  return createHash('sha256').update(pattern).digest('hex').slice(0, 16);
}
