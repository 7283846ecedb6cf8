import { withoutSecrets } from '../shared/core/secrets.ts';
import { shellQuote } from '../shared/operations/format.ts';
import type { LocalDatabase } from './database/app-databases.ts';
import type { LocalSystem } from './system.ts';

/** The addresses as one line of JSON. */
export function addresses({ app, databaseUrl, databases = [], http, endpoints, sqs }: LocalSystem): string {
  return JSON.stringify({
    http: http.url,
    database: databaseUrl,
    databases: databases.map(({ name, url, services }) => ({ name, url, services })),
    sqs: endpoints.sqs,
    queues: Object.fromEntries(app.queues.map(({ name }) => [name, sqs.queue(name).url])),
    eventBridge: endpoints.eventBridge,
    functions: app.functions.map(({ name }) => name),
    skipped: app.skipped,
  });
}

/** What runs, where, and what to try first. */
export function introduction(
  { app, databases = [], http, endpoints }: LocalSystem,
  given: {
    readonly app?: string | undefined;
    readonly url?: string;
    readonly localstack?: string | undefined;
  },
): string {
  const shown = databases.map((database) =>
    given.url === undefined ? database : { ...database, url: withoutSecrets(database.url) },
  );
  const routes = app.routes.filter(({ unlisted }) => !unlisted);
  const rows = {
    database: shown.map(({ url, services }) =>
      shown.length === 1 ? url : `${url} (${services.map(({ stack }) => stack).join(', ')})`,
    ),
    'SQS, SNS': [endpoints.sqs],
    EventBridge: [endpoints.eventBridge],
    HTTP: [http.url, ...routes.map(({ key, functionName }) => `${key} → ${functionName}`)],
    functions: app.functions.map(({ name }) => name),
    queues: app.queues.map(({ name }) => name).filter((name) => !/wake/i.test(name)),
    topics: app.topics.map(({ name }) => name),
    buses: app.buses,
    'not emulated': app.skipped,
  };
  const table = Object.entries(rows).flatMap(([title, lines]) =>
    lines.map((line, index) => `  ${(index === 0 ? title : '').padEnd(14)}${line}`),
  );
  const example = given.app === undefined;
  return `
Relaybox is running on this machine.

${table.join('\n')}

${example ? 'Place an order:' : 'To invoke a function, type its name and an event here, or run:'}

  curl -s ${http.url}${example ? `/orders -d '{"customer":"ada","item":"lamp","amountCents":1200}'` : "/invoke/<function> -d '{}'"}

To see what happened, run this in a second terminal (other commands, such as failed, show and requeue, take the same --url):

${consoleCommands(example ? 'npm run relaybox --' : 'npx relaybox', shown).join('\n')}

${given.localstack ? 'Ctrl-C stops the app. Its queues, topics and buses stay on LocalStack.' : 'Ctrl-C stops everything and leaves nothing behind.'}
`;
}

/** One command for each service. If there are several, a comment names each. */
function consoleCommands(program: string, databases: readonly LocalDatabase[]): string[] {
  const services = databases.flatMap(({ url, services }) => services.map((service) => ({ ...service, url })));
  if (services.length === 0) return databases.map(({ url }) => `  ${program} console --url ${url}`);
  return services.flatMap(({ url, schema, source, stack }) => [
    ...(services.length > 1 ? [`  # ${source}, in ${stack}`] : []),
    `  ${program} console --url ${url}${schema === undefined ? '' : ` --schema ${shellQuote(schema)}`}`,
  ]);
}
