import { PrismaPg } from '@prisma/adapter-pg';
import { onPrisma, ownPool } from '../../support/orms.ts';
import type { Library } from '../library.ts';
import { NEW_THING } from '../things.ts';

/** Prisma has no type for an interval or a range. */
export const PRISMA_MODELS = `
enum mood {
  glad
  sad
}
model things {
  id      String     @id
  day     DateTime   @db.Date
  local   DateTime   @db.Timestamp(3)
  instant DateTime   @db.Timestamptz(3)
  clock   DateTime   @db.Time
  amount  Decimal    @db.Decimal(30, 10)
  big     BigInt
  ratio   Float
  flag    Boolean
  key     String     @db.Uuid
  doc     Json
  bytes   Bytes
  mood    mood
  moods   mood[]
  tags    String[]
  numbers Int[]
  days    DateTime[] @db.Date
}`;

/** @param folder where `generatePrisma` put the client */
export async function prismaLibrary(folder: string): Promise<Library> {
  const client = `${folder}/generated/client.ts`;
  const { PrismaClient } = await import(client);
  return {
    name: 'Prisma 7',
    recipe: {
      file: 'with-prisma.ts',
      write: /prisma\.orders\.create\(.*\)/,
      db: 'prisma',
      edit: (code) => code.replace("'./generated/client'", JSON.stringify(client)),
    },
    open: ownPool((pool) => new PrismaClient({ adapter: new PrismaPg(pool) })),
    session: onPrisma,
    async useThings(prisma) {
      const { span, seats, stay, instant, ...others } = NEW_THING;
      const dates = { instant, day: instant, clock: instant, days: [instant] };
      await prisma.things.create({ data: { ...others, ...dates, big: BigInt(others.big) } });
      await prisma.$executeRaw`UPDATE things SET span = ${span}::interval, seats = ${seats}::int4range,
        stay = ${stay}::tstzrange WHERE id = 'new'`;
      const old = await prisma.things.findUnique({ where: { id: 'old' } });
      await prisma.things.create({ data: { ...old, id: 'copy' } });
      return [
        await prisma.things.findMany({ orderBy: { id: 'asc' } }),
        await prisma.$queryRaw`SELECT day, local, instant, amount, big, doc, bytes, tags, days FROM things ORDER BY id`,
      ];
    },
  };
}
