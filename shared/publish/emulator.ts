/** A URL in AWS's form, for the account that only emulators have. */
const EMULATED_QUEUE = /^https:\/\/sqs\.[a-z-]+-\d+\.[^/:]+\/000000000000\//;
const AWS_FORM = /^https:\/\/sqs\.[a-z-]+-\d+\./;
const AWS_HOST = /^https:\/\/[^/]+\.(?:amazonaws|amazonwebservices|aws)[.:/]/;

/**
 * The emulator that has this queue, if the queue's URL does not lead there. That is so for a URL that was built from a
 * name or an ARN. The SDK would call the URL's host, because emulators give their functions only `AWS_ENDPOINT_URL`.
 *
 * Every other queue keeps its URL: a program may set that variable for another service, such as an object store.
 */
export function emulatorOf(queueUrl: string): string | undefined {
  const emulated = EMULATED_QUEUE.test(queueUrl) || builtInLocalStack(queueUrl);
  if (!emulated) return undefined;
  return process.env['AWS_ENDPOINT_URL']?.trim() || undefined;
}

/** LocalStack accepts any account, and puts its own host name in place of AWS's domain. */
function builtInLocalStack(queueUrl: string): boolean {
  const host = process.env['LOCALSTACK_HOSTNAME'];
  if (!host) return false;
  if (queueUrl.startsWith(`https://${host}:`) || queueUrl.startsWith(`https://${host}/`)) return true;
  return AWS_FORM.test(queueUrl) && !AWS_HOST.test(queueUrl);
}
