import type { TypeSurvey } from '../store/store.ts';
import type { InvocationOptions, TypeOptions } from './options.ts';

/** Returns a query for the types that have work, if the store supports it. */
export function surveyQuery(
  {
    store,
    ownStore,
    consumer = '',
    owner,
    onOwners,
  }: Pick<InvocationOptions<unknown>, 'store' | 'ownStore' | 'consumer' | 'owner' | 'onOwners'>,
  types: readonly Pick<TypeOptions<unknown, unknown>, 'messageType' | 'onFailedKey' | 'rate'>[],
): (() => Promise<readonly TypeSurvey[]>) | undefined {
  // A wrapper around a built-in store may have kept a survey that knows nothing of its own `claim`.
  if (ownStore && types.length < 2) return undefined;
  const surveyed = types.map(({ messageType, onFailedKey = 'block', rate }) => ({
    messageType,
    onFailedKey,
    rate,
    owner,
  }));
  return store.surveyTypes?.bind(store, consumer, surveyed, onOwners);
}
