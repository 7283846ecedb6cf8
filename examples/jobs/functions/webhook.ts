import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Context, LambdaFunctionURLEvent } from 'aws-lambda';
import { withTransaction } from 'relaybox/postgres/lambda';
import * as z from 'zod';
import { Invoice, InvoiceId, Subscription } from './messages.ts';

type Request = Pick<LambdaFunctionURLEvent, 'headers' | 'body' | 'isBase64Encoded'>;

const id = z.string().min(1).max(300);
const Event = z.discriminatedUnion('type', [
  z.object({ id, type: z.literal('invoice.issued'), data: Invoice }),
  z.object({ id, type: z.literal('invoice.paid'), data: InvoiceId }),
  z.object({ id, type: z.literal('subscription.changed'), data: Subscription }),
]);

/** Stores the event and answers at once. The inbox drops an event whose id it already has. */
export async function handler(request: Request, context: Context): Promise<{ statusCode: number }> {
  const body = Buffer.from(request.body ?? '', request.isBase64Encoded ? 'base64' : 'utf8');
  if (!isSigned(body, request.headers['x-signature'] ?? '')) return { statusCode: 401 };
  const event = readEvent(body);
  if (!event) return { statusCode: 400 };

  const message = { source: 'accounting', id: event.id, messageType: event.type, payload: event.data };
  await withTransaction(({ inbox }) => inbox.add(message), { context });
  return { statusCode: 202 };
}

function isSigned(body: Buffer, signature: string): boolean {
  const secret = process.env.WEBHOOK_SECRET;
  if (!secret) throw new Error('WEBHOOK_SECRET is not set');
  const expected = Buffer.from(createHmac('sha256', secret).update(body).digest('hex'));
  const given = Buffer.from(signature);
  return given.length === expected.length && timingSafeEqual(given, expected);
}

function readEvent(body: Buffer): z.output<typeof Event> | undefined {
  try {
    return Event.parse(JSON.parse(body.toString()));
  } catch {
    return undefined;
  }
}
