const boxes = (engine: string) => `
export const outbox = box.${engine}Outbox();
export const inbox = box.${engine}Inbox();
export const database = box.connect(null as never);
export const store = box.${engine}InboxStore(null as never);
export const executor = box.fromKysely(null as never);
export const add = () => outbox.add(null as never, { destination: 'a', messageType: 'a', payload: 1 });
export const cancel = () => inbox.cancel(null as never, { source: 'a', id: 'a' });
export const status = () => inbox.get(null as never, { id: 'a' });`;

const functions = (options: string) => `
export const handler = box.inboxHandler({ ${options} messageType: 'a', schema: z.string() }, () => {});
export const consumer = box.sqsConsumer({ ${options} }, () => {});
export const relay = box.createRelay({ ${options} });
export const ingest = box.createIngest({ ${options} });`;

const lambda = `${functions('')}
export const batches = box.inboxBatchHandler({ messageType: 'a' }, () => {});
export const middleware = box.transactional();
export const add = ({ outbox }: box.Tools) => outbox.add({ destination: 'a', messageType: 'a', payload: 1 });
export const addAll = ({ outbox }: box.Tools) => outbox.add([{ destination: 'a', messageType: 'a', payload: 1 }]);
export const cancel = () => box.withTransaction(({ inbox }) => inbox.cancel({ source: 'a', id: 'a' }));
export const statuses = ({ inbox }: box.Tools) => inbox.get([{ messageType: 'a', jobKey: 'a' }]);
export const boxesOf = ({ outbox, inbox }: box.Tools) => ({ outbox, inbox });`;

const host = `
export const host = box.startHandlers({ handlers: [] });
export const health = async () => (await host).health();`;

/** For each entry point, a module that exports values without naming their types. It imports the entry point as `box`. */
export const exportedValues: Readonly<Record<string, string>> = {
  relaybox: `
export const messages = box.defineMessages({ a: { destination: 'a', schema: z.string() } });
export const text = box.textPayload('a');
export const wait = new box.NotYet(1, { maxTimes: 1 });`,
  'relaybox/postgres': boxes('postgres'),
  'relaybox/sqlserver': boxes('sqlServer'),
  'relaybox/postgres/lambda': lambda,
  'relaybox/sqlserver/lambda': lambda,
  'relaybox/lambda': functions('store: null as never,'),
  'relaybox/postgres/host': host,
  'relaybox/sqlserver/host': host,
  'relaybox/host': host,
  'relaybox/schedule': `
export const nightly = box.cron('0 3 * * *', 'UTC');
export const renewal = box.monthly(new Date(), 'UTC');`,
  'relaybox/testing': `
export const testBox = box.testRelaybox();
export const tools = box.testTools();
export const added = tools.added();
export const message = box.testMessage({ payload: 1 });
export const event = box.sqsEvent(message);
export const context = box.lambdaContext();`,
  'relaybox/store-suite': `
export const inbox = box.memoryInbox();
export const outbox = box.memoryOutbox();`,
};
