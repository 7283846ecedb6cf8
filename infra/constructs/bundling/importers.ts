/** Finds the files of a bundle that import a package because they use it. */

/** The imports of each file in a bundle, as esbuild lists them. The path of an external import is its specifier. */
export type EsbuildInputs = Readonly<
  Record<string, { readonly imports: readonly { readonly path: string; readonly external?: boolean }[] }>
>;

/**
 * These import the driver of every database. Under pnpm, they can resolve each one that any package of the workspace
 * installs. A zip file of Yarn's Plug'n'Play has a `node_modules` inside, so its paths match too.
 */
const IMPORTS_EVERY_DRIVER = /(^|[\\/])node_modules[\\/](knex|typeorm|@mikro-orm[\\/]knex)[\\/]/;

/** The files that import an external package. It skips those packages, and the files that only they lead to. */
export function importersOf(name: string, entryPoint: string, inputs: EsbuildInputs): string[] {
  const importers = new Set<string>();
  // The loop also visits the files that it adds.
  const reached = new Set([entryPoint]);
  for (const file of reached) {
    for (const { path, external } of inputs[file]?.imports ?? []) {
      if (external && packageOf(path) === name) importers.add(file);
      if (!external && !IMPORTS_EVERY_DRIVER.test(path)) reached.add(path);
    }
  }
  return [...importers];
}

/** `mysql2` for `mysql2/promise`. No driver has a scope. */
export function packageOf(specifier: string): string | undefined {
  return specifier.split('/')[0];
}
