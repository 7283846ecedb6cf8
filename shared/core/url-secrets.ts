/** HTTP clients quote the whole URL in their errors, and a webhook's path or a query holds a secret under any name. */

/** The host and the rest of a URL, without the punctuation of the sentence around it. */
const URL_PARTS = /:\/\/([^\s/?#"<>]{1,300})([/?#][^\s"<>]*[^\s"<>'`.,:;!)\]}\\])/g;

/** A queue's URL is no secret, and an operator needs its account and name. */
const SQS_HOST =
  /^(?:(?:vpce-[\w-]+\.)?sqs(?:-fips)?\.[a-z-]+-\d+(?:\.vpce)?|(?:[a-z-]+-\d+\.)?queue)\.(?:amazonaws\.com(?:\.cn)?|api\.aws)(?::443)?$/;

/** Such as `charges`, `payment_intents` or `send-mail.json`. A longer run of letters is more likely a token. */
const PLAIN_WORDS = /^[a-z]{1,15}(?:[-_.][a-z]{1,15}){0,3}$/;

/** Such as `v1`, `v2.1`, `v1beta2` or `1.1`. */
const VERSION = /^(?:v\d{1,3}(?:\.\d{1,3}){0,2}(?:(?:alpha|beta)\d?)?|\d{1,2}\.\d{1,2})$/;

/** Masks each URL's query and fragment, and the parts of its path that may be secret. The rest tells endpoints apart. */
export function withoutUrlSecrets(text: string): string {
  return text.replace(URL_PARTS, (whole, host: string, rest: string) => {
    if (SQS_HOST.test(host)) return whole;
    const [path = ''] = rest.split(/[?#]/, 1);
    const query = rest === path ? '' : `${rest[path.length]}***`;
    return `://${host}${path.replace(/[^/]+/g, maskedPart)}${query}`;
  });
}

function maskedPart(part: string): string {
  return PLAIN_WORDS.test(part) || VERSION.test(part) ? part : '***';
}
