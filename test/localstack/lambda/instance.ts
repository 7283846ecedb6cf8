/** One instance of a function. It reads invocations from the executor's socket and answers there, one line each. */
import { existsSync } from 'node:fs';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';

const { env } = process;
// The socket closes when LocalStack is killed, so no instance outlives it.
const executor = new Socket({ fd: Number(process.argv[2]) }).on('close', () => process.exit());

async function answer(work: () => Promise<unknown>): Promise<void> {
  const send = (failed: boolean, value: unknown) =>
    executor.write(`${JSON.stringify({ failed, body: JSON.stringify(value ?? null) })}\n`);
  try {
    send(false, await work());
  } catch (error) {
    console.error(error);
    const { name, message } = Object(error);
    send(true, { errorType: name, errorMessage: message });
  }
}

let handler: (event: unknown, context: object) => Promise<unknown>;
await answer(async () => {
  const [file = '', name = ''] = (env['_HANDLER'] ?? '').split('.');
  const path = existsSync(`${file}.mjs`) ? `${file}.mjs` : `${file}.js`;
  const loaded = await import(pathToFileURL(path).href);
  handler = loaded[name] ?? loaded.default[name];
});

for await (const line of createInterface({ input: executor })) {
  const call = JSON.parse(line);
  const end = Date.now() + Number(env['AWS_LAMBDA_FUNCTION_TIMEOUT']) * 1000;
  await answer(() =>
    handler(JSON.parse(call.payload || '{}'), {
      awsRequestId: call['invoke-id'],
      invokedFunctionArn: call['invoked-function-arn'],
      functionName: env['AWS_LAMBDA_FUNCTION_NAME'],
      functionVersion: env['AWS_LAMBDA_FUNCTION_VERSION'],
      memoryLimitInMB: env['AWS_LAMBDA_FUNCTION_MEMORY_SIZE'],
      getRemainingTimeInMillis: () => end - Date.now(),
    }),
  );
}
