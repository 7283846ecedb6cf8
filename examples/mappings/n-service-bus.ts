import { parseJson } from '../../shared/index.ts'; // 'relaybox'
import type { Mapping } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'

interface Envelope {
  Headers: { 'NServiceBus.MessageId': string; 'NServiceBus.EnclosedMessageTypes': string };
  Body: string;
  S3BodyKey?: string | null;
}

/** Reads only the wrapped form, so the sender must not set `DoNotWrapOutgoingMessages`. */
export const nServiceBus: Mapping = (_record, { body }) => {
  const { Headers, Body, S3BodyKey } = parseJson<Envelope>(body);
  if (S3BodyKey) throw new Error('The body is in S3');
  const [messageType = ''] = Headers['NServiceBus.EnclosedMessageTypes'].split(/[,;]/);
  return {
    id: Headers['NServiceBus.MessageId'],
    messageType,
    payload: Buffer.from(Body, 'base64').toString(),
  };
};
