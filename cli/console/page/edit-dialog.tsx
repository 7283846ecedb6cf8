import { useState } from 'preact/hooks';
import { sightingsOf } from '../../../shared/operations/requests/selection.ts';
import type { ShownMessage } from '../../../shared/operations/responses/index.ts';
import { oneLine } from '../../../shared/operations/wording/format.ts';
import { repairedIn } from '../../../shared/operations/wording/replaced.ts';
import type { Request } from '../../target.ts';
import { ask, Refusal, useApp, useAsk } from './api.ts';
import { useConsents } from './consents.tsx';
import { Dialog, type DialogProps, Reason } from './dialogs.tsx';
import { withLayoutOf } from './edit.ts';
import { summary } from './outcome.ts';
import { Alert } from './parts.tsx';
import { formatted } from './payload-text.ts';
import { withoutFlag } from './refusal.ts';

const UNSURE = 'Your edit may have been made all the same. Confirm again to check that.';
const FAILED_AGAIN =
  'The message has failed again since you saw it. If your edit still fits, confirm again to send it.';
const EARLIER_EDIT =
  'Your earlier text was requeued, although its answer was lost. What you have changed since was not sent.';

/** Requeues one message with an edited payload. A refusal leaves the dialog open, and so keeps the operator's text. */
export function EditDialog({ message }: { message: ShownMessage }) {
  const { id, box, messageType } = message;
  const { about } = useApp();
  const [seen, setSeen] = useState(message);
  const request: Request<'requeue'> = { command: 'requeue', ids: [id], box, asSeen: sightingsOf([seen]) };
  const dry = useAsk({ ...request, dryRun: true });
  const shown = useAsk({ command: 'show', id, payload: true });
  const original = shown.data?.messages.find((each) => each.box === box)?.payload;
  const foreseen = dry.data?.refused[0]?.reason;
  const { ticked, isOffered, warning, boxes, offer } = useConsents(foreseen);
  const isReady = dry.data !== undefined && original !== undefined && (!foreseen || isOffered);
  const [isEdited, setEdited] = useState(false);
  /** The payloads of the requests that got no answer, and may have been applied all the same. */
  const [unanswered] = useState(new Set<string>());

  const run: DialogProps['run'] = async (fields) => {
    const payload = withLayoutOf(original ?? '', fields['payload'] ?? '');
    const replaces = await digestOf(original ?? '');
    const { changed, refused } = await ask({ ...request, ...fields, ...ticked, payload, replaces }).catch(
      (error: Error) => {
        if (error instanceof Refusal) throw error;
        unanswered.add(payload);
        throw new Error(`${withoutFlag(error.message)} ${UNSURE}`);
      },
    );
    if (changed.length > 0)
      return summary(
        'requeue',
        { changed, refused, remaining: 0, stoppages: dry.data?.stoppages ?? [] },
        about,
      );
    const repaired = unanswered.size > 0 ? await repairOf(message) : undefined;
    if (repaired?.payload === undefined || !unanswered.has(repaired.payload)) {
      const again = await laterFailureOf(seen);
      if (!again) return offer(new Error(refused[0]?.reason));
      setSeen(again);
      throw new Error(`${FAILED_AGAIN} Its error is now: ${oneLine(again.lastError, 500)}`);
    }
    if (repaired.payload !== payload) throw new Error(EARLIER_EDIT);
    const newId = repaired.id === id ? '' : ` Its new id is ${repaired.id}.`;
    return `Requeued 1 message.${newId} An answer was lost, and a later check found your edit made.`;
  };

  return (
    <Dialog
      title="Edit and requeue"
      run={run}
      isEdited={isEdited}
      confirm={isReady ? 'Requeue 1 message' : undefined}
    >
      <p class="subject">
        {oneLine(messageType)} · {id}
      </p>
      <p class="muted">
        The original message is kept. If you edit an outbox message, it is sent with a new id.
      </p>
      {original !== undefined && (
        <label>
          Payload
          <textarea
            name="payload"
            required
            rows={12}
            spellcheck={false}
            defaultValue={formatted(original)}
            onInput={({ currentTarget }) => setEdited(currentTarget.value !== currentTarget.defaultValue)}
          />
        </label>
      )}
      <Reason required />
      {!dry.data && !dry.error && <p class="muted">Checking the message…</p>}
      <Alert text={dry.error ?? shown.error ?? warning} />
      {boxes}
    </Dialog>
  );
}

/** The message as an edit has left it since the page showed it, if there was one. In the outbox, it has a new id. */
async function repairOf({ id, box, original }: ShownMessage): Promise<ShownMessage | undefined> {
  async function look(wanted: string): Promise<ShownMessage | undefined> {
    const { messages } = await ask({ command: 'show', id: wanted, payload: true });
    return messages.find((message) => message.box === box);
  }
  const now = await look(id);
  if (box === 'inbox') return now?.original?.id === original?.id ? undefined : now;
  const newId = repairedIn(now?.lastError ?? null);
  return newId === undefined ? undefined : await look(newId);
}

/** The message as it is now, if it has failed again with the same payload. */
async function laterFailureOf({
  id,
  box,
  revision,
  original,
}: ShownMessage): Promise<ShownMessage | undefined> {
  const { messages } = await ask({ command: 'show', id });
  const now = messages.find((message) => message.box === box);
  const hasFailedAgain = now?.place === 'failed' && now.revision !== revision;
  return hasFailedAgain && now.original?.id === original?.id ? now : undefined;
}

async function digestOf(text: string): Promise<string> {
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text));
  return [...new Uint8Array(digest)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}
