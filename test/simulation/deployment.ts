import { silent, type Telemetry } from '../../shared/core/telemetry.ts';
import type { Host } from '../../shared/host/host.ts';
import { startHandlersIn } from '../../shared/host/start.ts';
import type { DelayedRecord } from '../../shared/inbox/sqs/consume.ts';
import { IsolationGroup } from '../../shared/inbox/worker/suspects/group.ts';
import type { InboxHandlerFunction } from '../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../shared/lambda/functions/ingest.ts';
import { relayFor } from '../../shared/lambda/functions/relay.ts';
import { HARNESS } from '../../shared/lambda/runtime/harness.ts';
import { type Settings as FunctionSettings, readSettings } from '../../shared/lambda/settings/environment.ts';
import type { SqsRecord } from '../../shared/message/envelope/record.ts';
import { replaceWaker } from '../../shared/publish/wake.ts';
import { readWake, type Waker } from '../../shared/publish/waker.ts';
import { createWaker } from '../support/waker.ts';
import { consumerFunction, handlerFunction } from './application.ts';
import { publisherTo } from './broker.ts';
import { Process, runIn } from './clock.ts';
import { simulatedEngine } from './database.ts';
import { type Entry, LambdaFunction } from './lambda.ts';
import { Queue } from './queue.ts';
import {
  CONSUMED,
  capOf,
  DESTINATIONS,
  HANDLERS,
  handlerOf,
  POLL_SECONDS,
  RELAY_TIMEOUT_SECONDS,
  RETRY,
} from './settings.ts';
import type { Message, World } from './world.ts';

/** The functions that wakes and sweeps start, or that hosts run. */
export const WORKERS = ['relay', 'orders', 'mail'] as const;
export const ROLES = [...WORKERS, 'ingest', 'consumer'] as const;
type Role = (typeof ROLES)[number];

export const RESTART_MS = 5_000;
export const WAKE_CALL_MS = 10;
const INGEST_TIMEOUT_SECONDS = 10;

const baseSettings = readSettings({ RELAYBOX_DATABASE_URL: 'postgres://simulated/simulated' });

/** Relaybox's real functions, on simulated Lambda, on hosts, or on both. */
export class Deployment {
  readonly functions: LambdaFunction[] = [];
  readonly #world: World;
  /** The wakes by worker, and the messages by reader and destination. */
  readonly #queues = new Map<string, Queue>();
  readonly #hosts = new Map<Process, { readonly roles: readonly Role[]; readonly host: Promise<Host> }>();
  readonly #processes: Process[] = [];
  readonly #wakers = new Map<string, Waker>();
  readonly #application = new Process('application');
  #closed = false;

