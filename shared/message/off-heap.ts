/** From this many characters on, a copy that may have to wait for its turn is kept off the heap. */
export const LONG_TEXT = 4_096;

/**
 * Keeps JSON as UTF-8, and returns a function that reads it. On the heap, one wide character doubles a text's size, so a
 * long list or many parallel calls would exhaust it.
 */
export function offHeap(json: string): () => string {
  const bytes = Buffer.from(json);
  return () => bytes.toString();
}
