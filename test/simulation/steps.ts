/** Everything that can happen in a run. To add a feature, add a step here, and an oracle for what it promises. */

import * as fc from 'fast-check';
import { State } from '../../shared/message/message.ts';
import { isLeased } from '../../shared/store-suite/memory/inbox-tables.ts';
import { change } from '../../shared/store-suite/memory/record.ts';
import { LATER_SECONDS, SERVICE_FAULTS } from './application.ts';
import { BROKER_FAULTS } from './broker.ts';
import { DATABASE_FAULTS } from './database.ts';
import { type Deployment, ROLES } from './deployment.ts';
import { cancelJobInHandler, delayAndCancelJob, delayJob } from './jobs.ts';
import { discard, pause, replay, requeue } from './operator.ts';
import {
  addJobs,
  cancelInHandler,
  receiveWebhook,
  scheduleAndCancel,
  send,
  sendOneByOne,
} from './producer.ts';
import { CONSUMED, DESTINATIONS, handlerOf, TENANTS, TYPES } from './settings.ts';
import { AT_BROKER, IN_HANDLER, type World } from './world.ts';

interface StepKind<Fields> {
  /** How often a seed chooses it. */
  readonly weight: number;
  readonly fields: { readonly [Name in keyof Fields]: fc.Arbitrary<Fields[Name]> };
  /** Later steps do not wait for it, but the end of the run does. */
  run(fields: Fields, world: World, deployment: Deployment): Promise<void> | void;
}

const kind = <Fields>(definition: StepKind<Fields>) => definition;

/** Shrinks towards the first value. */
const oneOf = <const T>(...values: readonly T[]) => fc.constantFrom<T>(...values);
const seconds = oneOf(1, 5, 20, 200);
const [to, type, keys] = [oneOf(...DESTINATIONS), oneOf(...TYPES, CONSUMED), oneOf(0, 0, 1, 3)];
const inboxType = oneOf(...TYPES);
/** How a handler goes on after it has used its boxes. */
const afterwards = oneOf('passes', 'passes', 'slow', 'throws', 'hangs', 'crashes');
const ending = oneOf('commits', 'commits late', 'rolls back');
const jobDelay = oneOf(2, 2, 30, LATER_SECONDS);
const trap = { role: oneOf(...ROLES), afterCalls: fc.nat(12) };
/** A few messages, some of them poison, and an outage that starts between two of their calls. */
const amid = { keys: oneOf(0, 3, 12), count: oneOf(2, 3, 6, 12, 30), seconds };

