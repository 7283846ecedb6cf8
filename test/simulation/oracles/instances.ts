import type { Process } from '../clock.ts';
import { capOf, HANDLERS } from '../settings.ts';
import type { HandlerRun, World } from '../world.ts';

/** How the handler functions scaled. */
export interface Scaling {
  /** The most invocations of one function at once. */
  instances: number;
  /** Wakes that a function sent to itself while it had a handler running. */
  extraWakes: number;
}

/** A handler function never runs more instances than its cap and the sweep, which is what the connection budget counts. */
export function instances(world: World): Scaling {
  const scaling = { instances: 0, extraWakes: 0 };
  const allowed = capOf(world.settings) + 1;
  world.on('invoked', (role, running) => {
    if (!(role in HANDLERS)) return;
    scaling.instances = Math.max(scaling.instances, running);
    if (running > allowed) world.violate('instances', `${role} runs ${running} instances, not ${allowed}`);
  });

  const runs = new Set<HandlerRun>();
  const isHandling = (process: Process) => [...runs].some((run) => run.process === process);
  world.on('started', (run) => runs.add(run));
  world.on('stopped', (run) => runs.delete(run));
  world.on('woke', (role, sender) => {
    if (sender.name.startsWith(role) && isHandling(sender)) scaling.extraWakes++;
  });
  return scaling;
}
