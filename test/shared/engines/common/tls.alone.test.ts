import { X509Certificate } from 'node:crypto';
import tls, { rootCertificates } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { rdsRegionOf, trustedCertificates, trustedRoots } from '../../../../shared/engines/common/tls.ts';
import { unavailable } from '../../../../shared/engines/sqlserver/driver/connection-errors.ts';
import {
  poolConfig,
  resolveSettings,
} from '../../../../shared/engines/sqlserver/driver/connection-settings.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const YEAR_MS = 365 * 86_400_000;

/** What a region's authority is called, e.g. `eu-central-1 Root CA RSA2048 G1`. */
const authority = /CN=Amazon RDS ([a-z]{2}(?:-[a-z]+)+-\d) Root CA (RSA2048|RSA4096|ECC384) G\d/;

test('the roots of RDS that are bundled stay valid for a year and more, each kind in every region', async () => {
  const regions = new Map<string, Set<string>>();
  for (const pem of await trustedCertificates()) {
    const { subject, validTo } = new X509Certificate(pem);
    const [, region, kind] = authority.exec(subject) ?? [];
    if (region === undefined || kind === undefined) continue;
    if (Date.parse(validTo) < Date.now() + YEAR_MS) continue;
    regions.set(region, (regions.get(region) ?? new Set()).add(kind));
  }
  expect([...regions.keys()]).toEqual(
    expect.arrayContaining(['eu-central-1', 'us-east-1', 'ap-southeast-2']),
  );
  expect(regions.size).toBeGreaterThan(25);
  for (const [region, kinds] of regions) {
    expect([...kinds].sort(), region).toEqual(['ECC384', 'RSA2048', 'RSA4096']);
  }
});

test.each([
  ['shop.cluster-abc.eu-central-1.rds.amazonaws.com', 'eu-central-1'],
  ['shop-1.proxy-abc.us-gov-west-1.rds.amazonaws.com', 'us-gov-west-1'],
  ['shop.abc.rds.cn-north-1.amazonaws.com.cn', 'cn-north-1'],
  ['db.eu-central-1.example.com', undefined],
])('the region of %s is %s', (host, region) => {
  expect(rdsRegionOf(host)).toBe(region);
});

test("a region's list has its own roots and those of RDS Proxy, and no other stock root", async () => {
  // The machine's own roots always stay, and NODE_EXTRA_CA_CERTS may hold every stock root.
  const ofNode = vi.spyOn(tls, 'getCACertificates').mockReturnValue([...rootCertificates]);
  onTestFinished(() => ofNode.mockRestore());
  const [all, few] = [await trustedCertificates(), await trustedCertificates(undefined, 'eu-west-1')];
  expect(all).toEqual(expect.arrayContaining(few));
  const names = few.map((pem) => new X509Certificate(pem).subject);
  expect(names.filter((name) => authority.test(name))).toHaveLength(3);
  expect(names.join()).toContain('Amazon Root CA 1');
  for (const name of names) expect(name).toMatch(/eu-west-1|Amazon Root CA|Starfield Services/);
});

test('on SQL Server, a root without TLS gives a warning, and an untrusted root names the option', async () => {
  const warnings = watchWarnings();
  const ca = rootCertificates[0] ?? '';
  await poolConfig(resolveSettings({ url: 'sqlserver://u:p@127.0.0.1/d?encrypt=true' }), { ca });
  expect(warnings()).toEqual([]);
  await poolConfig(resolveSettings({ url: 'sqlserver://u:p@127.0.0.1/d' }), { ca });
  expect(warnings()).toEqual([expect.stringContaining('has no effect')]);
  expect(unavailable(new Error('Failed to connect - self-signed certificate')).message).toContain('--ca');
});

test('connections with the same roots share one context, and others do not', async () => {
  const all = () => Promise.all([undefined, ...rootCertificates.slice(0, 2)].map((ca) => trustedRoots(ca)));
  const contexts = [...(await Promise.all([all(), all()])).flat(), ...(await all())];
  expect(new Set(contexts).size).toBe(3);
});

test("a context is built again after the application changes Node's roots or its TLS version", async () => {
  const [roots, version] = [tls.getCACertificates('default'), tls.DEFAULT_MIN_VERSION];
  onTestFinished(() => {
    tls.setDefaultCACertificates(roots);
    tls.DEFAULT_MIN_VERSION = version;
  });
  const contexts = new Set([await trustedRoots()]);
  tls.setDefaultCACertificates(roots.slice(0, 1));
  contexts.add(await trustedRoots());
  tls.DEFAULT_MIN_VERSION = 'TLSv1.3';
  contexts.add(await trustedRoots());
  expect(contexts.size).toBe(3);
});
