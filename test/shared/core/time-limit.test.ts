import { expect, test } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { untilDeadline, within } from '../../../shared/core/time-limit.ts';
import { errorWith } from '../../support/errors.ts';

test('a call that had no time to start is not blamed for the delay', () =>
  untilDeadline(Deadline.in(0), async () => {
    const silence = () => new Promise(() => {});
    await expect(within(1, silence)).rejects.toThrow(
      errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /^The database/),
    );
    await expect(within(1, silence, 'Secrets Manager did not answer')).rejects.toThrow(
      errorWith('RELAYBOX_DATABASE_UNAVAILABLE', /^The invocation/),
    );
  }));
