/** What a migration file's name says. A name is a path within the folder, with forward slashes. */
const { compare } = new Intl.Collator('en', { numeric: true });

export function isSql(name: string): boolean {
  return /\.sql$/i.test(name);
}

/** Flyway runs its repeatable migrations after all others, and again when they change. */
export function isRepeatable(name: string): boolean {
  return /(?:^|\/)R__[^/]*$/.test(name);
}

/** Sorts `2_x.sql` before `10_x.sql`. */
export function inOrder(a: string, b: string): number {
  return Number(isRepeatable(a)) - Number(isRepeatable(b)) || compare(sortable(a), sortable(b));
}

/** To Flyway, `V1_2` and `V1.2` are one version. */
function sortable(name: string): string {
  return name.replace(/(?<=^|\/)V\d+(?:[._]\d+)*(?=__)/, (version) => version.replaceAll('_', '.'));
}
