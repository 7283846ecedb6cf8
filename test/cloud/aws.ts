import { InvokeCommand, LambdaClient, type LambdaClientConfig } from '@aws-sdk/client-lambda';
import {
  GetQueueAttributesCommand,
  GetQueueUrlCommand,
  SendMessageCommand,
  SQSClient,
} from '@aws-sdk/client-sqs';
import type { SQSRecord } from 'aws-lambda';
import { receiveRecords } from '../../shared/host/records.ts';
import { interruption } from './interruption.ts';
import { keepSecret, redacted } from './secrets.ts';
import { retried } from './steps.ts';

/** Where every request goes, and who signs it. */
export interface Access {
  /** Undefined for AWS itself. */
  readonly endpoint: string | undefined;
  readonly region: string;
  readonly credentials: () => ReturnType<LambdaClient['config']['credentials']>;
}

/** Test credentials, and nothing from the caller's environment or profile. */
export function emulatorAccess(endpoint: string): Access {
  const credentials = async () => ({ accessKeyId: 'test', secretAccessKey: 'test' });
  return { endpoint, region: 'us-east-1', credentials };
}

/** What the SDK finds in the caller's environment and profile. */
export async function callersAccess(): Promise<Access> {
  const { config } = new LambdaClient();
  return {
    endpoint: await config.serviceConfiguredEndpoint?.(),
    region: await config.region().catch(() => {
      throw new Error('No region is set. Set AWS_REGION, or give your profile a region.');
    }),
    async credentials() {
      const found = await config.credentials();
      keepSecret(found.accessKeyId, found.secretAccessKey, found.sessionToken);
      return found;
    },
  };
}

const QUERY_VERSIONS = {
  cloudformation: '2010-05-15',
  ec2: '2016-11-15',
  monitoring: '2010-08-01',
  rds: '2014-10-31',
  sts: '2011-06-15',
};
const JSON_TARGETS = { logs: 'Logs_20140328', secretsmanager: 'secretsmanager', ssm: 'AmazonSSM' };

export type Fields = Readonly<Record<string, string>>;

/** An answer that a second try would not change. */
class Refused extends Error {}

/** The calls that an operator would make with the AWS CLI. Services without an installed client get signed requests. */
export class Aws {
  readonly access: Access;
  readonly #lambda: LambdaClient;
  readonly #sqs: SQSClient;

  constructor(access: Access) {
    this.access = access;
    const { endpoint, region, credentials } = access;
    const config = {
      ...(endpoint && { endpoint }),
      region,
      credentials,
      // The mode `auto`, from the caller's profile, would ask the instance metadata service.
      defaultsMode: 'legacy',
      useFipsEndpoint: false,
      useDualstackEndpoint: false,
      // A router may drop a connection while a step waits, and the next invocation would fail on it.
      requestHandler: { httpAgent: { keepAlive: false }, httpsAgent: { keepAlive: false } },
    } satisfies LambdaClientConfig;
    // A repeated invocation would place a second order.
    this.#lambda = new LambdaClient({ ...config, maxAttempts: 1 });
    this.#sqs = new SQSClient({ ...config, useQueueUrlAsEndpoint: false });
  }

  /** Invokes a function and waits for its answer. */
  async invoke(name: string, payload: unknown): Promise<unknown> {
    const command = new InvokeCommand({ FunctionName: name, Payload: JSON.stringify(payload) });
    const output = await this.#lambda.send(command, { abortSignal: duringStep() });
    const text = new TextDecoder().decode(output.Payload);
    if (output.FunctionError !== undefined) throw new Error(`${name} failed: ${text}`);
    return JSON.parse(text) as unknown;
  }

  /** Sends a message as another service would. */
  async send(QueueUrl: string, MessageBody: string, attributes: Fields): Promise<void> {
    const texts = Object.entries(attributes).map(
      ([name, StringValue]) => [name, { DataType: 'String', StringValue }] as const,
    );
    const MessageAttributes = Object.fromEntries(texts);
    const command = new SendMessageCommand({ QueueUrl, MessageBody, MessageAttributes });
    await this.#sqs.send(command, { abortSignal: duringStep() });
  }

