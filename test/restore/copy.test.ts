import { expect, it, onTestFinished, vi } from 'vitest';
import { Cleanup } from '../../local/cleanup.ts';
import { installFromConda } from '../support/conda.ts';
import { copySteps } from './guide.ts';
import { fillEveryStage } from './incident.ts';
import { deployLogins } from './migrate-function.ts';
import { Server } from './server.ts';
import { addMaster, createTemplate, Shop } from './shop.ts';
import { tally } from './tally.ts';
import { openTerminal } from './terminal.ts';

/** The embedded server comes without pg_dump, and an older one refuses it. */
const programs = `${installFromConda('postgresql', '18.6')}/bin`;

const ERROR = /ERROR(?!: +role \S+ already exists)/;
const NONE = { lost: 0, doubled: 0, reordered: 0, staleKeys: 0 };
const OPEN_ROUTINES =
  "SELECT proname FROM pg_proc WHERE prosecdef AND has_function_privilege('public', oid, 'EXECUTE')";

it.each(['master', 'migrator'] as const)(
  'the steps for a copy move a service with logins whose tables %s owns, and lose, double and reorder nothing',
  async (owner) => {
    const cleanup = new Cleanup();
    onTestFinished(() => cleanup.run());
    const shop = await new Shop({ receiver: 'inboxHandler' }).start(cleanup, await createTemplate(cleanup));
    const copy = await Server.create(cleanup);
    await addMaster(copy);
    const { original } = shop.billing;
    // On RDS, the provider's superuser owns an extension.
    await original.query("CREATE EXTENSION citext; COMMENT ON TABLE effects IS 'kept'");
    if (owner !== 'master') {
      await original.addLogin(owner, 'CREATEROLE ADMIN master');
      await original.query(`REASSIGN OWNED BY master TO ${owner}; ALTER DATABASE postgres OWNER TO master;
      GRANT CREATE ON DATABASE postgres TO ${owner}; GRANT ${owner} TO master WITH INHERIT FALSE`);
    }
    const variables = {
      ...(await deployLogins(cleanup, shop.billing, owner)),
      OLD_URL: original.urlOf('master'),
      RESTORED_URL: copy.urlOf(owner),
      SCHEMA: 'relaybox',
    };
    vi.stubEnv('PATH', `${programs}:${process.env['PATH']}`);
    const terminal = await openTerminal(cleanup);
    await shop.place(12);
    await shop.settled();

    const psql = (URL: string, SQL: string) => terminal.run('echo "$SQL" | psql "$URL"', { URL, SQL });
    const at = (url: string, pathname: string) => Object.assign(new URL(url), { pathname }).href;
    await psql(copy.urlOf('master'), 'CREATE DATABASE rehearsal');
    for (const name of ['postgres', 'rehearsal']) {
      await psql(at(copy.url, name), 'CREATE EXTENSION citext');
      const sql = `CREATE ROLE migrator LOGIN CREATEROLE PASSWORD '${new URL(copy.url).password}';
        GRANT CREATE ON DATABASE ${name} TO migrator; GRANT CREATE ON SCHEMA public TO migrator;`;
      if (owner !== 'master') await psql(at(copy.urlOf('master'), name), sql);
    }
    const rehearsal = [1, 3, 4].map((number) => copySteps[number - 1].commands).join('');
    const rehearse = () =>
      terminal.run(rehearsal, { ...variables, RESTORED_URL: at(variables.RESTORED_URL, 'rehearsal') });
    if (owner !== 'master') {
      await expect(rehearse()).rejects.toThrow('permission denied');
      await psql(variables.OLD_URL, `GRANT ${owner} TO master`);
    }
    expect(await rehearse()).not.toMatch(ERROR);
    expect(await psql(copy.urlOf('master'), 'DROP DATABASE rehearsal')).not.toMatch(ERROR);
    await fillEveryStage(shop);

    for (const { text, commands } of copySteps) {
      if (text.includes('Connect the functions')) {
        shop.billing.current = copy;
        expect(await shop.billing.hasFinished('inbox')).toBe(false);
        expect(await shop.billing.hasFinished('outbox')).toBe(false);
        await expect(copy.connect('app')).rejects.toMatchObject({ code: '28P01' });
      }
      if (text.includes('operations.md#after-the-downtime')) {
        await copy.connect('app');
        shop.enableAll();
        await shop.settled();
      }
      expect(await terminal.run(commands, variables)).not.toMatch(ERROR);
      // The relay and the handler were off only so that messages would wait for them.
      if (text.includes('Stop writes')) shop.enableAll('billing queue');
      await shop.place(4);
    }
    await shop.settled();

    expect(shop.billing.current).toBe(copy);
    expect(await tally(shop)).toEqual({
      orders: 24 + 4 * copySteps.length,
      undone: [],
      billing: NONE,
      mail: NONE,
    });
    expect(
      await copy.query(
        "SELECT relowner::regrole AS owner, obj_description(oid) AS comment FROM pg_class WHERE relname = 'effects'",
      ),
    ).toEqual([{ owner, comment: 'kept' }]);
    expect(await copy.query(OPEN_ROUTINES)).toEqual([]);
  },
);
