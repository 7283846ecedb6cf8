import { expect, it } from 'vitest';
import { silent } from '../../../../shared/core/telemetry.ts';
import { AddReport } from '../../../../shared/inbox/add/report.ts';

it('counts a message that is stored as Failed, so that the alarm on new failures sees it', () => {
  const counted: string[] = [];
  const report = new AddReport({ ...silent, count: (metric) => void counted.push(metric) });
  const row = { consumer: '', source: 'shop', externalMessageId: '1', messageType: 'job' };
  report.addedToInbox({ ...row, failedReason: null });
  report.addedToInbox({ ...row, failedReason: 'The hop count is 65' });
  expect(counted).toEqual(['Ingested', 'Failed', 'HopLimit']);
});
