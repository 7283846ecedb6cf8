import { randomUUID } from 'node:crypto';
import type { SQSRecord } from 'aws-lambda';
import { readRecord } from '../../../shared/message/envelope/read.ts';
import { CHANGE, succeeded } from '../scenario/deployments.ts';
import { must, until } from '../steps.ts';
import type { Trial } from '../trial.ts';

const APP = 'node test/cloud/filtered/app.ts';

/** In the format `relaybox`, the headers or the quotes would each make SNS's filter drop this message. */
const announcement = (region: string) => ({
  id: randomUUID(),
  destination: 'announcements',
  messageType: 'shop.opened',
  payload: { region },
  partitionKey: 'north',
  correlationId: 'the "north" shop 🙂',
  headers: { region, tenant: 'north', tier: 'gold', channel: 'web', version: '2', baggage: 'note="a"' },
});

/** The steps that send a plain message through a subscription that filters on one of its headers. */
export class FilteredSubscription {
  readonly #trial: Trial;
  readonly #wanted = announcement('eu');
  #received: SQSRecord | undefined;

  constructor(trial: Trial) {
    this.#trial = trial;
  }

  /** Updates the trial's own stack. */
  async deploy(): Promise<undefined> {
    succeeded(await this.#trial.deployment.deploy(CHANGE, APP));
  }

  /** The two messages share a key, so the one that the filter must stop is published first. */
  async announce(): Promise<string> {
    const { aws, deployment, operator } = this.#trial;
    await operator.invoke('AnnounceFunction', { messages: [announcement('us'), this.#wanted] });
    const records = await until('the subscription gets a message', 240, async () => {
      const received = await aws.receive(deployment.output('EuropeanQueueUrl'));
      return received.length > 0 ? received : undefined;
    });
    for (const { body } of records) must(body === '{"region":"eu"}', `The filter passed ${body}.`);
    this.#received = records[0];
    return Object.keys(this.#received?.messageAttributes ?? {}).join(', ');
  }

  async read(): Promise<undefined> {
    const read = this.#received && readRecord(this.#received);
    must(read !== undefined && 'message' in read, JSON.stringify(read));
    const { id, correlationId, headers } = read.message;
    const wanted = this.#wanted;
    const hasHeaders = Object.entries(wanted.headers).every(([name, value]) => headers[name] === value);
    must(id === wanted.id && correlationId === wanted.correlationId && hasHeaders, JSON.stringify(read));
  }
}
