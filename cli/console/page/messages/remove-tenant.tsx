import { ANY_STATE } from '../../../../shared/operations/responses/index.ts';
import { oneLine } from '../../../../shared/operations/wording/format.ts';
import { tenantName } from '../../../../shared/operations/wording/tenants.ts';
import { DecideDialog } from '../decide.tsx';
import { Act } from '../parts.tsx';

/** Does what `discard --all --tenant … --state any` does. */
export function RemoveTenant({ tenant }: { tenant: string }) {
  const dialog = (
    <DecideDialog
      command="discard"
      title="Remove tenant"
      recount={{ filter: { tenant }, boxes: ['inbox', 'outbox'], state: ANY_STATE }}
    >
      <span class="strong">{oneLine(tenant)}</span>
      <br />
      This discards all its pending and Failed messages, in the inbox and the outbox, and ends its schedules.
      The list's other filters do not apply. First stop adding its messages.
    </DecideDialog>
  );
  return (
    <Act kind="danger" dialog={dialog}>
      Remove tenant {tenantName(tenant)}
    </Act>
  );
}
