/** An ingest function that dies where a message asks: before storing it, or between storing and responding. */
import { ingestFor } from '../../../shared/lambda/functions/ingest.ts';
import { engine } from './engine.ts';
import { fatesOf, meet } from './points.ts';

const ingest = ingestFor(engine)();

export const handler: typeof ingest = async (event, context) => {
  const fates = fatesOf(event);
  for (const fate of fates) meet('entry', fate);
  const answer = await ingest(event, context);
  for (const fate of fates) meet('stored', fate);
  return answer;
};
