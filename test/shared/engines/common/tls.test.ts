import { X509Certificate } from 'node:crypto';
import { rootCertificates } from 'node:tls';
import { expect, test } from 'vitest';
import { trustedCertificates } from '../../../../shared/engines/common/tls.ts';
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

test('on SQL Server, a root without TLS gives a warning, and an untrusted root names the option', async () => {
  const warnings = watchWarnings();
  const ca = rootCertificates[0] ?? '';
  await poolConfig(resolveSettings({ url: 'sqlserver://u:p@127.0.0.1/d?encrypt=true' }), { ca });
  expect(warnings()).toEqual([]);
  await poolConfig(resolveSettings({ url: 'sqlserver://u:p@127.0.0.1/d' }), { ca });
  expect(warnings()).toEqual([expect.stringContaining('has no effect')]);
  expect(unavailable(new Error('Failed to connect - self-signed certificate')).message).toContain('--ca');
});
