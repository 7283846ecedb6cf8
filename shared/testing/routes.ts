/** Which of a test's functions get a message. */

import { ConfigurationError } from '../core/errors.ts';
import { refuseUnknownOptions } from '../core/input.ts';
import type { Message } from '../message/message.ts';
import type { LambdaFunction, Route, Target } from './functions.ts';

/** Reads an option of `runUntilIdle`. `startHandlers` takes an object, so people pass one here too. */
export function toRoutes(option: string, given: Iterable<LambdaFunction | Route>): Route[] {
  if (Symbol.iterator in Object(given)) return [...given].map(toRoute);
  throw new ConfigurationError(
    `runUntilIdle expects \`${option}\` to be an array, as in { ${option}: [handler] }. For an object of functions, pass Object.values(${option})`,
  );
}

export function toRoute(given: LambdaFunction | Route): Route {
  if (typeof given === 'function') return { handler: given };
  refuseUnknownOptions('a route', given, ['handler', 'destinations', 'messageTypes', 'consumer']);
  return given;
}

export function allows(names: readonly string[] | undefined, name: string): boolean {
  return names?.includes(name) ?? true;
}

/** Only one of the functions would run, and the other would see a duplicate. */
export function refuseSharedName(targets: readonly Target[], { messageType }: Message): void {
  if (new Set(targets.map(({ kind, consumer }) => `${kind} ${consumer}`)).size === new Set(targets).size)
    return;
  throw new ConfigurationError(
    `Two functions receive ${messageType} under the same consumer name. For two reactions to one event, give each handler a type of its own, and add one job for each with inbox.add. If your stack gives each function its own consumer and its own queue, pass that name, as in { handler, consumer: 'email' }`,
  );
}
