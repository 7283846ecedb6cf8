// Accepts every call to SQS and EventBridge. A full emulator would use more CPU than the sender that is being measured.
import { hash } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { type Arrival, machineMs } from '../arrival.ts';

interface SqsEntry {
  readonly Id?: string;
  readonly MessageBody: string;
}

const { answerMs, reports } = workerData as { answerMs: number; reports: boolean };

const accepted = ({ Id, MessageBody }: SqsEntry) => ({
  Id,
  MessageId: Id,
  MD5OfMessageBody: hash('md5', MessageBody),
});

function answer(call: SqsEntry & { QueueUrl?: string; Entries?: SqsEntry[] }): object {
  const { QueueUrl, Entries } = call;
  if (!QueueUrl) return { Entries: Entries?.map(() => ({ EventId: '1' })) };
  return Entries ? { Successful: Entries.map(accepted) } : accepted(call);
}

function report(call: SqsEntry & { Entries?: SqsEntry[] }): void {
  const atMs = machineMs();
  for (const { MessageBody } of call.Entries ?? [call])
    parentPort?.postMessage({ n: JSON.parse(MessageBody).n, atMs } satisfies Arrival);
}

const server = createServer(async (request, response) => {
  const call = (await json(request)) as SqsEntry;
  if (reports) report(call);
  if (answerMs > 0) await sleep(answerMs);
  response.end(JSON.stringify(answer(call)));
});
server.listen(0, '127.0.0.1', () =>
  parentPort?.postMessage(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
);