  constructor(world: World) {
    this.#world = world;
    const { settings } = world;
    const ingest = this.#onLambda('ingest', INGEST_TIMEOUT_SECONDS);
    const consumer = this.#onLambda('consumer', settings.lambdaTimeoutSeconds);
    for (const name of DESTINATIONS) {
      const fifo = name.endsWith('.fifo');
      this.#queues.set(`ingest ${name}`, new Queue(world, ingest, { fifo }));
      this.#queues.set(`consumer ${name}`, new Queue(world, consumer, { fifo, ofConsumer: true }));
    }
    const hosts: Role[][] = settings.sharedHost
      ? [['relay'], ['orders', 'mail']]
      : WORKERS.map((role) => [role]);
    for (let n = 0; n < settings.hosts && settings.platform !== 'lambda'; n++)
      for (const roles of hosts) this.#startHost(roles);
    for (const role of settings.platform === 'hosts' ? [] : WORKERS) {
      const worker = this.#onLambda(
        role,
        role === 'relay' ? RELAY_TIMEOUT_SECONDS : settings.lambdaTimeoutSeconds,
      );
      this.#queues.set(role, new Queue(world, worker, role === 'relay' ? {} : { cap: capOf(settings) }));
      this.#sweep(worker, world.clock.between(0, settings.sweepSeconds * 1000));
    }
    world.on('upset', (process) => process.killed && world.clock.outside(0, () => this.#restart(process)));
  }

  /** Wakes a worker, as a producer or an operator's command does. */
  wake(role: Role): void {
    void this.#wakers.get(this.#wakeQueue(this.#application, role))?.wake();
  }

  /** Stops each host as SIGTERM does, and starts another in its place. */
  redeploy(): void {
    for (const process of [...this.#hosts.keys()]) this.#restart(process);
  }

  /** Ends every process. Run the clock afterwards, until no timer is left. */
  close(): void {
    this.#closed = true;
    for (const process of this.#processes) process.killed = true;
    this.redeploy();
    this.#queues.clear();
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Takes the simulated wakers out of Relaybox's registry. */
  [Symbol.dispose](): void {
    for (const url of this.#wakers.keys()) replaceWaker(url, undefined);
  }

  #onLambda(role: Role, timeoutSeconds: number): LambdaFunction {
    const lambda = new LambdaFunction(this.#world, role, timeoutSeconds, () => {
      const process = this.#newProcess(role);
      return { process, entry: this.#load(role, process) };
    });
    this.functions.push(lambda);
    return lambda;
  }

  #sweep(worker: LambdaFunction, inMs: number): void {
    this.#world.clock.outside(inMs, () => {
      if (this.#closed) return;
      void worker.invoke({ sweep: true });
      this.#sweep(worker, this.#world.settings.sweepSeconds * 1000);
    });
  }

  #startHost(roles: readonly Role[]): void {
    if (this.#closed) return;
    const process = this.#newProcess(roles.join(' and '));
    const handlers = roles.map((role) => this.#load(role, process) as InboxHandlerFunction);
    const timeoutSeconds = roles.includes('relay')
      ? RELAY_TIMEOUT_SECONDS
      : this.#world.settings.hostTimeoutSeconds;
    const options = { pollSeconds: POLL_SECONDS, timeoutSeconds, stopOnSignals: false };
    // A host invokes the relay just as it does a handler.
    const host = runIn(process, () => startHandlersIn(new IsolationGroup(), { handlers, ...options }));
    this.#hosts.set(process, { roles, host });
  }

  #restart(process: Process): void {
    const running = this.#hosts.get(process);
    if (!running) return;
    this.#hosts.delete(process);
    void running.host.then((host) => runIn(process, host.stop));
    this.#world.clock.outside(RESTART_MS, () => this.#startHost(running.roles));
  }

  #newProcess(name: string): Process {
    const process = new Process(`${name} ${this.#processes.length}`);
    process.killed = this.#closed;
    this.#processes.push(process);
    return process;
  }

  #load(role: Role, process: Process): Entry {
    const world = this.#world;
    const settings = this.#settingsOf(process);
    const log = (text: string, { messageId, reason = '' }: Record<string, unknown> = {}) => {
      if (!process.killed)
        world.log(`${text}. ${world.messages.get(`${messageId}`)?.name ?? ''} ${reason}`, process);
    };
    const telemetry: Telemetry = { ...silent, logger: { debug: log, info: log, warn: log, error: log } };
    const entry = this.#entryOf(role, process, settings);
    const delay = async (records: readonly DelayedRecord[]) => {
      for (const each of records)
        this.#queues.get(`consumer ${each.record.eventSourceARN?.split(':').at(-1)}`)?.delay(each);
    };
    return (event, context) =>
      entry(event, { ...context, [HARNESS]: { settings, telemetry, delay } } as object);
  }

  #entryOf(role: Role, process: Process, settings: FunctionSettings): Entry {
    const world = this.#world;
    if (role === 'consumer') return consumerFunction(world, process, settings);
    if (role !== 'relay' && role !== 'ingest')
      return handlerFunction(world, process, HANDLERS[role], settings);
    const engine = simulatedEngine(world, process);
    if (role === 'ingest') return ingestFor(engine)({ settings, maxRetries: world.settings.maxRetries });
    const publishers = DESTINATIONS.map(
      (name) =>
        [
          name,
          publisherTo(world, process, name, (record, message) => this.#deliver(record, message)),
        ] as const,
    );
    return relayFor(engine)({ settings, destinations: new Map(publishers) });
  }

  /** A standard queue sometimes delivers a record twice. */
  #deliver(record: SqsRecord, message: Message): void {
    const { type, destination } = message;
    const queue = this.#queues.get(`${type === CONSUMED ? 'consumer' : 'ingest'} ${destination}`);
    const twice = !destination.endsWith('.fifo') && this.#world.clock.random() < 0.05;
    for (const messageId of twice ? [record.messageId, `${record.messageId} again`] : [record.messageId]) {
      if (type === CONSUMED) message.copiesQueued += 1;
      queue?.send({ ...record, messageId });
    }
  }

  #settingsOf(process: Process): FunctionSettings {
    const { settings } = this.#world;
    const wakeQueues = Object.values(HANDLERS)
      .flat()
      .map((type) => [type, this.#wakeQueue(process, handlerOf(type))]);
    return {
      ...baseSettings,
      inboxSource: 'shop',
      wakeQueueUrl: this.#wakeQueue(process, 'relay'),
      inboxWakeQueueUrls: Object.fromEntries(wakeQueues),
      maxConcurrency: settings.maxConcurrency === 'unset' ? undefined : settings.maxConcurrency,
      messageLease: { ...baseSettings.messageLease, minimumSeconds: settings.messageLeaseSeconds },
      relay: {
        ...baseSettings.relay,
        parallelism: settings.relayParallelism,
        leaseSeconds: settings.bucketLeaseSeconds,
        onFailedKey: settings.onFailedKey,
        retry: RETRY,
        breaker: { ...baseSettings.relay.breaker, maxSeconds: settings.probeMaxSeconds },
      },
    };
  }

  /** A process's own address for a worker's wake queue, so that each process has a waker of its own. */
  #wakeQueue(process: Process, role: Role): string {
    const world = this.#world;
    const url = `${process.name} to ${role}`;
    if (this.#wakers.has(url)) return url;
    const send = (body: string, delaySeconds: number) =>
      world.call(process, WAKE_CALL_MS, async () => {
        const queue = this.#queues.get(role);
        if (!queue) return;
        const lost = world.faultOf('wakes') !== undefined;
        world.log(
          `wakes ${role} in ${delaySeconds} s with ${body}${lost ? ', but the wake is lost' : ''}`,
          process,
        );
        world.emit('woke', role, process, delaySeconds);
        if (lost) return world.disturb(delaySeconds * 1000, { losesWakes: true });
        queue.send({ messageId: `wake-${Math.random()}`, body }, delaySeconds * 1000);
        if (readWake(body)?.dueAt === undefined)
          world.clock.outside(delaySeconds * 1000, () => world.emit('wake arrived', role));
      });
    this.#wakers.set(url, createWaker(send));
    replaceWaker(url, this.#wakers.get(url));
    return url;
  }
}
