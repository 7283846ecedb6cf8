import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { PostgresTx } from '../../shared/lambda/postgres/index.ts';
import { withExtensions, withSources } from '../support/guides.ts';
import type { Session } from '../support/orms.ts';

/** An ORM, with the service code that runs both on its own pool and on its recipe. */
export interface Library<Db = unknown> {
  readonly name: string;
  readonly recipe: {
    /** The name of its code block. */
    readonly file: string;
    /** The block's own write. The service code takes its place. */
    readonly write: RegExp;
    /** The expression that the service code gets as `db`. */
    readonly db: string;
    /** Gives the block our models. */
    edit?(code: string): string;
    prepare?(exported: object): void;
  };
  /** Opens the ORM on its own pool. */
  open(url: string): Promise<readonly [newDb: () => Db, close: () => Promise<unknown>]>;
  session(db: Db): Session;
  /** Stores the thing "new", copies the thing "old" through the model, and returns all that it has read. */
  useThings(db: Db): Promise<unknown>;
}

/** Runs `work` where the recipe has its write. */
export type OnTx<Db = unknown> = <T>(tx: PostgresTx, work: (db: Db) => Promise<T>) => Promise<T>;

export const PAGE = 'docs/guides/use-an-orm.md';

/** The block's handler becomes a plain function, which gets the service code as its message's `id`. */
function asFunction(code: string, { write, db, edit = String }: Library['recipe']): string {
  if (!write.test(code)) throw new Error(`The recipe no longer has ${write}`);
  return edit(code)
    .replace(write, `id(${db})`)
    .replace('inboxHandler(', '((_, body) => body)(')
    .replace('withTransaction(', '((body, { context }) => body(context))(');
}

export async function recipeOf<Db>({ recipe }: Library<Db>, page = PAGE): Promise<OnTx<Db>> {
  mkdirSync('.local', { recursive: true });
  const folder = mkdtempSync(resolve('.local/recipe-'));
  const blocks = readFileSync(page, 'utf8').matchAll(/^```(?:ts|typescript)\r?\n\/\/ (\S+)\r?\n(.*?)^```/gms);
  for (const [, file, code] of blocks) {
    const edited = file === recipe.file ? asFunction(code, recipe) : code;
    writeFileSync(`${folder}/${file}`, withSources(withExtensions(edited)));
  }
  const exported = await import(`${folder}/${recipe.file}`).finally(() =>
    rmSync(folder, { recursive: true }),
  );
  recipe.prepare?.(exported);
  return async (tx, work) => {
    let result: never;
    const id = async (db) => {
      result = await work(db);
    };
    await exported.handler({ id }, { tx, outbox: { add() {} } });
    return result;
  };
}

/** Makes a block take its entities from a module of ours. */
export const withEntitiesOf = (module: string) => (code: string) =>
  `import { entities } from ${JSON.stringify(module)};\n${code.replace('entities: [Order]', 'entities')}`;
