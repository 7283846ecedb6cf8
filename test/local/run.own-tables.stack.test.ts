import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { App, AssetStaging, aws_lambda as lambda } from 'aws-cdk-lib';
import { Trigger } from 'aws-cdk-lib/triggers';
import { expect, test } from 'vitest';
import { handlerCode, type Relaybox } from '../../infra/index.ts';
import { query } from '../../local/database/database.ts';
import { startProject, withSources } from '../support/guides.ts';
import { local } from '../support/local.ts';
import { PASTED } from '../support/pasted-migration.ts';

/** Synthesises the start guide's stack in its own folder, as the CDK's command line does. */
async function synth(
  folder: string,
  extend: (relaybox: Relaybox) => void = () => {},
  file = 'shop-stack',
): Promise<void> {
  const { ShopStack } = await import(/* @vite-ignore */ `${folder}/lib/${file}.ts`);
  const home = process.cwd();
  process.chdir(folder);
  try {
    AssetStaging.clearAssetHashCache();
    const app = new App({ outdir: `${folder}/cdk.out` });
    extend(new ShopStack(app, 'Shop').node.findChild('Relaybox'));
    app.synth();
  } finally {
    process.chdir(home);
  }
}

async function start(folder: string, ...args: string[]) {
  const running = local(['--app', 'cdk.out', '--port', '0', ...args], folder);
  const [, http] = await running.says(/curl -s (\S+)\/invoke/);
  const [url = ''] = await running.says(/postgres:\/\/[^\s']+/);
  const order = (orderId: string) =>
    fetch(`${http}/invoke/PlaceOrder`, { method: 'POST', body: JSON.stringify({ orderId }) });
  const stop = async () => {
    running.child.kill('SIGINT');
    await running.ended;
  };
  return { ...running, order, stop, rows: (sql: string) => query('postgres', url, sql) };
}

test("the start guide's app gets its tables with no flag, survives a bad file, and gets the repaired file at a reload", async () => {
  const folder = startProject();
  await synth(folder);
  const { order, rows, says, output, stop } = await start(folder);
  await order('123');
  await expect.poll(() => rows('SELECT order_id FROM invoices')).toEqual([{ order_id: '123' }]);

  writeFileSync(`${folder}/migrations/002_number.sql`, 'ALTER TABLE invoices ADD number no_such_type');
  await says(/002_number.sql changed. To apply/);
  await synth(folder);
  await says(/002_number.sql failed at line 1.*The reload failed, so the previous version runs/s);
  await order('124');
  await expect.poll(() => rows('TABLE invoices')).toHaveLength(2);

  writeFileSync(`${folder}/migrations/002_number.sql`, 'ALTER TABLE invoices ADD number serial');
  await synth(folder);
  await says(/Reloaded/);
  expect(await rows('SELECT number FROM invoices')).toEqual([{ number: 1 }, { number: 2 }]);
  expect(output.text.match(/migrated Relaybox's tables/g)).toHaveLength(1);

  appendFileSync(`${folder}/migrations/001_tables.sql`, '\n-- A comment is no change.');
  await says(/001_tables.sql changed. To apply/);
  appendFileSync(`${folder}/migrations/001_tables.sql`, '\nCREATE TABLE late ();');
  await says(/001_tables.sql changed. It has run already/);
  await stop();
});

test('a reload warns of the messages that a changed schema leaves behind, and only then', async () => {
  const folder = startProject();
  const stack = readFileSync(`${folder}/lib/shop-stack.ts`, 'utf8');
  const moved = stack.replace('logins: true,', "logins: true, tables: { schema: 'moved' },");
  writeFileSync(`${folder}/lib/moved-stack.ts`, moved);
  await synth(folder);
  const { says, output, stop } = await start(folder);

  await synth(folder, undefined, 'moved-stack');
  await says(/WARN shop has left the schema relaybox, .*move-a-service.*Reloaded/s);
  await synth(folder, undefined, 'moved-stack');
  await expect.poll(() => output.text.match(/Reloaded/g)?.length).toBeGreaterThan(1);
  expect(output.text.match(/has left the schema/g)).toHaveLength(1);
  await stop();
});

test("the migrations follow Relaybox's in order, then come seeds and triggers, and a folder in --migrations runs once", async () => {
  const folder = startProject();
  const log = (step: string) => `INSERT INTO steps (step) VALUES ('${step}')`;
  const writeFunction = (name: string): string => {
    const code = `import { withTransaction } from 'relaybox/postgres/lambda';
      export const handler = () => withTransaction(async ({ tx }) => void (await tx.query("${log(name)}")));`;
    writeFileSync(`${folder}/functions/${name}.ts`, withSources(code));
    return `functions/${name}.ts`;
  };
  writeFileSync(
    `${folder}/migrations/002_steps.sql`,
    `CREATE TABLE steps (id serial, step text); ${log('tables')}; GRANT EXECUTE ON FUNCTION relaybox.relaybox_add TO PUBLIC`,
  );
  writeFileSync(`${folder}/seeds.sql`, log('seeds'));
  const [trigger, second] = [writeFunction('trigger'), writeFunction('second')];
  await synth(folder, (relaybox) => {
    const [code, runtime] = [handlerCode(trigger), lambda.Runtime.NODEJS_24_X];
    const handler = new lambda.Function(relaybox, 'Early', {
      code,
      runtime,
      handler: 'index.handler',
      timeout: relaybox.migration.timeout,
    });
    new Trigger(relaybox, 'EarlyTrigger', { handler, executeAfter: [relaybox.migration] });
    // Its function has a name like that of Relaybox's own.
    relaybox.addMigration('DataMigration', { entry: second });
  });
  const { rows, stop } = await start(folder, '--no-watch', '--migrations', './migrations/', 'seeds.sql');
  const steps = await rows('SELECT step FROM steps ORDER BY id');
  expect(steps.map(({ step }) => step)).toEqual(['tables', 'second', 'seeds', 'trigger']);
  await stop();
});

test("a bad file ends the start with the database's error", async () => {
  const folder = startProject();
  writeFileSync(`${folder}/migrations/002_bad.sql`, 'ALTER TABLE invoices ADD paid no_such_type');
  await synth(folder);
  const { ended, output } = local(['--app', 'cdk.out', '--port', '0'], folder);
  expect(await ended).not.toBe(0);
  expect(output.text).toContain('type "no_such_type" does not exist');
});

test('a stack with the pasted function moves to the folder by the recipe, and keeps its rows', async () => {
  const folder = startProject();
  const synthWith = (file: string, call: string) => {
    const stack = readFileSync(`${folder}/lib/shop-stack.ts`, 'utf8');
    writeFileSync(`${folder}/lib/${file}.ts`, stack.replace(/relaybox\.addMigration.*/, call));
    return synth(folder, undefined, file);
  };
  writeFileSync(`${folder}/functions/migrate.ts`, withSources(PASTED));
  await synthWith(
    'old',
    "relaybox.addMigration('Tables', { entry: 'functions/migrate.ts', folder: 'migrations' })",
  );
  const { order, rows, says, stop } = await start(folder);
  await order('123');

  await synthWith(
    'moved',
    String(/relaybox\.addMigration\([^`]*baseline[^`]*/.exec(readFileSync('docs/migrations.md', 'utf8'))),
  );
  await says(/Reloaded/);
  expect(await rows('SELECT o.id, m.name FROM orders AS o, relaybox_migrations AS m')).toEqual([
    { id: '123', name: '001_tables.sql' },
  ]);
  await stop();
});
