import { replacing } from '../../../local/demo/functions/replace.ts';
import type { Engine } from '../../../shared/lambda/runtime/engine.ts';
import type { TransactionScope } from '../../../shared/transaction/scope.ts';
import { withCommit } from '../../support/engine/handling.ts';
import type { TestTx } from '../../support/engine/test-engine.ts';
import { engine } from './engine.ts';
import { type Fate, isFirst, meet } from './points.ts';

/** Maps a handler's `tx` to the transaction behind it. */
const behind = new WeakMap<TestTx, TransactionScope<TestTx>>();
const fates = new WeakMap<TestTx, Fate>();

/** An engine whose commits can be sabotaged. */
export const fatefulEngine: Engine<TestTx> = {
  ...engine,
  connect(settings, pool) {
    const connections = engine.connect(settings, pool);
    const { inbox } = connections;
    const begin: typeof inbox.begin = async (limits) => {
      const transaction = await inbox.begin(limits);
      return withCommit(transaction, async () => {
        const fate = fates.get(transaction.tx) ?? { n: -1 };
        if (happens('uncommitted', fate)) await transaction.destroy();
        await transaction.commit();
        meet('committed', fate);
        if (!happens('unanswered', fate)) return;
        await transaction.destroy();
        throw Object.assign(new Error('the connection to the database broke'), { code: 'ECONNRESET' });
      });
    };
    return replacing(connections, { inbox: replacing(inbox, { begin }) });
  },
  lazy(source) {
    const lent = engine.lazy(source);
    behind.set(lent.tx, source);
    return lent;
  },
};

/**
 * Sabotages the commit as the message asks: kills the process after it (`committed`), or drops the connection before
 * it (`uncommitted`) or before its reply (`unanswered`).
 */
export async function commitAsTold(tx: TestTx, fate: Fate): Promise<void> {
  const client = await behind.get(tx)?.use((transaction) => transaction.tx);
  if (client === undefined) throw new Error('that is no transaction of a handler of this engine');
  fates.set(client, fate);
}

function happens(place: 'uncommitted' | 'unanswered', { n, at }: Fate): boolean {
  return at === place && isFirst(`${place}-${n}`);
}
