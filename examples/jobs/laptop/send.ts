import { signedEvent } from './accounting.ts';

const [type, invoiceId, card] = process.argv.slice(2);
if (!type || !invoiceId) {
  console.error(
    'Usage: npm run send <invoice.issued | invoice.paid> <invoice id> [good | flaky | expired | slow | stuck]',
  );
  process.exit(2);
}
const url = process.env.WEBHOOK_URL ?? 'http://127.0.0.1:3000/Webhook';
const response = await fetch(url, { method: 'POST', ...signedEvent(type, invoiceId, card) });
console.log(response.status, response.statusText);
process.exitCode = response.ok ? 0 : 1;
