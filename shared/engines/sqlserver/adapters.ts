import type { SqlExecutor } from '../../core/executor.ts';
import * as orm from '../common/adapters.ts';

export type {
  KnexTransaction,
  KyselyTransaction,
  PrismaTransaction,
  TypeOrmTransaction,
} from '../common/adapters.ts';

/** Quoted text, comments, placeholders and question marks. */
const tokens = /\[(?:[^\]]|\]\])*\]|N?'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|@p(\d+)\b|\?/g;

/** Renames `@p1`, `@p2`, … outside quoted text. Each ORM names and numbers its parameters differently. */
function renaming(prefix: string, first: number): (text: string) => string {
  return (text) =>
    text.replace(tokens, (token, number?: string) =>
      number ? `${prefix}${Number(number) - 1 + first}` : token,
    );
}

/**
 * Adapts a Knex transaction for `outbox.add`.
 * @example await knex.transaction((trx) => outbox.add(fromKnex(trx), message));
 */
export function fromKnex(trx: orm.KnexTransaction): SqlExecutor {
  return orm.knexExecutor(trx, tokens);
}

/**
 * Adapts a Kysely transaction for `outbox.add`.
 * @example await db.transaction().execute((trx) => outbox.add(fromKysely(trx), message));
 */
export function fromKysely(trx: orm.KyselyTransaction): SqlExecutor {
  return orm.kyselyExecutor(trx, renaming('@', 1));
}

/**
 * Adapts a transaction of Prisma 7 for `outbox.add`.
 * @example await prisma.$transaction((tx) => outbox.add(fromPrisma(tx), message));
 */
export function fromPrisma(tx: orm.PrismaTransaction): SqlExecutor {
  return orm.prismaExecutor(tx, renaming('@P', 1));
}

/**
 * Adapts a TypeORM transaction for `outbox.add`.
 * @example await dataSource.transaction((manager) => outbox.add(fromTypeOrm(manager), message));
 */
export function fromTypeOrm(manager: orm.TypeOrmTransaction): SqlExecutor {
  return orm.typeOrmExecutor(manager, renaming('@', 0));
}
