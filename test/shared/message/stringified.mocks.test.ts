import { beforeEach, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { warnOnce } from '../../../shared/core/warn.ts';
import { readPayload } from '../../../shared/inbox/attempt/payload.ts';
import { type Mapping, mapRecord } from '../../../shared/message/envelope/mapping.ts';
import { checkMessage } from '../../../shared/message/schema.ts';
import { testTools } from '../../../shared/testing/tools.ts';

vi.mock('../../../shared/core/warn.ts');
beforeEach(() => void vi.mocked(warnOnce).mockClear());
const warnings = () => vi.mocked(warnOnce).mock.calls.map(([text]) => text);

const text = JSON.stringify({ card: 'secret' });
const schema = z.object({ card: z.string() });

async function addToBoth(payload: unknown) {
  const tools = testTools();
  await tools.outbox.add({ destination: 'd', messageType: 't', payload });
  await tools.inbox.add({ source: 's', id: '1', messageType: 't', payload });
  return tools.added()[0]?.payload;
}

it.each([text, '[1]', '\n  {\n}'])('add warns of the payload %j, and stores it as given', async (payload) => {
  expect(await addToBoth(payload)).toBe(payload);
  expect(warnings()).toEqual([
    expect.stringMatching(/^outbox\.add .* without JSON\.stringify/),
    expect.stringMatching(/^inbox\.add .* without JSON\.stringify/),
  ]);
  expect(warnings().join()).not.toContain('secret');
});

it.each([['hello'], ['42'], ['null'], ['[urgent] call back'], ['{name}'], [{ body: text }], [[text]]])(
  'add does not warn of the payload %j',
  async (payload) => {
    await addToBoth(payload);
    expect(warnings()).toEqual([]);
  },
);

it("warns of a foreign event's data, unless a mapping parses it", () => {
  const body = JSON.stringify({ specversion: '1.0', id: '1', source: 's', type: 't', data: text });
  const parse: Mapping = () => ({ id: '1', messageType: 't', payload: JSON.parse(text) });
  mapRecord({ messageId: 'm', body }, parse);
  expect(warnings()).toEqual([]);
  expect(mapRecord({ messageId: 'm', body }, undefined)).toMatchObject({
    messages: [{ payload: JSON.stringify(text) }],
  });
  expect(warnings()).toEqual([expect.stringMatching(/^The data of an incoming event is a string/)]);
});

it.each([
  [text, 'expected object; got a string'],
  [[], 'expected object; got an array'],
  [{ card: 1 }, 'expected string; got a number'],
  [{}, 'expected string; got undefined'],
])("a schema's error for %j says what type came", async (payload, words) => {
  const rules = { schema, raw: false };
  await expect(readPayload(JSON.stringify(payload), rules)).rejects.toThrow(words);
  const message = { destination: 'd', messageType: 't', payload };
  await expect(async () => checkMessage({ t: { schema } }, message)).rejects.toThrow(words);
});
