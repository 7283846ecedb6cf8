import { wakeMs } from '../bounds.ts';
import type { World } from '../world.ts';

/**
 * Every commit that adds messages has a wake that arrives after it, and soon. An earlier wake does not count, because its
 * run may have looked before the commit. Only a fault that can lose the wake excuses it.
 */
export function wakes(world: World): void {
  const { clock, settings } = world;
  if (settings.platform === 'hosts') return;
  const arrivedAt = new Map<string, number>();
  world.on('wake arrived', (role) => arrivedAt.set(role, clock.now));
  world.on('added', (role, { name }) => {
    const committedAt = clock.now;
    clock.outside(wakeMs(settings), () => {
      // A process can die while its commit is on the way.
      const excused = world.lostWakesEnd >= committedAt - settings.databaseMs;
      if (!excused && (arrivedAt.get(role) ?? -Infinity) < committedAt)
        world.violate(
          'wakes',
          `No wake reached ${role} within ${wakeMs(settings)} ms after the commit of ${name}`,
        );
    });
  });
}
