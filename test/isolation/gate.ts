import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** The first bytes of a login or a goodbye: PostgreSQL's startup, password and terminate, and SQL Server's two logins. */
const LOGIN_BYTES = [0x00, 0x70, 0x58, 0x12, 0x10];
const POOL_QUERIES = [
  // The question and the settings for a new connection.
  /pg_backend_pid\(\) AS pid,/,
  /^Q.{4}SET (?!LOCAL|SESSION)/s,
  // The ping of a connection that was idle for long.
  /^.{0,70}SELECT 1\0/s,
  // The check of the inbox's unique index, whose answer is kept.
  /SELECT i\.indexrelid::regclass::text AS name FROM pg_index/,
];

interface Link {
  readonly client: Socket;
  readonly server: Socket;
  /** The client's current request: waiting at the gate, or with the server. */
  state: 'idle' | 'held' | 'sent';
  request: Buffer[];
}

/**
 * A proxy between one process and the database. While it is closed, each request waits until `pass` lets it through.
 * A request is all that a client sends before it gets an answer, so the gate needs to know no SQL.
 */
export class Gate {
  /** The database's URL, through the gate. */
  url = '';
  /** Called when a request arrives or is answered. */
  onChange = (): void => undefined;
  readonly #links = new Set<Link>();
  readonly #listener = createServer({ noDelay: true });
  #held: Link[] = [];
  #closed = false;
  #refusals = 0;
  #deaf = false;

  static async before(databaseUrl: string): Promise<Gate> {
    const gate = new Gate();
    const target = new URL(databaseUrl);
    gate.#listener.on('connection', (client) => gate.#accept(client, target)).listen(0, '127.0.0.1');
    await once(gate.#listener, 'listening');
    const { port } = gate.#listener.address() as AddressInfo;
    gate.url = Object.assign(new URL(target), { hostname: '127.0.0.1', port }).href;
    return gate;
  }

  /** The bytes of the oldest request that waits at the gate, as text. */
  get next(): string | undefined {
    return this.#held[0] && Buffer.concat(this.#held[0].request).toString('latin1');
  }

  /** The requests that the server has not answered yet. */
  get unanswered(): number {
    return [...this.#links].filter(({ state }) => state === 'sent').length;
  }

  close(): void {
    this.#closed = true;
    this.#refusals = 0;
  }

  open(): void {
    this.#closed = false;
    while (this.#held.length > 0) this.pass();
  }

  /** Lets the oldest request through. */
  pass(): void {
    const link = this.#held.shift();
    if (!link) throw new Error('No request waits at the gate');
    link.state = 'sent';
    link.server.write(Buffer.concat(link.request.splice(0)));
  }

  /** Drops the server's answers until `cut`. */
  deafen(): void {
    this.#deaf = true;
  }

  /** Ends every connection, and refuses this many new ones. */
  cut(refusals = 0): void {
    this.#refusals = refusals;
    this.#deaf = false;
    for (const link of this.#links) this.#drop(link);
  }

  async end(): Promise<void> {
    this.cut();
    await once(this.#listener.close(), 'close');
  }

  #accept(client: Socket, { hostname, port }: URL): void {
    if (this.#refusals-- > 0) return void client.destroy();
    const server = connect({ host: hostname, port: Number(port), noDelay: true });
    const link: Link = { client, server, state: 'idle', request: [] };
    this.#links.add(link);
    client.on('data', (data: Buffer) => this.#fromClient(link, data));
    server.on('data', (data: Buffer) => this.#fromServer(link, data));
    for (const socket of [client, server])
      socket.on('error', () => undefined).on('close', () => this.#drop(link));
  }

  #fromClient(link: Link, data: Buffer): void {
    if (link.state === 'idle' && this.#closed && isStatement(data)) {
      link.state = 'held';
      this.#held.push(link);
      this.onChange();
    }
    if (link.state === 'held') link.request.push(data);
    else link.server.write(data);
  }

  #fromServer(link: Link, data: Buffer): void {
    if (!this.#deaf) link.client.write(data);
    if (link.state === 'sent') link.state = 'idle';
    this.onChange();
  }

  #drop(link: Link): void {
    link.client.destroy();
    link.server.destroy();
    this.#links.delete(link);
    this.#held = this.#held.filter((other) => other !== link);
    this.onChange();
  }
}

/** Logins and pings depend on the pool's past. If they counted, a stop's number would not always mean the same place. */
function isStatement(request: Buffer): boolean {
  const text = request.toString('latin1');
  return !LOGIN_BYTES.includes(request.readUInt8(0)) && !POOL_QUERIES.some((query) => query.test(text));
}
