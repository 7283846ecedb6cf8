import { signedChange, signedEvent } from './accounting.ts';

const [type, id, card] = process.argv.slice(2);
if (!type || !id) {
  console.error(
    'Usage: npm run send <invoice.issued | invoice.paid | subscription.changed | subscription.ended> <id> [good | flaky | expired | slow | stuck]',
  );
  process.exit(2);
}
const url = process.env.WEBHOOK_URL ?? 'http://127.0.0.1:3000/Webhook';
const event = type.startsWith('subscription.')
  ? signedChange(id, type !== 'subscription.ended', card)
  : signedEvent(type, id, card);
const response = await fetch(url, { method: 'POST', ...event });
console.log(response.status, response.statusText);
process.exitCode = response.ok ? 0 : 1;
