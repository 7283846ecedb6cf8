import { defineMessages } from 'relaybox';
import * as z from 'zod';

export const InvoiceId = z.object({ invoiceId: z.string().min(1) });
export const Invoice = InvoiceId.extend({ cents: z.int().positive(), card: z.string() });
const Plan = z.object({
  subscriptionId: z.string().min(1).max(200),
  cents: z.int().positive(),
  card: z.string(),
  zone: z.string().default('UTC'),
});
export const Subscription = Plan.extend({ active: z.boolean(), changedAt: z.iso.datetime() });
const Renewal = Plan.extend({ startedAt: z.iso.datetime() });

export const messages = defineMessages({
  // The webhook's events.
  'invoice.issued': { schema: Invoice },
  'invoice.paid': { schema: InvoiceId },
  'subscription.changed': { schema: Subscription },
  // Our own jobs.
  'charge.due': { schema: Invoice },
  'charge.check': { schema: InvoiceId },
  'reminder.due': { schema: InvoiceId },
  'renewal.due': { schema: Renewal },
  'renewal.retry': { schema: Renewal },
  'cleanup.due': { schema: z.object({}) },
});
