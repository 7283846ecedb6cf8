import { RelayboxError } from '../core/errors.ts';
import { keepName } from '../core/keep-name.ts';

/** @deprecated Nothing throws it. A lost lease shows in the metric `LostLeases`. */
export class LeaseLost extends RelayboxError {
  readonly code = 'RELAYBOX_LEASE_LOST';
}
keepName(LeaseLost, 'LeaseLost');
