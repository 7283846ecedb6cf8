import { defineMessages } from 'relaybox';
import * as z from 'zod';

export const InvoiceId = z.object({ invoiceId: z.string().min(1) });
export const Invoice = InvoiceId.extend({ cents: z.int().positive(), card: z.string() });

export const messages = defineMessages({
  // The webhook's events.
  'invoice.issued': { schema: Invoice },
  'invoice.paid': { schema: InvoiceId },
  // Our own jobs.
  'charge.due': { schema: Invoice },
  'charge.check': { schema: InvoiceId },
  'reminder.due': { schema: InvoiceId },
});
