import type { LaneState } from '../port/figures.ts';
import type { Deployment } from '../port/port.ts';

/**
 * True if this deployment's functions served the lane last, and every worker has stopped. For a type that the
 * deployment does not have, that means it was removed.
 */
export function wasLeftBy({ handlersService }: Deployment, { owners, nowMs }: LaneState): boolean {
  const [last] = owners.toSorted((a, b) => b.seen - a.seen);
  // A host is deployed apart from the functions, so maintain cannot tell whether it still has the type.
  if (last === undefined || last.deployment.host) return false;
  // The source is not compared, because the same deployment may have renamed it.
  if (last.deployment.serviceName !== handlersService) return false;
  // Until then, the type may be moving to another stack, or may have a handler that maintain was not told of.
  return owners.every(({ until }) => until < nowMs);
}
