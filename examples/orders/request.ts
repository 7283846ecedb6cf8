import type { APIGatewayProxyStructuredResultV2 } from 'aws-lambda';
import * as z from 'zod';

/** The body of POST /orders. */
export const NewOrder = z.object({
  customer: z.string().min(1),
  item: z.string().min(1),
  amountCents: z.int().positive(),
  /** Copied into the event. A very long note makes the event too large to send. */
  note: z.string().optional(),
});

/** Returns undefined for invalid JSON, which the schema then rejects. */
export function parseJson(body: string | undefined): unknown {
  try {
    return JSON.parse(body ?? '');
  } catch {
    return undefined;
  }
}

export function answer(statusCode: number, body: unknown): APIGatewayProxyStructuredResultV2 {
  return { statusCode, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
}