  /** Receives a batch, and leaves it on the queue. */
  async receive(url: string): Promise<SQSRecord[]> {
    return await receiveRecords(this.#sqs, { url, arn: '' }, 1, duringStep());
  }

  async deadLetterQueueOf(QueueUrl: string): Promise<string> {
    const command = new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ['RedrivePolicy'] });
    const { Attributes } = await this.#sqs.send(command, { abortSignal: duringStep() });
    return await this.queueUrl(
      JSON.parse(Attributes?.RedrivePolicy ?? '')
        .deadLetterTargetArn.split(':')
        .at(-1),
    );
  }

  async queueUrl(QueueName: string): Promise<string> {
    const command = new GetQueueUrlCommand({ QueueName });
    const { QueueUrl = '' } = await this.#sqs.send(command, { abortSignal: duringStep() });
    return QueueUrl;
  }

  /** True if no message waits, and none is being handled. */
  async isEmpty(QueueUrl: string): Promise<boolean> {
    const command = new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ['All'] });
    const { Attributes = {} } = await this.#sqs.send(command, { abortSignal: duringStep() });
    const { ApproximateNumberOfMessages: waiting, ApproximateNumberOfMessagesNotVisible: taken } = Attributes;
    return waiting === '0' && taken === '0';
  }

  /** Calls a service that answers in XML. */
  async query(service: keyof typeof QUERY_VERSIONS, Action: string, fields: Fields = {}): Promise<string> {
    const body = new URLSearchParams({ Action, Version: QUERY_VERSIONS[service], ...fields }).toString();
    return await this.#post(service, Action, { 'content-type': 'application/x-www-form-urlencoded' }, body);
  }

  /** Calls a service that answers in JSON. */
  async json<T>(service: keyof typeof JSON_TARGETS, action: string, input: object): Promise<T> {
    const headers = {
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `${JSON_TARGETS[service]}.${action}`,
    };
    return JSON.parse(await this.#post(service, action, headers, JSON.stringify(input))) as T;
  }

  urlOf(service: string): URL {
    const { endpoint, region } = this.access;
    if (endpoint !== undefined) return new URL(endpoint);
    // The domain depends on the partition, and the Lambda client knows it.
    const { url } = this.#lambda.config.endpointProvider({ Region: region });
    return new URL(url.href.replace('lambda', service));
  }

  async #post(service: string, action: string, own: Fields, body: string): Promise<string> {
    const url = this.urlOf(service);
    const { protocol, hostname, host, pathname: path } = url;
    const request = { method: 'POST', protocol, hostname, path, headers: { ...own, host }, body };
    const signer = await this.#lambda.config.signer();
    const { headers } = await signer.sign(request, { signingService: service });
    const send = async () => {
      const response = await fetch(url, {
        method: 'POST',
        headers,
        body,
        signal: AbortSignal.timeout(30_000),
      });
      const text = await response.text();
      if (response.ok) return text;
      const message = `${action} answered ${response.status}: ${redacted(text).slice(0, 1000)}`;
      throw response.status >= 500 || text.includes('Throttling') ? new Error(message) : new Refused(message);
    };
    return await retried(send, (error) => !(error instanceof Refused));
  }

  close(): void {
    this.#lambda.destroy();
    this.#sqs.destroy();
  }
}

/** A call that never answers must not keep the stack alive. */
function duringStep(): AbortSignal {
  return AbortSignal.any([interruption, AbortSignal.timeout(300_000)]);
}

/** The contents of each element with this name. The elements must not nest. */
export function elements(xml: string, name: string): string[] {
  return [...xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, 'gs'))].map((match) => match[1] ?? '');
}

const ENTITIES: Fields = { quot: '"', apos: "'", lt: '<', gt: '>', amp: '&' };

/** The text of the first element with this name, or an empty string. */
export function field(xml: string, name: string): string {
  return (elements(xml, name)[0] ?? '').replace(/&(\w+);/g, (whole, entity) => ENTITIES[entity] ?? whole);
}
