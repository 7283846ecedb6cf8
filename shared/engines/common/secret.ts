/** Reads a database secret from Secrets Manager, and keeps its last value for an outage of that service. */
import { Deadline, type Instant, instant } from '../../core/deadline.ts';
import { errorText } from '../../core/error-text.ts';
import { DatabaseUnavailable } from '../../core/errors.ts';
import { giveUpAfter, waitBriefly } from '../../core/time-limit.ts';
import { warnOnce } from '../../core/warn.ts';

type Stage = 'AWSCURRENT' | 'AWSPENDING';

/** Reads one version of a secret. Returns undefined if no version has that stage. */
export type ReadSecret = (arn: string, stage: Stage) => Promise<string | undefined>;

/** A secret's value, and when it was read. */
export interface Reading {
  readonly text: string;
  readonly at: Instant;
}

/** Short, so that a missing route to Secrets Manager is reported as such, not as a function timeout. */
export const READ_MS = 5_000;
/** The wait for a read if the last value can stand in. It is half of Lambda's default timeout. */
const BRIEF_MS = 1_500;
/** After a read has failed, connections use the last value at once for this long. */
const REST_MS = 30_000;

const secrets = new Map<string, Secret>();

/** One for the whole process, because a burst or a host's next invocation can open a new pool during an outage. */
export function sharedSecret(arn: string): Secret {
  const secret = secrets.get(arn) ?? new Secret(arn);
  secrets.set(arn, secret);
  return secret;
}

export class Secret {
  readonly arn: string;
  readonly #read: ReadSecret;
  #last: Reading | undefined;
  #rest = Deadline.in(0);

  constructor(arn: string, read: ReadSecret = readSecret) {
    this.arn = arn;
    this.#read = read;
  }

  /** True if there is a last value to fall back on. */
  get isKnown(): boolean {
    return this.#last !== undefined;
  }

  /** The value that a rotation is about to make current. */
  pending(): Promise<string | undefined> {
    return this.#read(this.arn, 'AWSPENDING');
  }

  async current(): Promise<Reading | undefined> {
    try {
      const text = await this.#read(this.arn, 'AWSCURRENT');
      this.#last = text === undefined ? undefined : { text, at: instant() };
      return this.#last;
    } catch (error) {
      // Access was taken away, or the secret was deleted. A later outage must not bring its value back.
      if (isRefusal(Object(error).cause)) this.#last = undefined;
      throw error;
    }
  }

  /** Like `current`, but returns the last value while Secrets Manager is unreachable, throttled or failing. */
  async currentOrLast(): Promise<Reading | undefined> {
    const last = this.#last;
    if (last === undefined) return await this.current();
    if (this.#rest.remainingMs() > 0) return last;
    // A slow read goes on after this wait, so its answer counts for the next connection.
    const reading = this.current();
    await waitBriefly(BRIEF_MS, reading.then(ignore, ignore));
    // Any answer replaces the last value, and a refusal removes it.
    if (this.#last !== last) return this.#last ?? (await reading);
    this.#rest = Deadline.in(REST_MS);
    warnOnce(
      `Secrets Manager is slow, failing or unreachable, so Relaybox uses the login that it last read from ${this.arn}. It keeps trying to read the secret.`,
    );
    return last;
  }
}

function ignore(): void {}

/** True for an SDK error that says this process may not have the secret. Throttling has the status 400 too. */
function isRefusal(error: unknown): boolean {
  const { name, $metadata } = Object(error);
  if (name === 'CredentialsProviderError') return true;
  if (/Throttl|TooManyRequests|LimitExceeded|RequestTimeout|^Internal/.test(name)) return false;
  const status = $metadata?.httpStatusCode;
  return status >= 400 && status < 500 && status !== 408 && status !== 429;
}

async function readSecret(arn: string, stage: Stage): Promise<string | undefined> {
  const { GetSecretValueCommand, ResourceNotFoundException, SecretsManagerClient } = await import(
    './secrets-sdk.ts'
  );
  const region = arn.split(':')[3];
  const client = new SecretsManagerClient({
    ...(region ? { region } : {}),
    maxAttempts: 2,
    requestHandler: { connectionTimeout: 2000 },
  });
  const late = new AbortController();
  const clearTimer = giveUpAfter(READ_MS, () =>
    late.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
  );
  try {
    const answer = await client.send(new GetSecretValueCommand({ SecretId: arn, VersionStage: stage }), {
      abortSignal: late.signal,
    });
    return answer.SecretString;
  } catch (error) {
    if (stage === 'AWSPENDING' && error instanceof ResourceNotFoundException) return undefined;
    throw new DatabaseUnavailable(
      `The database secret ${arn} could not be read (${errorText(error)}). Check the function's permissions and its network route to Secrets Manager.`,
      { cause: error },
    );
  } finally {
    clearTimer();
    client.destroy();
  }
}
