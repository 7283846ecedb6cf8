import { readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { expect, it } from 'vitest';
import { massTransit } from '../../examples/mappings/mass-transit.ts';
import { nServiceBus } from '../../examples/mappings/n-service-bus.ts';
import { drop, type Mapping, mapRecord } from '../../shared/message/envelope/mapping.ts';
import { names, UNREADABLE_TYPE } from '../../shared/message/envelope/names.ts';
import { METADATA_ATTRIBUTE } from '../../shared/message/envelope/plain-attributes.ts';
import { messageId } from '../../shared/message/id.ts';
import { parseJson } from '../../shared/message/numbers.ts';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

it.each([...Object.values(names), METADATA_ATTRIBUTE, UNREADABLE_TYPE])(
  'docs/wire.md explains %s',
  (name) => {
    expect(read('docs/wire.md')).toContain(`\`${name}\``);
  },
);

function mappingOfGuide(name: string, page = 'guides/receive-foreign-events'): Mapping {
  const [code = ''] = /^\/\/ mappings\.ts.*?(?=^```)/ms.exec(read(`docs/${page}.md`)) ?? [];
  const script = stripTypeScriptTypes(code).replace(/^import .*|^export /gm, '');
  return new Function('drop', 'messageId', 'parseJson', `${script}; return ${name}`)(
    drop,
    messageId,
    parseJson,
  );
}

const payload = '{"orderId":"7"}';

it.each([
  ['s3', 's3-test-event', []],
  [
    's3',
    's3-notification',
    [{ messageType: 'ObjectCreated:Put', payload: '{"bucket":"scans","key":"a.pdf"}' }],
  ],
  ['massTransit', 'masstransit', [{ id: 'mt-1', correlationId: 'c-1', payload }]],
  ['nServiceBus', 'nservicebus', [{ id: 'nsb-1', messageType: 'Shop.OrderPlaced', payload }]],
  ['byMetadataId', 'metadata-data-with-id', [{ id: messageId('shop.berlin', '1'), payload }]],
])('the mapping %s reads %s', (name, file, messages) => {
  const body = JSON.stringify(JSON.parse(read(`test/events/records/${file}.json`)).record.body);
  const mapping = { massTransit, nServiceBus }[name] ?? mappingOfGuide(name);
  expect(mapRecord({ messageId: 'sqs-1', body }, mapping)).toMatchObject({ messages });
});

it.each([
  [
    '["software.amazon.payloadoffloading.PayloadS3Pointer",{"s3BucketName":"big","s3Key":"k-1"}]',
    { id: messageId('big', 'k-1'), payload: '{"bucket":"big","key":"k-1"}' },
  ],
  ['small', { id: 'sqs-1', payload: '{"body":"small"}' }],
])("the recipe's mapping for the extended client reads %s", (body, message) => {
  const mapping = mappingOfGuide('extendedClient', 'recipes/large-payloads');
  expect(mapRecord({ messageId: 'sqs-1', body }, mapping)).toMatchObject({ messages: [message] });
});
