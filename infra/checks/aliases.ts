import type { DeploymentFacts, FunctionFacts, QualifierFacts } from './facts.ts';
import { pass, type Result, warning } from './finding.ts';

/** Relaybox's queues and sweeps name the function itself, so they pass by its aliases and versions. */
export function checkAliases({ functions, eventSources, owner }: DeploymentFacts): Result[] {
  // An app can point an event source at an alias by an override. That source is then not among these.
  const triggered = functions.filter(
    ({ id, role }) =>
      role === 'maintain' || (role !== 'producer' && eventSources.some((source) => source.function === id)),
  );
  const found = triggered.flatMap((fn) => (fn.qualifiers ?? []).map((each) => unused(fn, each)));
  return found.length > 0 ? found : [pass(owner.id, 'No trigger passes by an alias or a version')];
}

function unused(fn: FunctionFacts, { id, kind, provisioned }: QualifierFacts): Result {
  const effect = provisioned
    ? 'You pay for its provisioned concurrency, and the function still has cold starts'
    : 'New code takes all messages at once, whichever version the alias points to';
  return warning(
    id,
    `Relaybox's triggers call $LATEST of ${fn.id}, and never this ${kind}. ${effect}`,
    `remove the ${kind}, or accept this finding if something else calls it`,
  );
}
