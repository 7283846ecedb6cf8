/** A table with PostgreSQL's everyday types, and values for it. */
export const TABLES = `
  CREATE TABLE orders (id text PRIMARY KEY);
  CREATE TYPE mood AS ENUM ('glad', 'sad');
  CREATE TABLE things (
    id text PRIMARY KEY, day date, local timestamp(3), instant timestamptz(3), clock time, span interval,
    amount numeric(30, 10), big bigint, ratio float8, flag boolean, key uuid, doc jsonb, bytes bytea, mood mood,
    moods mood[], tags text[], numbers integer[], days date[], seats int4range, stay tstzrange)`;

/** Its times are near midnight, and near a change of daylight saving time. */
export const OLD_THING = `INSERT INTO things VALUES (
  'old', '2026-03-01', '2026-03-08 23:30:00.123', '2026-04-04 23:45:00.456Z', '23:59:58', '1 mon 30 days 04:05:06',
  12345678901234567890.0123456789, 9007199254740993, 0.1, true, '0198c0de-0000-7000-8000-000000000001',
  '{"a": [1, null], "at": "2026-03-01"}', '\\x00ff5c27', 'sad', '{glad,sad}', '{"a,b","it''s","\\\\ ’"}', '{1,2}',
  '{2026-03-01,2026-12-31}', '[1,5)', '[2026-03-01 23:00Z,2026-03-05 01:00Z)')`;

class Money {
  readonly #cents = 1250;
  toJSON() {
    return { cents: this.#cents };
  }
}

const instant = new Date('2026-10-25T00:30:00.789Z');

/** In the forms that `pg` takes. An ORM replaces those that it wants otherwise. */
export const NEW_THING = {
  id: 'new',
  day: '2026-12-31',
  local: instant,
  instant,
  clock: '00:00:01',
  span: '30 days',
  amount: '0.1234567891',
  big: '-9007199254740993',
  ratio: 1e-7,
  flag: false,
  key: '0198c0de-0000-7000-8000-000000000002',
  doc: { total: new Money(), link: new URL('https://example.com/a'), at: instant, text: "it's $1 ?" },
  bytes: Buffer.from([0, 255, 92, 39]),
  mood: 'glad',
  moods: ['sad'],
  tags: ['', 'NULL', '{"}'],
  numbers: [3, 4],
  days: ['2026-01-01'],
  seats: '[2,9)',
  stay: '[2026-10-24 23:30Z,2026-10-25 01:30Z)',
};

export const ALL_THINGS = 'SELECT * FROM things ORDER BY id';
