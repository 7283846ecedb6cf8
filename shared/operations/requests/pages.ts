/** It runs in the browser too: import nothing from Node. */

/** Asks for one page after another, until a page has no `next`. Leave the loop to stop early. */
export async function* pagesOf<Page extends { readonly next: string | null }>(
  ask: (after: string | undefined) => Promise<Page>,
): AsyncGenerator<Page> {
  let after: string | undefined;
  do {
    const page = await ask(after);
    yield page;
    after = page.next ?? undefined;
  } while (after !== undefined);
}
