import { names } from '../../../shared/message/envelope/names.ts';
import { fifoGroupOf, type SqsRecord } from '../../../shared/message/envelope/record.ts';
import { CONSUMED } from '../settings.ts';
import type { Message, World } from '../world.ts';

/** What can use up an invocation's time, or stop all its records. */
const STOPS_ALL: readonly Message['inHandler'][] = ['slow', 'stalls', 'hangs', 'always throttled'];

/** Promises 4, 6 and 7 for `sqsConsumer`. `conservation` checks that no message takes effect twice. */
export function consumer(world: World): void {
  const messageOf = (record: SqsRecord) =>
    world.message(record.messageAttributes?.[names.id]?.stringValue ?? '');
  const [handled, givenUp] = [new Set<Message>(), new Set<Message>()];
  const ordered = new Set<Message>();

  world.on('accepted', (message) => {
    if (message.type === CONSUMED && message.key && message.destination.endsWith('.fifo'))
      ordered.add(message);
  });
  world.on('committed', (message) => {
    handled.add(message);
    if (!ordered.has(message) || givenUp.has(message)) return;
    const first = [...ordered].find(
      (other) =>
        other.key === message.key && (other === message || !(handled.has(other) || givenUp.has(other))),
    );
    if (first !== message)
      world.violate('consumer order', `${message.name} was consumed before ${first?.name}`);
  });

  world.on('consumed', ({ records, left, dead, began }) => {
    const calm =
      world.faultsEnd < began && !records.some((record) => STOPS_ALL.includes(messageOf(record).inHandler));
    const stoppedGroups = new Set<unknown>();
    for (const record of records) {
      const [message, group] = [messageOf(record), fifoGroupOf(record) ?? record];
      if (dead.includes(record)) givenUp.add(message);
      if (dead.includes(record) || !left.includes(record)) message.copiesQueued -= 1;
      if (!left.includes(record)) {
        if (!handled.has(message))
          world.violate('conservation', `${message.name} was acknowledged, but has no effect`);
        continue;
      }
      if (calm && message.inHandler === 'passes' && !stoppedGroups.has(group))
        world.violate('consumer attempts', `${message.name} was left on its queue for no fault of its own`);
      stoppedGroups.add(group);
    }
  });
}
