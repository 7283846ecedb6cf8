import { randomUUID } from 'node:crypto';
import { readSettings } from '../../../shared/lambda/config.ts';
import { closeConnections, createIngest, type SqsRecord } from '../../../shared/lambda/postgres/index.ts';
import { payload, perSecond, ratio, type Scenario } from '../scenario.ts';

function newRecords(length: number, keyed: boolean): SqsRecord[] {
  return Array.from({ length }, () => ({
    messageId: randomUUID(),
    body: JSON.stringify(payload),
    messageAttributes: {
      'relaybox-id': { stringValue: randomUUID() },
      'relaybox-type': { stringValue: 'order.placed' },
      ...(keyed && { 'relaybox-partition-key': { stringValue: randomUUID() } }),
    },
  }));
}

/** The whole ingest function, from an SQS event to its response, by batch size. */
export const scenario: Scenario = async (bench) => {
  const settings = readSettings({
    RELAYBOX_DATABASE_URL: await bench.database(),
    RELAYBOX_INBOX_SOURCE: 'shop',
  });
  const ingest = createIngest({ settings });
  bench.defer(closeConnections);
  const rounds = bench.size({ smoke: 1, quick: 3, full: 7 });

  const rate = (records: readonly SqsRecord[], batchSize: number) =>
    perSecond(records.length, async () => {
      for (let from = 0; from < records.length; from += batchSize) {
        const { batchItemFailures } = await ingest({ Records: records.slice(from, from + batchSize) });
        if (batchItemFailures.length > 0) throw new Error('Ingest did not store all records');
      }
    });

  for (const keyed of [false, true]) {
    const title = keyed ? 'Ingest with a key per message' : 'Ingest without keys';
    const stored = newRecords(3_000, keyed);
    await rate(stored, 100);
    const rates = await bench.compare(
      { title, unit: 'messages/s', rounds },
      {
        'Relaybox, batch 100': () => rate(newRecords(3_000, keyed), 100),
        'Relaybox, batch 1,000': () => rate(newRecords(3_000, keyed), 1_000),
        'Relaybox, batch 10,000': () => rate(newRecords(10_000, keyed), 10_000),
        'Relaybox, batch 1,000 of duplicates': () => rate(stored, 1_000),
      },
    );
    for (const size of ['1,000', '10,000'] as const) {
      const value = ratio(rates[`Relaybox, batch ${size}`], rates['Relaybox, batch 100']);
      bench.goal(`${title}: rate at batch size ${size}, compared with batch size 100`, value, 'at least', 1);
    }
    const value = ratio(rates['Relaybox, batch 1,000'], rates['Relaybox, batch 1,000 of duplicates']);
    bench.goal(
      `${title}: time to skip duplicates, compared with storing new messages`,
      value,
      'at most',
      0.8,
    );
  }
};
