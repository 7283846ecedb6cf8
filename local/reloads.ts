/** Connects the files on the disk to the app that runs. */
import type { Synth } from './assembly/synth.ts';
import { AppWatcher } from './assembly/watch.ts';
import type { Cleanup } from './cleanup.ts';
import { locateFolders, readMigrationPaths } from './database/migration-paths.ts';
import type { LocalOptions } from './options.ts';
import { type consolesOf, labelled } from './running/consoles.ts';
import type { LiveApp } from './running/live-app.ts';
import { schemaChanges } from './terminal/schema-changes.ts';
import { announceSqlChanges } from './terminal/sql-changes.ts';

interface Reloading {
  readonly options: LocalOptions;
  readonly synth: Synth;
  /** It has been loaded. */
  readonly live: LiveApp;
  readonly serveConsoles: ReturnType<typeof consolesOf>;
  readonly say: (line: string) => void;
}

export async function reloadOnChanges(
  cleanup: Cleanup,
  { options, synth, live, serveConsoles, say }: Reloading,
): Promise<void> {
  async function reload(afterSave: boolean): Promise<void> {
    const before = live.system?.databases ?? [];
    const { databases = [] } = await live.load({ ifChanged: afterSave });
    for (const warning of schemaChanges(before, databases)) say(warning);
    for (const link of await serveConsoles(databases)) say(`A new console is at ${labelled(link)}`);
    say('Reloaded. The contents of the database and the queues were preserved.');
  }
  const watcher = new AppWatcher(cleanup, synth, {
    reload,
    save: (file) => live.save(file),
    sources: () => live.sources,
    bundles: () => live.system?.app.functions.map(({ entry }) => entry) ?? [],
    say,
  });
  await watcher.start();

  const atStart = readMigrationPaths(options.migrations ?? [], live.system?.app.databases ?? []);
  await announceSqlChanges(cleanup, {
    assembly: synth.app,
    folders: () => locateFolders(live.system?.app.migratedFolders, synth.app),
    databases: () => live.system?.databases ?? [],
    atStart: atStart.map(({ path }) => path),
    isBundled: (file) => live.sources.includes(file),
    since: synth.beganAt,
    say,
  });
}
