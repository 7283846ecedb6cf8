import pg from 'pg';
import { vi } from 'vitest';

/** Runs a call, and files the statements that it is the first to send under a title. */
export type Note = (title: string, call: () => Promise<unknown>) => Promise<void>;

/** Returns what the calls send to the server, as a file of SQL. It listens below the driver, so it also sees what is sent along. */
export async function record(calls: (note: Note) => Promise<void>): Promise<string> {
  const sections = new Map<string, string>();
  const parsed = new Map<string, string>();
  let title: string | undefined;

  function add(text: string, traits: readonly (string | false)[]): void {
    if (title === undefined || sections.has(text)) return;
    const heading = [title, ...traits.filter(Boolean)].join(' | ');
    sections.set(text, `-- ${heading}\n${text.trim().replace(/ +$/gm, '')};\n`);
  }

  using _query = listen('query', (text: string) => add(text, []));
  using _parse = listen('parse', ({ name, text }: pg.QueryParse) => parsed.set(name ?? '', text));
  using _bind = listen('bind', ({ statement, portal }: pg.BindConfig) =>
    add(parsed.get(statement ?? '') ?? '', [
      !!statement && 'prepared',
      !!portal && 'settings restored before it runs',
    ]),
  );
  await calls(async (name, call) => {
    title = name;
    await call();
    title = undefined;
  });
  return [...sections.values()].join('\n');
}

function listen<Message>(method: 'query' | 'parse' | 'bind', hear: (message: Message) => void): Disposable {
  const original = pg.Connection.prototype[method];
  return vi.spyOn(pg.Connection.prototype, method).mockImplementation(function (
    this: unknown,
    message: unknown,
  ) {
    hear(message as Message);
    Reflect.apply(original, this, [message]);
  });
}
