/**
 * Neon refuses a hashed or weak password just before the commit (its pgxn/neon/neon_ddl_handler.c, and its guide to
 * roles). A deferred trigger does the same here. The error's text is as Neon's users report it.
 */
import { inspect } from 'node:util';
import pg from 'pg';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { literal, postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { createLogin } from '../../../../../shared/engines/postgres/schema/grants.ts';
import { asAdmin, urlAs } from '../../../../support/database.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const db = await createMigratedDatabase();
const user = `neon_${process.pid}`;
const NEON =
  'Received HTTP code 400 from control plane: {"error":"Neon only supports being given plaintext passwords"}';

await db.pool.query(`
CREATE TABLE control_plane (refusal text);
CREATE TABLE deltas (n int);
CREATE FUNCTION note_delta() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.deltas VALUES (1); END $$;
CREATE FUNCTION send_delta() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE sent text := concat(current_query(), current_setting('relaybox.script', true));
BEGIN
  IF sent LIKE '%SCRAM-SHA-256$%' THEN RAISE USING MESSAGE = (SELECT refusal FROM public.control_plane), ERRCODE = 'XX000'; END IF;
  IF sent LIKE '%hunter2%' THEN RAISE 'Received HTTP code 400 from control plane: weak: %', sent USING ERRCODE = 'XX000', DETAIL = sent; END IF;
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER send AFTER INSERT ON deltas INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION send_delta();
CREATE EVENT TRIGGER note ON ddl_command_end WHEN TAG IN ('GRANT') EXECUTE FUNCTION note_delta()`);

afterAll(async () => {
  await db.pool.query(`DROP EVENT TRIGGER note; DROP OWNED BY ${user}; DROP ROLE ${user}`);
  await db.drop();
});

async function create(password: string, { refusal = NEON, url = db.url } = {}): Promise<unknown> {
  await db.pool.query(`DELETE FROM control_plane; INSERT INTO control_plane VALUES (${literal(refusal)})`);
  const database = connect({ url });
  onTestFinished(() => database.end());
  return await createLogin(database, postgresNames(), { user, password, for: ['relay'] });
}

test.each([
  ['creates', ''],
  ['changes, through a pooler,', '?pgbouncer=true'],
])('it %s a login with the plain password, which is in no statement text', async (way, parameters) => {
  using query = vi.spyOn(pg.Client.prototype, 'query');
  const password = `s3cret it's \\ $$ "ä" ${way}`;
  await create(password, { url: db.url + parameters });
  expect(query.mock.calls.map(([sent]) => Object(sent).text ?? sent).join()).not.toContain('s3cret');
  await asAdmin(urlAs(db.url, user, password), (relay) => relay.query('SELECT FROM outbox_messages'));
  await expect(asAdmin(urlAs(db.url, user, 'another'), async () => undefined)).rejects.toThrow(/password/);
});

test('the plain password is sent again if another session changed the same rights meanwhile', async () => {
  // A sequence is not rolled back, so only the first script with the plain password fails.
  await db.pool.query(`CREATE SEQUENCE tries;
    CREATE FUNCTION collide() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      IF coalesce(current_setting('relaybox.script', true), '') = '' THEN RETURN; END IF;
      IF nextval('public.tries') = 1 THEN
        RAISE 'tuple concurrently updated' USING ERRCODE = 'XX000';
      END IF;
    END $$;
    CREATE EVENT TRIGGER collide ON ddl_command_end WHEN TAG IN ('GRANT') EXECUTE FUNCTION collide()`);
  await create('after a race');
  await asAdmin(urlAs(db.url, user, 'after a race'), (relay) => relay.query('SELECT FROM outbox_messages'));
});

test('a refusal of the plain password does not quote it', async () => {
  const error = await create('hunter2').catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ message: expect.stringMatching(/XX000, HTTP code 400.*weak password/) });
  expect(inspect(error, { depth: null, showHidden: true })).not.toContain('hunter2');
});

test('after any other error, the plain password is not sent', async () => {
  const refusal = 'Received HTTP code 500 from control plane';
  await expect(create('a long and random one', { refusal })).rejects.toThrow(refusal);
});
