import type { FindResponse } from '../../../../shared/operations/responses/index.ts';
import { amount, oneLine, plural } from '../../../../shared/operations/wording/format.ts';
import { Filters } from '../filters.tsx';
import { Alert, Card, Heading, Time } from '../parts.tsx';
import { href, laneIn, type Params } from '../route.ts';
import { MixedRows } from './rows.tsx';
import { type SearchState, useSearch } from './use-search.ts';

const DAY_MS = 86_400_000;

/** Searches for a text within the lane and the period of the address. */
export function useSearchFor(text: string, params: Params): SearchState {
  const { search, since, until } = params;
  return useSearch({ command: 'find', containing: text, ...laneIn(params), since, until }, search);
}

export function Search({ text, params }: { text: string; params: Params }) {
  const search = useSearchFor(text, params);
  // A trace knows only whole ids. Each match has its own link to its trace.
  const mayBeId =
    search.messages.length === 0 ||
    search.messages.some(({ id, correlationId, externalMessageId }) =>
      [id, correlationId, externalMessageId].includes(text),
    );
  return (
    <>
      <Heading
        title={`Messages that contain “${oneLine(text, 80)}”`}
        note="In payloads, headers, errors, keys and ids. The search is logged, but its text is not."
      >
        <a class="button" href={href('messages')}>
          End the search
        </a>
      </Heading>
      <Filters view="messages" params={params} offer="period" />
      <Matches search={search} text={text} noun="message" view="messages" params={params} />
      {mayBeId && (
        <div class="heading">
          <p class="muted">
            Is it a message id or a correlation id? A trace sends the text to the database, which may log it.
          </p>
          <a class="button" href={href('trace', { search: params.search })}>
            Trace this text
          </a>
        </div>
      )}
    </>
  );
}

interface Place {
  /** The view that shows the search. */
  readonly view: 'messages' | 'trace';
  readonly params: Params;
}

export function Matches({
  search,
  text,
  noun,
  ...place
}: Place & { search: SearchState; text: string; noun: string }) {
  const { messages, page, running, error, stop, goOn } = search;
  const complete = page?.next === null;
  const found =
    messages.length > 0 || complete
      ? plural({ count: messages.length, more: !complete }, noun)
      : `No ${noun} so far`;
  const title = running ? `Searching… ${amount(messages.length)} so far` : found;
  const toggle = (
    <button type="button" onClick={running ? stop : goOn}>
      {running ? 'Stop' : 'Search further'}
    </button>
  );
  return (
    <>
      <Alert text={error} />
      {page?.warnings?.map((warning) => (
        <p class="muted">{warning}</p>
      ))}
      {(page || !error) && (
        <Card title={title} actions={complete ? <LongerPeriod {...page} {...place} /> : toggle}>
          <Reach page={page} running={running} />
          {messages.length > 0 && <MixedRows messages={messages} search={place.params.search} />}
          {messages.length === 0 && complete && (
            <p class="empty">
              No {noun} of this period contains “{oneLine(text, 80)}”.
            </p>
          )}
        </Card>
      )}
    </>
  );
}

function Reach({ page, running }: { page: FindResponse | undefined; running: boolean }) {
  return (
    <p class={running ? 'note loading' : 'note'} aria-live="polite">
      {page?.searchedTo ? (
        <>
          Searched the unfinished and Failed messages, and the finished ones back to{' '}
          <Time at={page.searchedTo} />.
        </>
      ) : (
        'The search covers all unfinished and Failed messages, and goes back in time among the finished ones.'
      )}{' '}
      {running ? 'A lane or a shorter period makes it quicker.' : 'The archive is not searched.'}
    </p>
  );
}

function LongerPeriod({ searchedTo, view, params }: FindResponse & Place) {
  const sinceMs = (days: number): number => Date.now() - days * DAY_MS;
  const days = [7, 30].find((each) => sinceMs(each - 1) < Date.parse(searchedTo ?? ''));
  if (days === undefined) return null;
  const since = new Date(sinceMs(days)).toISOString();
  return (
    <a class="button" href={href(view, { ...params, since, until: '' })}>
      Search the last {days} days
    </a>
  );
}
