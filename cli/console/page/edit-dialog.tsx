import type { ShownMessage } from '../../../shared/operations/responses/index.ts';
import { oneLine } from '../../../shared/operations/wording/format.ts';
import type { Request } from '../../target.ts';
import { ask, useApp, useAsk } from './api.ts';
import { useConsents } from './consents.tsx';
import { Dialog, type DialogProps, Reason } from './dialogs.tsx';
import { withLayoutOf } from './edit.ts';
import { summary } from './outcome.ts';
import { Alert } from './parts.tsx';
import { formatted } from './payload-text.ts';

/** Requeues one message with an edited payload. A refusal leaves the dialog open, and so keeps the operator's text. */
export function EditDialog({ message: { id, box, messageType } }: { message: ShownMessage }) {
  const { about } = useApp();
  const request: Request<'requeue'> = { command: 'requeue', ids: [id], box };
  const dry = useAsk({ ...request, dryRun: true });
  const shown = useAsk({ command: 'show', id, payload: true });
  const original = shown.data?.messages.find((message) => message.box === box)?.payload;
  const foreseen = dry.data?.refused[0]?.reason;
  const { ticked, isOffered, boxes, offer } = useConsents(foreseen);
  const isReady = dry.data !== undefined && original !== undefined && (!foreseen || isOffered);

  const run: DialogProps['run'] = async (fields) => {
    const payload = withLayoutOf(original ?? '', fields['payload'] ?? '');
    const replaces = await digestOf(original ?? '');
    const { changed, refused } = await ask({ ...request, ...fields, ...ticked, payload, replaces });
    if (changed.length === 0) offer(new Error(refused[0]?.reason));
    return summary('requeue', { changed, refused, remaining: 0 }, about);
  };

  return (
    <Dialog title="Edit and requeue" run={run} confirm={isReady ? 'Requeue 1 message' : undefined}>
      <p class="subject">
        {oneLine(messageType)} · {id}
      </p>
      <p class="muted">
        The original message is kept. If you edit an outbox message, it is sent with a new id.
      </p>
      {original !== undefined && (
        <label>
          Payload
          <textarea name="payload" required rows={12} spellcheck={false} defaultValue={formatted(original)} />
        </label>
      )}
      <Reason required />
      {!dry.data && !dry.error && <p class="muted">Checking the message…</p>}
      <Alert text={dry.error ?? shown.error ?? foreseen} />
      {boxes}
    </Dialog>
  );
}

async function digestOf(text: string): Promise<string> {
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text));
  return [...new Uint8Array(digest)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}
