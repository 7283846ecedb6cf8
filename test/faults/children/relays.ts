/** The relay function with short waits. An event can kill its process at any statement. */
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import { engine } from './engine.ts';
import { dieAsTold } from './statements.ts';

const relay = relayFor(engine)({
  relay: {
    batchSize: 10,
    retry: { firstSeconds: 0.2, factor: 1, maxSeconds: 0.2 },
    breaker: { firstSeconds: 0.1, factor: 1, maxSeconds: 0.1 },
  },
});

export const handler: typeof relay = async (event, context) => {
  dieAsTold(event);
  // The relay would refuse the test's instructions as an unknown event.
  return await relay('Records' in Object(event) ? event : {}, context);
};
