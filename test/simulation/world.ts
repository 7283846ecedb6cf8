import { EventEmitter } from 'node:events';
import type { ClaimRequest, ClaimResult } from '../../shared/inbox/store/store.ts';
import type { SqsRecord } from '../../shared/message/envelope/record.ts';
import type { InboxRecord } from '../../shared/store-suite/memory/inbox-tables.ts';
import { OutboxTables } from '../../shared/store-suite/memory/outbox-tables.ts';
import type { Clock, Process } from './clock.ts';
import { JobTables } from './job-tables.ts';
import type { Destination, MessageType, Settings } from './settings.ts';
import { TenantTable } from './tenant-table.ts';

/** What a message does to its broker. */
export const AT_BROKER = [
  'passes',
  'fails its call',
  'fails its entry',
  'hangs',
  'denied',
  'refused',
] as const;

/** What a message does to its handler. One that `stalls` makes the service hang, and one that `hangs` ignores its signal. */
export const IN_HANDLER = [
  'passes',
  'slow',
  'throws',
  'rejected',
  'unavailable',
  'stalls',
  'hangs',
  'crashes',
  'asks for a later retry',
  'always throttled',
  'ready later',
  'never ready',
  'throttles its tenant once',
  'always throttles its tenant',
] as const;

/** A message, and what is known about it outside the database. */
export interface Message {
  readonly id: string;
  readonly name: string;
  readonly destination: Destination;
  readonly type: MessageType;
  readonly key: string | undefined;
  readonly tenant: string | undefined;
  atBroker: (typeof AT_BROKER)[number];
  inHandler: (typeof IN_HANDLER)[number];
  /** What its handler does in its transaction besides its own work. */
  readonly followUp: FollowUp | undefined;
  readonly addedAt: number;
  /** Undefined until its transaction commits, and for good if that rolls back. */
  committedAt?: number;
  /** A transaction that cancelled it has committed. */
  cancelled?: boolean;
  /** The broker has accepted it, or `inbox.add` has. */
  delivered: boolean;
  /** Its inbox row. */
  received?: InboxRecord | undefined;
  /** How often a handler function has claimed it. */
  claims: number;
  /** When its delay in the inbox ends, or its latest wait after `NotYet`. */
  dueAt?: number;
  /** How often it has waited after `NotYet`, since its last requeue or replay. */
  waits: number;
  /** How many of its records are on the consumer's queues. */
  copiesQueued: number;
}

/** A handler adds a message of a type to a box, or cancels a scheduled one. */
export type FollowUp =
  | { readonly box: 'outbox' | 'inbox'; readonly type: MessageType }
  | { readonly cancels: Message }
  | { readonly cancelsJob: Message };

/** One invocation of the consumer. */
interface Consumed {
  readonly records: readonly SqsRecord[];
  /** Those that it did not acknowledge, and those of them that went to the dead-letter queue. */
  readonly left: readonly SqsRecord[];
  readonly dead: readonly SqsRecord[];
  readonly began: number;
}

/** A fault that lasts for a time. `target` is a destination, a message type, `database` or `wakes`. */
export interface Fault {
  readonly target: string;
  readonly how: string;
  readonly until: number;
}

/** A lease in the inbox. */
export interface Lease {
  readonly lockToken: string;
  readonly lockedUntil: number;
}

/** One call of a handler. */
export interface HandlerRun {
  readonly message: Message;
  readonly process: Process;
  readonly signal: AbortSignal;
}

/** What the oracles can listen to. */
interface Events {
  /** A store's method has run, in the database. */
  stored: [call: { method: string; args: unknown[]; result: unknown; process: Process }];
  /** A claim has leased a message. An exhausted one is leased only to be marked Failed. */
  leased: [message: Message, process: Process, exhausted: boolean];
  /** A worker has the result of a claim. */
  claimed: [result: ClaimResult, request: ClaimRequest, process: Process];
  /** A relay starts a call to a broker. */
  sending: [messages: readonly Message[], process: Process];
  accepted: [message: Message];
  /** A destination, a type's service or a store's method has served a call, well or badly. */
  answered: [target: string, process: Process];
  /** A transaction has committed a message for this worker. */
  added: [role: string, message: Message];
  consumed: [invocation: Consumed];
  /** A handler is called with a message, or with its batch. */
  called: [message: Message];
  /** A message's call or handler met a fault. Poison beside it is no fault, and excuses nothing. */
  hindered: [message: Message, box: 'outbox' | 'inbox', cause: unknown];
  /** A handler throws `Throttled` for the tenant of this message. */
  'tenant throttled': [message: Message, seconds: number];
  started: [run: HandlerRun];
  /** The handler has ended, or its signal was aborted. */
  stopped: [run: HandlerRun];
  committed: [message: Message, what: 'handler' | 'onFailed', replay: number | undefined];
  /** A process was killed or frozen, or one of its database calls failed or was late. */
  upset: [process: Process];
  'job cancelled': [message: Message];
  requeued: [message: Message];
  replayed: [message: Message, box: 'outbox' | 'inbox'];
  /** Lambda invokes a function. `running` includes this invocation. */
  invoked: [role: string, running: number];
  woke: [role: string, sender: Process, delaySeconds: number];
  /** A wake that starts a run has become visible in its queue. */
  'wake arrived': [role: string];
  /** Time to look at the tables. */
  tick: [];
}

