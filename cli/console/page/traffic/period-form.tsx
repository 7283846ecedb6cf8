import { useLayoutEffect, useState } from 'preact/hooks';
import { Field } from '../field.tsx';
import { fromLocal, toLocal } from '../local-time.ts';
import { submitted } from '../parts.tsx';
import { href, type Params } from '../route.ts';
import type { Scope } from './history.ts';

const MINUTE_MS = 60_000;
/** Maintain keeps its history for this long. */
const HISTORY_MS = 35 * 86_400_000;

/** From and To. Their limits keep out an empty period, because a function counts a refused request as an error. */
export function PeriodForm({ scope, params }: { scope: Scope; params: Params }) {
  const [open, setOpen] = useState(false);
  const [from, setFrom] = useState('');
  useLayoutEffect(() => setFrom(toLocal(params.since)), [params.since]);
  const apply = (event: Event): void => {
    const { since, until } = submitted(event);
    const period = { since: fromLocal(since, params.since), until: fromLocal(until, params.until) };
    location.assign(href('traffic', { ...scope, ...period }));
  };
  return (
    <form class="card filters" aria-label="Another period" onSubmit={apply}>
      <button type="button" class="toggle" aria-expanded={open} onClick={() => setOpen(!open)}>
        Another period
      </button>
      <Field
        label="From"
        name="since"
        type="datetime-local"
        required
        min={toLocal(Date.now() - HISTORY_MS)}
        max={toLocal(Date.now())}
        value={toLocal(params.since)}
        onInput={({ currentTarget }) => setFrom(currentTarget.value)}
      />
      <Field
        label="To"
        name="until"
        type="datetime-local"
        min={toLocal(Date.parse(from) + MINUTE_MS)}
        value={toLocal(params.until)}
      />
      <div class="actions">
        <button type="submit">Apply</button>
      </div>
    </form>
  );
}
