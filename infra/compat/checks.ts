import type { AcceptedFinding } from '../checks/index.ts';
import { CustomDestination, Destination, type Destinations } from '../constructs/destination.ts';
import type { RelayboxProps } from '../constructs/relaybox-props.ts';

/** The props as the checks need them, also if they were written for 0.1.0. */
export function checkedProps(props: RelayboxProps): RelayboxProps {
  return {
    ...props,
    destinations: withResources(props.destinations ?? {}),
    acceptedFindings: (props.acceptedFindings ?? []).map(reworded),
  };
}

/** A subclass from 0.1.0 names its resource in `queue` or `eventBus`. With neither, there is nothing to check. */
function withResources(destinations: Destinations): Destinations {
  const known = Object.entries(destinations).flatMap(([name, each]) => {
    if (each.resource || each instanceof CustomDestination) return [[name, each]];
    if (each.queue) return [[name, Destination.queue(each.queue, each.options)]];
    return each.eventBus ? [[name, Destination.eventBus(each.eventBus, each.options)]] : [];
  });
  return Object.fromEntries(known);
}

/** Both sides are construct paths, which tells this subject from a message type. */
function reworded(accepted: AcceptedFinding): AcceptedFinding {
  const { check, subject } = accepted;
  if (check !== 'handlers' || subject === undefined) return accepted;
  return { ...accepted, subject: subject.replace(/^(.*\/.*) before (.*\/.*)$/, '$2, triggered by $1') };
}
