/** Calls `use` after many microtasks and before any timer, as an ORM does in a function that is not awaited. */
export async function justAfter<Result>(use: () => Result): Promise<Awaited<Result>> {
  for (let step = 0; step < 200; step++) await undefined;
  return await use();
}
