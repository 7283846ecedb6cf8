import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { freePort } from '../../shared/testing/postgres.ts';
import { installFromConda } from '../support/conda.ts';
import { until } from '../support/until.ts';
import { type Program, startProgram } from './program.ts';

export type Broker = Awaited<ReturnType<typeof createBroker>>;

/** One scheduler that sleeps when it is idle. By default, Erlang spins on every core. */
const NO_BUSY_WAITING = '+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none';
const ON_LOOPBACK = '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}';

/** A RabbitMQ with these virtual hosts. It, its port mapper and its distribution port take free ports on loopback. */
export async function createBroker(vhosts: readonly string[]) {
  const prefix = installFromConda('rabbitmq-server', '4.2.5');
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-rabbitmq-'));
  const [port, mapperPort, distributionPort] = await Promise.all([freePort(), freePort(), freePort()]);
  const password = randomUUID();
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const definitions = {
    users: [{ name: 'test', password, tags: [] }],
    vhosts: vhosts.map((name) => ({ name })),
    permissions: vhosts.map((vhost) => ({ user: 'test', vhost, configure: '.*', read: '.*', write: '.*' })),
  };
  const settings = [
    `listeners.tcp.1 = 127.0.0.1:${port}`,
    `load_definitions = ${write('definitions.json', JSON.stringify(definitions))}`,
  ];
  const env = {
    PATH: [join(prefix, 'bin'), process.env['PATH']].join(delimiter),
    HOME: folder,
    LANG: 'C.UTF-8',
    ERL_CRASH_DUMP_SECONDS: '0',
    ERL_EPMD_ADDRESS: '127.0.0.1',
    ERL_EPMD_PORT: String(mapperPort),
    // These also reach the short-lived node that RabbitMQ starts to look for the port mapper.
    ERL_FLAGS: `${NO_BUSY_WAITING} ${ON_LOOPBACK}`,
    RABBITMQ_NODENAME: 'relaybox@localhost',
    RABBITMQ_DIST_PORT: String(distributionPort),
    RABBITMQ_CONFIG_FILE: write('rabbitmq.conf', `${settings.join('\n')}\n`),
    RABBITMQ_ENABLED_PLUGINS_FILE: write('plugins', '[].'),
    RABBITMQ_MNESIA_BASE: join(folder, 'data'),
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_LOGS: '-',
    // With this, the start script replaces itself with the broker, so that our signals reach it.
    RUNNING_UNDER_SYSTEMD: 'true',
  };
  const mapper = startProgram(join(prefix, 'bin/epmd'), [], env);
  let server: Program | undefined;
  return {
    url: (vhost: string) => `amqp://test:${password}@127.0.0.1:${port}/${vhost}`,
    async start() {
      server = startProgram(join(prefix, 'lib/rabbitmq/sbin/rabbitmq-server'), [], env);
      const { child, output } = server;
      await until(
        output,
        (text) => text.includes('Server startup complete') || child.exitCode !== null,
        300_000,
      );
      if (child.exitCode !== null) throw new Error(`RabbitMQ did not start:\n${output()}`);
    },
    stop: () => server?.end('SIGTERM'),
    kill: () => server?.end('SIGKILL'),
    /** Its sockets stay open, and it reads nothing from them. */
    freeze: () => server?.child.kill('SIGSTOP'),
    async remove() {
      await Promise.all([server?.end('SIGKILL'), mapper.end('SIGKILL')]);
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
