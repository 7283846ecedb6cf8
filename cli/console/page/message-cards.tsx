/** The cards that the page of a message shares with that of a schedule. */
import { useState } from 'preact/hooks';
import { isNotYet } from '../../../shared/core/not-yet.ts';
import type { ShownMessage } from '../../../shared/operations/responses/index.ts';
import { escaped, oneLine, plural } from '../../../shared/operations/wording/format.ts';
import { noteAndError } from '../../../shared/operations/wording/replaced.ts';
import { givenHeaders } from '../../../shared/operations/wording/schedules.ts';
import { briefStacks } from '../../../shared/operations/wording/stacks.ts';
import { useAsk } from './api.ts';
import { Card, Copy, Facts, Loaded, Time } from './parts.tsx';
import { Payload } from './payload.tsx';

/** An operator's note, the errors and the payload. */
export function Contents(message: ShownMessage) {
  const { place, lastError, erasedAt } = message;
  const { note, error } = place === 'discarded' ? noteAndError(lastError) : { note: '', error: lastError };
  return (
    <>
      {note && !erasedAt && (
        <Card title="Why it was discarded">
          <pre>{escaped(note, '\n\t')}</pre>
        </Card>
      )}
      <Attempts {...message} lastError={error} />
      {erasedAt ? <Erased at={erasedAt} /> : <PayloadCard {...message} />}
    </>
  );
}

export function HeadersCard(message: ShownMessage) {
  const texts = headerTexts(message);
  if (Object.keys(texts).length === 0) return null;
  return (
    <Card title="Headers">
      <Facts values={texts} />
    </Card>
  );
}

/** Another program's headers may be no object, or hold other values than texts. */
export function headerTexts(message: ShownMessage): Record<string, string> {
  const given = givenHeaders(message);
  const headers = Object.entries(typeof given === 'object' ? (given ?? {}) : { raw: given });
  return Object.fromEntries(
    headers
      .slice(0, 100)
      .map(([name, value]) => [name, typeof value === 'string' ? value : JSON.stringify(value)]),
  );
}

function Attempts(message: ShownMessage) {
  const attempts = message.attempts.filter(({ reason }) => !isNotYet(reason));
  const lastError = isNotYet(message.lastError) ? null : message.lastError;
  const [whole, showWhole] = useState(false);
  if (message.erasedAt || (attempts.length === 0 && lastError === null)) return null;
  const brief = briefStacks(attempts);
  const toggle = attempts.some(({ stack }, index) => stack && stack !== brief[index]) && (
    <button type="button" onClick={() => showWhole(!whole)}>
      {whole ? 'Fold stacks' : 'Show whole stacks'}
    </button>
  );
  return (
    <Card title="What went wrong" actions={toggle}>
      {lastError && lastError !== attempts[0]?.reason && <pre>{escaped(lastError, '\n\t')}</pre>}
      {attempts.map(({ attempt, at, reason, stack }, index) => (
        <details class="attempt" open={index === 0}>
          <summary>
            <span class="strong">Attempt {attempt}</span>{' '}
            <span class="muted">
              <Time at={at} />
            </span>
            <span class="reason">{oneLine(reason)}</span>
          </summary>
          <pre>{escaped((whole ? stack : brief[index]) ?? 'No stack trace was recorded.', '\n\t')}</pre>
        </details>
      ))}
    </Card>
  );
}

function PayloadCard({ id, payloadBytes }: ShownMessage) {
  const [shown, show] = useState(false);
  const answer = useAsk(shown ? { command: 'show', id, payload: true } : null);
  const payload = answer.data?.messages[0]?.payload;
  const actions = (
    <>
      {payload !== undefined && <Copy text={payload} what="payload" />}
      <button type="button" onClick={() => show(!shown)}>
        {shown ? 'Hide payload' : 'Show payload'}
      </button>
    </>
  );
  return (
    <Card title="Payload" actions={actions}>
      {shown ? (
        <Loaded answer={answer}>{() => <Payload text={payload ?? ''} />}</Loaded>
      ) : (
        <p class="empty">
          {plural(payloadBytes, 'byte')}. Payloads may contain personal data, so each view is logged.
        </p>
      )}
    </Card>
  );
}

function Erased({ at }: { at: string }) {
  return (
    <Card title="Payload">
      <p class="empty">
        An operator erased the payload, the headers and the error texts on <Time at={at} />.
      </p>
    </Card>
  );
}