export const STEPS = {
  send: kind({
    weight: 8,
    fields: {
      to,
      type,
      keys,
      count: oneOf(1, 3, 12, 40),
      ending: oneOf('commits', 'commits', 'commits late', 'rolls back'),
    },
    run: (fields, world, deployment) => send(world, deployment, fields),
  }),
  'send from a long writer': kind({
    weight: 1,
    fields: { to, type, keys, ending, openSeconds: oneOf(20, 200, 900) },
    run: (fields, world, deployment) => send(world, deployment, fields),
  }),
  'send to a hot key': kind({
    weight: 1,
    fields: { to, type },
    run: (fields, world, deployment) => send(world, deployment, { ...fields, keys: 1, count: 300 }),
  }),
  'send a backlog of jobs': kind({
    weight: 1,
    fields: { type: inboxType, keys: oneOf(0, 1, 30), count: oneOf(12, 60) },
    run: (fields, world, deployment) => addJobs(world, deployment, { ...fields, inHandler: 'slow' }),
  }),
  'send an import beside other tenants': kind({
    weight: 3,
    fields: {
      type: inboxType,
      keys: oneOf(0, 0, 30),
      besideKeys: oneOf(0, 30),
      inHandler: oneOf('passes', 'passes', 'slow'),
    },
    async run({ besideKeys, ...sending }, world, deployment) {
      await addJobs(world, deployment, { ...sending, count: 30, tenant: 'acme' });
      for (const tenant of TENANTS.many)
        await addJobs(world, deployment, { ...sending, count: 4, tenant, keys: besideKeys });
    },
  }),
  'send trouble for a tenant': kind({
    weight: 4,
    fields: {
      type: inboxType,
      keys,
      besideKeys: keys,
      othersAfterSeconds: oneOf(0, 60),
      inHandler: oneOf('throttles its tenant once', 'always throttles its tenant', 'hangs', 'crashes'),
    },
    async run({ besideKeys, othersAfterSeconds, inHandler, ...sending }, world, deployment) {
      await addJobs(world, deployment, { ...sending, tenant: 'acme', inHandler });
      await world.clock.sleep(othersAfterSeconds * 1000);
      for (const tenant of ['bolt', 'acme'])
        await addJobs(world, deployment, { ...sending, count: 6, tenant, keys: besideKeys });
    },
  }),
  'send with a delay': kind({
    weight: 1,
    fields: { to, type },
    run: (fields, world, deployment) => send(world, deployment, { ...fields, delayed: true }),
  }),
  'schedule and cancel': kind({
    weight: 2,
    fields: { to, type, ending },
    run: (fields, world, deployment) => scheduleAndCancel(world, deployment, fields),
  }),
  'send what makes a handler cancel': kind({
    weight: 1,
    fields: { to, type, inHandler: afterwards },
    run: (fields, world, deployment) => cancelInHandler(world, deployment, fields),
  }),
  'send a job with a delay': kind({
    weight: 1,
    fields: { type: inboxType, seconds: jobDelay },
    async run(fields, world, deployment) {
      await delayJob(world, deployment, fields);
    },
  }),
  'cancel or move a job': kind({
    weight: 2,
    fields: {
      type: inboxType,
      seconds: jobDelay,
      movesBy: oneOf(0, 1, 60),
      inHandler: oneOf('passes', 'ready later'),
      ending,
    },
    run: (fields, world, deployment) => delayAndCancelJob(world, deployment, fields),
  }),
  'send what makes a handler cancel a job': kind({
    weight: 1,
    fields: { to, type: inboxType, inHandler: afterwards },
    run: (fields, world, deployment) => cancelJobInHandler(world, deployment, fields),
  }),
  'send jobs that poll': kind({
    weight: 2,
    fields: { type: inboxType, keys, count: oneOf(3, 12), inHandler: oneOf('ready later', 'never ready') },
    run: (fields, world, deployment) => addJobs(world, deployment, { ...fields, mixed: true }),
  }),
  'send what a handler passes on': kind({
    weight: 3,
    fields: {
      to,
      type,
      keys,
      count: oneOf(1, 3, 12),
      inHandler: afterwards,
      box: oneOf('outbox', 'inbox'),
      next: inboxType,
    },
    run: ({ box, next, ...sending }, world, deployment) =>
      send(world, deployment, { ...sending, mixed: true, followUp: { box, type: next } }),
  }),
  'receive a webhook': kind({
    weight: 2,
    fields: { type: inboxType, keys, ending },
    run: (fields, world, deployment) => receiveWebhook(world, deployment, fields),
  }),
  'send steadily': kind({
    weight: 1,
    fields: { to, type, keys, count: oneOf(10, 40, 250), everyMs: oneOf(700, 20, 4_000) },
    run: sendOneByOne,
  }),
  // More commits than a process has credit for, so that the last ones depend on a trailing wake.
  'send in a rush': kind({
    weight: 2,
    fields: { to, type, keys, count: oneOf(30, 60), everyMs: oneOf(15, 2) },
    run: sendOneByOne,
  }),
  'send poison for the broker': kind({
    weight: 3,
    fields: { to, keys, count: oneOf(1, 1, 3, 25), atBroker: oneOf(...AT_BROKER.slice(1)) },
    run: (fields, world, deployment) => send(world, deployment, fields),
  }),
  'send trouble for the handler': kind({
    weight: 4,
    fields: { to, type, keys, count: oneOf(1, 1, 2, 6), inHandler: oneOf(...IN_HANDLER.slice(1)) },
    run: (fields, world, deployment) => send(world, deployment, fields),
  }),
  'send a mix to the consumer': kind({
    weight: 2,
    fields: {
      to,
      keys: oneOf(1, 3),
      count: oneOf(6, 25),
      inHandler: oneOf('throws', ...IN_HANDLER.slice(1)),
    },
    run: (fields, world, deployment) => send(world, deployment, { ...fields, type: CONSUMED, mixed: true }),
  }),
  'send a crash beside slow work': kind({
    weight: 1,
    fields: { type, beside: inboxType },
    async run({ type, beside }, world, deployment) {
      await send(world, deployment, { type: beside, inHandler: 'slow' });
      await send(world, deployment, { type, inHandler: 'crashes' });
    },
  }),
  'broker outage': kind({
    weight: 2,
    fields: { to, how: oneOf(...BROKER_FAULTS), seconds },
    run: ({ to, how, seconds }, world) => world.startFault(to, how, seconds),
  }),
  'service outage': kind({
    weight: 3,
    fields: { type, how: oneOf(...SERVICE_FAULTS), seconds },
    run: ({ type, how, seconds }, world) => world.startFault(type, how, seconds),
  }),
  'service throttles': kind({
    weight: 2,
    fields: { type, keys, seconds },
    run({ seconds, ...sending }, world, deployment) {
      world.startFault(sending.type, 'throttles', seconds);
      return send(world, deployment, { ...sending, count: 12 });
    },
  }),
  'outage in the middle of work': kind({
    weight: 3,
    fields: { type, keys, how: oneOf(...SERVICE_FAULTS), seconds, afterCalls: fc.nat(150) },
    run({ how, seconds, afterCalls, ...sending }, world, deployment) {
      const { type } = sending;
      world.trap(handlerOf(type), afterCalls, () => world.startFault(type, how, seconds));
      return send(world, deployment, { ...sending, count: 40 });
    },
  }),
  'broker outage amid poison': kind({
    weight: 4,
    fields: {
      to,
      ...amid,
      afterAnswers: fc.integer({ min: 1, max: 7 }),
      how: oneOf(...BROKER_FAULTS),
      atBroker: oneOf('fails its call', 'hangs', 'denied'),
    },
    run({ how, seconds, afterAnswers, ...sending }, world, deployment) {
      world.afterAnswers(sending.to, afterAnswers, () => world.startFault(sending.to, how, seconds));
      return send(world, deployment, { ...sending, mixed: true });
    },
  }),
  'service outage amid poison': kind({
    weight: 4,
    fields: {
      type,
      ...amid,
      afterAnswers: oneOf(0, 0, 1, 2, 3, 5, 8),
      how: oneOf(...SERVICE_FAULTS),
      inHandler: oneOf('unavailable', 'unavailable', 'stalls'),
    },
    run({ how, seconds, afterAnswers, ...sending }, world, deployment) {
      const start = () => world.startFault(sending.type, how, seconds);
      if (afterAnswers === 0) start();
      else world.afterAnswers(sending.type, afterAnswers, start);
      return send(world, deployment, { ...sending, mixed: true });
    },
  }),
  'database fault': kind({
    weight: 2,
    fields: { how: oneOf(...DATABASE_FAULTS), seconds: oneOf(1, 5, 20) },
    run: ({ how, seconds }, world) => world.startFault('database', how, seconds),
  }),
  'failover that loses claims': kind({
    weight: 1,
    fields: trap,
    run: ({ role, afterCalls }, world) =>
      world.trap(role, afterCalls, () => {
        world.log('the database loses its claims');
        for (const row of world.inbox.rows.filter((row) => isLeased(row) && !row.marked)) {
          change(row, { state: State.Pending, lockToken: null, retryCount: row.retryCount - 1 });
          world.emit('hindered', world.message(row.row.externalMessageId), 'inbox', 'failover');
        }
        world.disturb(0, { losesWakes: true });
      }),
  }),
  'lost wakes': kind({
    weight: 1,
    fields: { seconds },
    run: ({ seconds }, world) => world.startFault('wakes', 'lost', seconds),
  }),
  kill: kind({
    weight: 1,
    fields: trap,
    run: ({ role, afterCalls }, world) => world.trap(role, afterCalls, (process) => world.kill(process)),
  }),
  'kill while a rate is reserved': kind({
    weight: 2,
    fields: { keys, count: oneOf(1, 3, 12), afterSwaps: oneOf(1, 1, 2, 3) },
    run({ afterSwaps, ...sending }, world, deployment) {
      world.afterAnswers('inbox.swapStarts', afterSwaps, (process) => world.kill(process));
      return send(world, deployment, { ...sending, type: world.settings.limited });
    },
  }),
  freeze: kind({
    weight: 2,
    fields: { ...trap, seconds },
    run: ({ role, afterCalls, seconds }, world) =>
      world.trap(role, afterCalls, (process) => world.freeze(process, seconds * 1000)),
  }),
  deploy: kind({
    weight: 1,
    fields: {},
    run(_, _world, deployment) {
      for (const lambda of deployment.functions) lambda.recycle();
      deployment.redeploy();
    },
  }),
  pause: kind({
    weight: 1,
    fields: { lane: oneOf(...DESTINATIONS, ...TYPES), seconds },
    run: ({ lane, seconds }, world, deployment) => pause(world, deployment, lane, seconds),
  }),
  requeue: kind({
    weight: 1,
    fields: { fixed: fc.boolean() },
    run: ({ fixed }, world, deployment) => requeue(world, deployment, fixed),
  }),
  replay: kind({
    weight: 1,
    fields: { box: oneOf('inbox', 'outbox') },
    run: ({ box }, world, deployment) => replay(world, deployment, box),
  }),
  discard: kind({
    weight: 1,
    fields: {},
    run: (_, world, deployment) => discard(world, deployment, () => false),
  }),
};

