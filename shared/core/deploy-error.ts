import { errorStack, errorText } from './error-text.ts';

/** CloudFormation drops a response of more than 4,096 bytes. The trigger adds its own stack trace and ids to this. */
const MAX_BYTES = 2_400;
const LEAST_BYTES = 300;

/**
 * Makes a migration's handler fail with an error that a deployment can show. Lambda reports an error without its causes,
 * where an ORM keeps the database's reason, and repeats its message in the stack trace. The log gets both.
 */
export function withDeployError<Given extends unknown[], Result>(
  handler: (...given: Given) => Result,
): (...given: Given) => Promise<Awaited<Result>> {
  return async (...given): Promise<Awaited<Result>> => {
    try {
      return await handler(...given);
    } catch (error) {
      const reason = errorText(error);
      const shown = deployError(Object(error).name ?? 'Error', reason);
      // Lambda itself logs the error that it reports.
      const rest = { ...(shown.message !== reason && { reason }), stack: errorStack(error) };
      process.stderr.write(
        `${JSON.stringify({ level: 'ERROR', message: 'The migration failed', ...rest })}\n`,
      );
      throw shown;
    }
  };
}

/** An error that fits into CloudFormation's response. */
export function deployError(name: string, reason: string): Error {
  return Object.assign(new Error(shortened(reason)), { name, stack: '' });
}

/** The last line stays whole if it can, because it may be a statement for the reader to run. */
function shortened(text: string): string {
  if (sizeOf(text) <= MAX_BYTES) return text;
  const lastLine = /\n.*$/.exec(text)?.[0] ?? '';
  const end = sizeOf(lastLine) < MAX_BYTES - LEAST_BYTES ? ` …${lastLine}` : ' …';
  let start = text.slice(0, MAX_BYTES);
  while (sizeOf(start + end) > MAX_BYTES) start = start.slice(0, -10);
  return start.toWellFormed() + end;
}

function sizeOf(text: string): number {
  return Buffer.byteLength(JSON.stringify(text));
}
