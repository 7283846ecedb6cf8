import { relayEngine } from '#engine';
import { relayFor } from '../../shared/lambda/functions/relay.ts';

// Every deployed relay sends wakes. Loading the SDK during Lambda's init phase keeps it out of the first invocation.
await import('../../shared/publish/sqs.ts');

/** The outbox relay: started by wakes and by a schedule. */
export const handler = relayFor(relayEngine)();
