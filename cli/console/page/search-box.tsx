import { Alert, submitted } from './parts.tsx';
import { href, type Params } from './route.ts';

const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;

/** A text may name a person. So it stays in this tab's memory, and the address holds only a random key for it. */
const texts = new Map<string, string>();

/** The text that the address stands for. A reload forgets it. */
export function searchedText({ search = '' }: Params): string | undefined {
  return texts.get(search);
}

/** Tells of a search whose text is gone. */
export function EndedSearch({ params }: { params: Params }) {
  if (params.search === undefined || searchedText(params) !== undefined) return null;
  return (
    <Alert text="Your search has ended. Its text may name a person, so it is not kept through a reload, or for another tab. Enter it again in the search box." />
  );
}

/** Traces only a UUID, because a traced text reaches the database. */
function lookUp(event: Event): void {
  const text = submitted(event)['text']?.trim();
  if (!text) return;
  const search = crypto.randomUUID().slice(0, 8);
  texts.set(search, text);
  const id = text.toLowerCase();
  location.assign(UUID.test(id) ? href('trace', { id, search }) : href('messages', { search }));
}

export function SearchBox() {
  return (
    <form onSubmit={lookUp}>
      <input
        name="text"
        type="search"
        required
        maxLength={300}
        autocomplete="off"
        spellcheck={false}
        placeholder="Find an order, address or id"
        aria-label="Find a message by id or by any text"
      />
    </form>
  );
}