/** A promise that did not hold. */
export interface Violation {
  readonly rule: string;
  readonly text: string;
}

/** The state of one run, which all its parts share. */
export class World extends EventEmitter<Events> {
  readonly clock: Clock;
  readonly settings: Settings;
  readonly outbox = new OutboxTables();
  readonly inbox = new JobTables();
  readonly tenants = new TenantTable(this.inbox);
  /** The inbox's keys that a claim has leased, until it claims their heads or gives them back. */
  readonly keyLeases = new Map<string | null, Lease>();
  readonly messages = new Map<string, Message>();
  /** Set once a message has had a tenant. */
  hasTenants = false;
  readonly violations: Violation[] = [];
  readonly history: string[] = [];
  /** When the last fault ends, and the last one that can lose a wake. */
  faultsEnd = -Infinity;
  lostWakesEnd = -Infinity;
  /** The latest time at which a discarded or cancelled message would have been due. Its wake is still on its way until then. */
  discardedDueAt = -Infinity;
  /** The processes that were killed, frozen or cut off. */
  readonly upsetProcesses = new Set<Process>();
  readonly #faults: Fault[] = [];
  readonly #traps = new Set<{ calls: number; readonly role: string; spring(process: Process): void }>();

  constructor(clock: Clock, settings: Settings) {
    super();
    this.setMaxListeners(0);
    this.clock = clock;
    this.settings = settings;
  }

  message(id: string): Message {
    const message = this.messages.get(id);
    if (!message) throw new Error(`The message ${id} was never added`);
    return message;
  }

  log(text: string, process?: Process): void {
    this.history.push(`${(this.clock.now / 1000).toFixed(3).padStart(9)} ${process?.name ?? '-'}: ${text}`);
  }

  /** Records the first violation of each rule. */
  violate(rule: string, text: string): void {
    if (this.violations.some((violation) => violation.rule === rule)) return;
    this.violations.push({ rule, text });
    this.log(`VIOLATED ${rule}: ${text}`);
  }

  /** Says that a fault lasts this much longer. The bounds on time count from the end of the last one. */
  disturb(ms: number, { losesWakes = false } = {}): void {
    this.faultsEnd = Math.max(this.faultsEnd, this.clock.now + ms);
    if (losesWakes) this.lostWakesEnd = Math.max(this.lostWakesEnd, this.clock.now + ms);
  }

  startFault(target: string, how: string, seconds: number): void {
    this.log(`for ${seconds} s, ${target}: ${how}`);
    this.#faults.push({ target, how, until: this.clock.now + seconds * 1000 });
    this.disturb(seconds * 1000);
  }

  faultOf(target: string): Fault | undefined {
    return this.#faults.find((fault) => fault.target === target && fault.until > this.clock.now);
  }

  /** Acts on the process that makes the nth next call of a role, so that a fault falls between two steps of its work. */
  trap(role: string, calls: number, spring: (process: Process) => void): void {
    this.#traps.add({ role, calls, spring });
  }

  disarmTraps(): void {
    this.#traps.clear();
    this.removeAllListeners('answered');
  }

  /** Acts right after the nth next answer of a destination, a service or a store's method. */
  afterAnswers(target: string, answers: number, act: (caller: Process) => void): void {
    let left = answers;
    const count = (answering: string, caller: Process) => {
      if (answering !== target || --left > 0) return;
      this.off('answered', count);
      act(caller);
    };
    this.on('answered', count);
  }

  /**
   * A call over the network. `serve` runs at the other end, even if the caller has been frozen or killed since. Each way
   * takes a random time, which is how a seed chooses the order of all steps.
   */
  async call<T>(process: Process, wayMs: number, serve: () => Promise<T>): Promise<T> {
    const { clock } = this;
    if (process.killed) throw new Error('The process was killed');
    const way = () => clock.between(wayMs / 10, wayMs);
    const served = new Promise<T>((resolve) => clock.outside(way(), () => resolve(serve())));
    for (const trap of this.#traps) {
      if (process.name.includes(trap.role) && trap.calls-- === 0 && this.#traps.delete(trap))
        trap.spring(process);
    }
    const reply = await served.finally(() => clock.sleep(way()));
    if (process.killed) throw new Error('The process was killed');
    return reply;
  }

  kill(process: Process): void {
    this.log('killed', process);
    process.killed = true;
    this.upset(process, 0);
  }

  freeze(process: Process, ms: number): void {
    this.log(`frozen for ${ms} ms`, process);
    process.frozenUntil = this.clock.now + ms;
    this.upset(process, ms);
  }

  upset(process: Process, ms: number): void {
    this.disturb(ms, { losesWakes: true });
    this.upsetProcesses.add(process);
    this.emit('upset', process);
  }
}
