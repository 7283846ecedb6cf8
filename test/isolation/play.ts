import { randomUUID } from 'node:crypto';
import { errorText } from '../../shared/core/error-text.ts';
import type { Gate } from './gate.ts';
import { type Handler, Instance, RELAY, type Scene } from './instance.ts';
import { lockWaits } from './lock-waits.ts';
import { type Operation, operations } from './operations/index.ts';
import { arrange, type Given, messagesIn, named, overdue } from './rows.ts';
import type { Stage } from './stage.ts';

/** The server is asked about locks if it has not answered by then. This sets the pace, and decides no result. */
const ASK_AFTER_MS = 10;

/** A wake for a later time than this is no better than a sweep. */
const SWEEP_SECONDS = 59;

/** An operation under way. It goes on with the workers that it wakes at once. */
export interface Actor {
  readonly operation: Operation;
  readonly gate: Gate;
  readonly instance: Instance;
  /** Set when the operation has returned or thrown. */
  answer?: string;
  error?: string;
  ended: boolean;
}

/** One run of one or two operations, in which only the test decides whose statement comes next. */
export class Play {
  /** The statements of two sessions that waited for each other. */
  deadlock: string | undefined;
  readonly scene: Scene;
  readonly actors: Actor[] = [];
  readonly #given: readonly Given[];
  #changed = Promise.withResolvers<boolean>();

  /** Arranges the rows and starts the operations. Each stops before its first statement. */
  static async begin(
    { db, gates }: Stage,
    cast: readonly Operation[],
    invocationMs = 100_000,
  ): Promise<Play> {
    const play = new Play(db, cast, invocationMs);
    await arrange(db, play.scene.consumer, play.#given);
    for (const { prepare } of cast) await prepare?.(play.scene);
    for (const [place, operation] of cast.entries()) play.#start(operation, gates[place] as Gate);
    return play;
  }

  private constructor(db: Stage['db'], cast: readonly Operation[], invocationMs: number) {
    const placeOf = (operation: Operation) => operations.findIndex(({ name }) => name === operation.name);
    const listed = cast.toSorted((one, other) => placeOf(one) - placeOf(other));
    const given = listed.flatMap((operation) => operation.given ?? []);
    const handlers: Record<string, Handler> = { note: {} };
    for (const { worker } of listed) if (worker?.handler) handlers[worker.name] = worker.handler;
    this.#given = given.filter(
      ({ name }, place) => given.findIndex((first) => first.name === name) === place,
    );
    this.scene = { db, consumer: randomUUID(), handlers, invocationMs, published: [] };
  }

  /**
   * Lets an actor make requests until it ends, waits for a lock, starts to poll, or has made `steps` of them.
   * @returns true if the limit stopped it inside its operation
   */
  async turn(actor: Actor, steps = Infinity): Promise<boolean> {
    const made: string[] = [];
    for (;;) {
      await this.quiet();
      const request = await this.#nextRequest(actor);
      if (request === undefined || polls(made)) return false;
      if (made.length === steps) return actor.answer === undefined;
      made.push(named(request));
      actor.gate.pass();
    }
  }

  /** Resolves once every request with the server is answered or waits for a lock. */
  async quiet(): Promise<void> {
    const unanswered = () => this.actors.reduce((sum, { gate }) => sum + gate.unanswered, 0);
    while (unanswered() > 0) {
      if (await this.#change(ASK_AFTER_MS)) continue;
      const before = unanswered();
      const waits = await lockWaits(this.scene.db);
      const circle = waits.filter((one) => waits.some((other) => one.on === other.id && other.on === one.id));
      if (circle.length > 0) this.deadlock ??= circle.map(({ statement }) => statement).join(' and ');
      if (new Set(waits.map(({ id }) => id)).size >= before && unanswered() === before) return;
    }
  }

  /** Opens the gates, and waits for the actors to end. */
  async finish(): Promise<void> {
    for (const { gate } of this.actors) gate.open();
    while (this.actors.some(({ ended }) => !ended)) await this.#change();
  }

  /** Delivers the delayed wakes that would arrive before a sweep. */
  async deliverWakes(): Promise<void> {
    for (const { instance } of this.actors) await instance.deliverWakes(SWEEP_SECONDS);
  }

  /** Repeats the periodic operations, and invokes the workers of each box that has overdue messages. */
  async sweep(): Promise<void> {
    for (const actor of this.actors) if (actor.operation.periodic) await this.perform(actor);
    const { instance } = this.actors[0] as Actor;
    const boxes = overdue(await messagesIn(this.scene.db)).map(({ box }) => box);
    if (boxes.includes('inbox'))
      for (const type of Object.keys(this.scene.handlers)) await instance.invoke(type);
    if (boxes.includes('outbox')) await instance.invoke(RELAY);
    await this.deliverWakes();
  }

  /** Runs an actor's operation, and returns its answer as text. */
  async perform({ operation, instance }: Actor): Promise<string> {
    return named(JSON.stringify((await operation.run(instance, this.#given)) ?? null));
  }

  #start(operation: Operation, gate: Gate): void {
    const actor: Actor = { operation, gate, instance: new Instance(gate.url, this.scene), ended: false };
    this.actors.push(actor);
    gate.onChange = () => this.#changed.resolve(true);
    gate.close();
    const act = async () => {
      actor.answer = await this.perform(actor);
      await actor.instance.deliverWakes(0);
    };
    void act()
      .catch((error) => Object.assign(actor, { answer: 'error', error: errorText(error) }))
      .then(() => {
        actor.ended = true;
        gate.onChange();
      });
  }

  /** Waits for the actor's next request. Undefined if it has ended or is blocked. */
  async #nextRequest(actor: Actor): Promise<string | undefined> {
    while (actor.gate.next === undefined && !actor.ended && actor.gate.unanswered === 0) await this.#change();
    return actor.gate.next;
  }

  /** Resolves to true when something happens, or to false after `ms`. */
  async #change(ms = 1_000): Promise<boolean> {
    this.#changed = Promise.withResolvers();
    const { promise, resolve } = this.#changed;
    const timer = setTimeout(resolve, ms, false);
    return await promise.finally(() => clearTimeout(timer));
  }
}

/** True if the last two requests repeat the two before them, apart from their tokens. */
function polls(requests: readonly string[]): boolean {
  return requests.length >= 4 && requests.at(-1) === requests.at(-3) && requests.at(-2) === requests.at(-4);
}
