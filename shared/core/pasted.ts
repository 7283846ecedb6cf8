/** Values as people copy them from a log, a document or a provider's console. The console's page imports this file too. */

/** White space, invisible characters and quotes of any kind. */
const PADDING = /[\s\u200b-\u200f\u2060"'`“”„‘’«»]/;

/** The text without the padding at its ends. */
export function unpadded(text: string, padding = PADDING): string {
  let [from, to] = [0, text.length];
  while (from < to && padding.test(text.charAt(from))) from++;
  while (from < to && padding.test(text.charAt(to - 1))) to--;
  return text.slice(from, to);
}

/** An id also comes in brackets, or with the punctuation of the list or sentence that it stood in. */
const AROUND_IDS = new RegExp(`${PADDING.source}|[{}()<>[\\],;.\\\\]`);

/** An id without what surrounded it. */
export function bareId(text: string): string {
  return unpadded(text, AROUND_IDS);
}

/** A UUID in its usual form, however it was written. Other text comes back bare and in lower case. */
export function pastedUuid(text: string): string {
  return bareId(text)
    .toLowerCase()
    .replace(/^urn:uuid:/, '')
    .replace(/[\u2010-\u2015]/g, '-')
    .replace(/^([\da-f]{8})([\da-f]{4})([\da-f]{4})([\da-f]{4})([\da-f]{12})$/, '$1-$2-$3-$4-$5');
}
