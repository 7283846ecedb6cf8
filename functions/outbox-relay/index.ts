import { relayEngine } from '#engine';
import { relayFor } from '../../shared/lambda/functions/relay.ts';
import { prepare } from '../../shared/lambda/runtime/prepare.ts';

// This bundle is split into files, and Lambda's init phase would end before they are read.
// Every deployed relay sends wakes.
await Promise.all([import('../../shared/publish/sqs.ts'), prepare(relayEngine)]);

/** The outbox relay: started by wakes and by sweeps. */
export const handler = relayFor(relayEngine)();
