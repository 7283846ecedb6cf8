import { lookup } from 'node:dns';
import http, { type IncomingHttpHeaders } from 'node:http';
import https from 'node:https';
import { BlockList, isIP, isIPv6, type LookupFunction } from 'node:net';

/** An IPv4 range also covers its addresses in IPv6's notation, such as `::ffff:10.0.0.1`. */
const PRIVATE_RANGES = [
  ['0.0.0.0', 8],
  ['10.0.0.0', 8],
  ['100.64.0.0', 10],
  ['127.0.0.0', 8],
  ['169.254.0.0', 16],
  ['172.16.0.0', 12],
  ['192.0.0.0', 24],
  ['192.168.0.0', 16],
  ['198.18.0.0', 15],
  ['224.0.0.0', 3],
  ['::', 96],
  ['64:ff9b::', 32], // NAT64, which leads to any IPv4 address
  ['fc00::', 6],
] as const;

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIPv6(address) ? 'ipv6' : 'ipv4');

const privateRanges = new BlockList();
for (const [start, bits] of PRIVATE_RANGES) privateRanges.addSubnet(start, bits, familyOf(start));

/** `WEBHOOK_TEST_ADDRESS` exempts one address, for a receiver on your laptop. */
export function isAllowed(address: string): boolean {
  return address === process.env['WEBHOOK_TEST_ADDRESS'] || !privateRanges.check(address, familyOf(address));
}

const refusal = (): Error => new Error('The endpoint has a private address');

/** Checks the addresses that the connection will use. After an earlier check, the name could lead somewhere else. */
const lookUpAllowed: LookupFunction = (hostname, options, done) =>
  lookup(hostname, options, (error, found, family) => {
    if (error) return done(error, []);
    const addresses = typeof found === 'string' ? [found] : found.map(({ address }) => address);
    done(addresses.every(isAllowed) ? null : refusal(), found, family);
  });

/**
 * Posts JSON to a URL that a customer has chosen. Unlike `fetch`, it refuses private addresses and follows no redirect.
 * It rejects if `signal` aborts before the answer's headers have come.
 */
export async function post(
  url: string,
  { id, body, signal }: { id: string; body: string; signal: AbortSignal },
): Promise<{ status: number; headers: IncomingHttpHeaders }> {
  const { protocol, hostname } = new URL(url);
  // Node does not look up a host that is already an address.
  const host = hostname.replace(/^\[|\]$/g, '');
  if (isIP(host) && !isAllowed(host)) throw refusal();

  const { request } = protocol === 'http:' ? http : https;
  const headers = { 'content-type': 'application/json', 'idempotency-key': id };
  // A shared agent could reuse a connection that other code has opened without the check.
  const options = { method: 'POST', headers, signal, lookup: lookUpAllowed, agent: false };
  return new Promise((resolve, reject) => {
    const call = request(url, options, (response) => {
      resolve({ status: response.statusCode ?? 0, headers: response.headers });
      response.destroy(); // its body could be endless
    });
    call.on('error', reject);
    // An answer that switches protocols closes the call without a response or an error.
    call.on('close', () => reject(new Error('The endpoint closed the connection')));
    call.end(body);
  });
}