/** A step as a history stores it. Its other fields are those of its kind. */
export interface Step {
  readonly step: keyof typeof STEPS;
  /** The time since the step before it. */
  readonly afterMs: number;
}

function anyOf(kinds: readonly Step['step'][], maxLength = 16): fc.Arbitrary<Step[]> {
  const afterMs = oneOf(0, 0, 30, 300, 1_500, 8_000, 70_000);
  const steps = kinds.map((name) => ({
    weight: STEPS[name].weight,
    arbitrary: fc.record({ step: fc.constant(name), afterMs, ...STEPS[name].fields }),
  }));
  return fc.array(fc.oneof(...steps), { minLength: 1, maxLength, size: 'max' });
}

const KINDS = Object.keys(STEPS) as Step['step'][];

/** Moves all steps to one destination and one type, where they meet. */
function inOneLane([steps, to, type]: [Step[], string, string]): Step[] {
  return steps.map((step) => ({ ...step, ...('to' in step && { to }), ...('type' in step && { type }) }));
}

/** A fault excuses minutes of waiting, which would hide a missing wake. So a third of these have only traffic. */
export const anySteps = fc.oneof(
  { weight: 2, arbitrary: anyOf(KINDS) },
  { weight: 1, arbitrary: anyOf(KINDS.filter((name) => name.startsWith('send'))) },
);

/** Plain traffic ends an outage's probes, and its wakes replace a lost timer. So these are few, and none is plain. */
export const fewSteps = fc
  .tuple(
    anyOf(
      KINDS.filter((name) => /poison|trouble|cancel|kill|delay|poll/.test(name)),
      2,
    ),
    to,
    inboxType,
  )
  .map(inOneLane);
