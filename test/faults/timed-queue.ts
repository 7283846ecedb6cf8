import { randomUUID } from 'node:crypto';
import type { SqsBatchResponse } from '../../shared/inbox/sqs/records.ts';
import type { SqsRecord } from '../../shared/message/envelope/record.ts';

export interface QueueSettings {
  fifo: boolean;
  visibilitySeconds: number;
  retentionSeconds: number;
  maxReceiveCount: number;
  batchSize: number;
  /** Whether the event source mapping polls. */
  enabled: boolean;
}

interface Entry {
  readonly sqsId: string;
  readonly key: string;
  readonly step: number;
  readonly sentAt: number;
  receives: number;
  hiddenUntil: number;
}

export type Reader = (event: { Records: SqsRecord[] }) => Promise<SqsBatchResponse>;

/** A model of an SQS queue, its dead-letter queue and Lambda's trigger. It reads `Date`, so a test can skip days. */
export class TimedQueue {
  readonly settings: QueueSettings;
  readonly deadLetters: Entry[] = [];
  readonly #entries = new Set<Entry>();

  constructor(settings: QueueSettings) {
    this.settings = { ...settings };
  }

  send(key: string, step: number): void {
    this.#entries.add({ sqsId: randomUUID(), key, step, sentAt: Date.now(), receives: 0, hiddenUntil: 0 });
  }

  /** A redriven message is a new one, at the end of its group. */
  redrive(): void {
    for (const { key, step } of this.deadLetters.splice(0)) this.send(key, step);
  }

  /** Invokes the reader until nothing is visible. If it rejects, its whole batch stays. */
  async deliver(reader: Reader): Promise<void> {
    while (this.settings.enabled) {
      const batch = this.#receive();
      if (batch.length === 0) return;
      const response = await reader({ Records: batch.map((entry) => this.#record(entry)) }).catch(
        () => undefined,
      );
      if (response === undefined) continue;
      const failed = response.batchItemFailures.map(({ itemIdentifier }) => itemIdentifier);
      for (const entry of batch) if (!failed.includes(entry.sqsId)) this.#entries.delete(entry);
    }
  }

  #receive(): Entry[] {
    const { fifo, visibilitySeconds, retentionSeconds, maxReceiveCount, batchSize } = this.settings;
    const now = Date.now();
    const keysInFlight = new Set<string>();
    const batch: Entry[] = [];
    for (const entry of this.#entries) {
      if (batch.length === batchSize) break;
      if (now - entry.sentAt >= retentionSeconds * 1000) this.#entries.delete(entry);
      else if (entry.hiddenUntil > now) keysInFlight.add(entry.key);
      else if (fifo && keysInFlight.has(entry.key)) continue;
      else if (entry.receives < maxReceiveCount) batch.push(entry);
      else {
        this.#entries.delete(entry);
        this.deadLetters.push(entry);
      }
    }
    for (const entry of batch) {
      entry.receives += 1;
      entry.hiddenUntil = now + visibilitySeconds * 1000;
    }
    return batch;
  }

  #record({ sqsId, key, step, receives }: Entry): SqsRecord {
    return {
      messageId: sqsId,
      body: JSON.stringify({ key, step }),
      eventSourceARN: `arn:aws:sqs:eu-central-1:111122223333:incoming${this.settings.fifo ? '.fifo' : ''}`,
      attributes: { MessageGroupId: key, ApproximateReceiveCount: String(receives) },
      messageAttributes: {
        'relaybox-id': { stringValue: `${key}/${step}` },
        'relaybox-type': { stringValue: 'step' },
        'relaybox-partition-key': { stringValue: key },
      },
    };
  }
}
