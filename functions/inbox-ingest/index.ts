import { engine } from '#engine';
import { ingestFor } from '../../shared/lambda/functions/ingest.ts';

/** Stores what arrives on the inbox's queue, once. Its settings come from the environment; see `shared/lambda/settings/environment.ts`. */
export const handler = ingestFor(engine)();
