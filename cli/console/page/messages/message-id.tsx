import type { ListedMessage } from '../../../../shared/operations/responses/index.ts';
import { escaped, shortId } from '../../../../shared/operations/wording/format.ts';

/** A UUID, or the digest that stands for a CloudEvent's id. Neither tells a reader more than the row's id does. */
const OPAQUE = /^(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{64})$/i;
const MAX_LENGTH = 64;
const KEPT_AT_EACH_END = 22;

/** The id that a job or a sender gave the message, such as `charge/5`. */
export function MessageId({ message, fallback }: { message: ListedMessage; fallback?: string }) {
  const own = escaped(message.externalMessageId ?? '');
  if (own.trim() === '' || OPAQUE.test(own)) return fallback ? <code class="muted">{fallback}</code> : null;
  if (own.length <= MAX_LENGTH) return <code class="muted">{own}</code>;
  const ends = `${own.slice(0, KEPT_AT_EACH_END)}…${own.slice(-KEPT_AT_EACH_END)}`.toWellFormed();
  // Two ids may differ only in the part that is left out.
  return (
    <code class="muted" title={own}>
      {ends} ({shortId(message.id)})
    </code>
  );
}
