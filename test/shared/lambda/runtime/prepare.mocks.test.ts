import { afterEach, expect, test, vi } from 'vitest';
import { postgres } from '../../../../shared/lambda/postgres/engine.ts';
import { prepare } from '../../../../shared/lambda/runtime/prepare.ts';
import { sqlServer } from '../../../../shared/lambda/sqlserver/engine.ts';

afterEach(() => vi.unstubAllEnvs());

const SECRETS = '../../../../shared/engines/common/secrets-sdk.ts';
const SIGNER = '@aws-sdk/rds-signer';

test.each([
  ['postgres', { secretArn: 'arn' }, SECRETS],
  ['postgres', { iam: true, user: 'app' }, SIGNER],
  ['sqlserver', { secretArn: 'arn' }, SECRETS],
])(
  '%s with %j loads only the client for that login, and survives if it is missing',
  async (engine, login, client) => {
    const loaded: string[] = [];
    for (const name of [SECRETS, SIGNER]) {
      vi.doMock(name, () => {
        loaded.push(name);
        throw new Error('Cannot find module');
      });
    }
    vi.stubEnv('RELAYBOX_DATABASE_URL', undefined);
    vi.stubEnv('RELAYBOX_DATABASE', JSON.stringify({ engine, host: '127.0.0.1', database: 'app', ...login }));
    await prepare(engine === 'postgres' ? postgres : sqlServer);
    expect(loaded).toEqual([client]);
  },
);
