import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';

export const handler = inboxHandler<{ crate: string }>(
  { messageType: 'crate.packed' },
  async ({ payload }, { tx }) => {
    await tx.query('INSERT INTO public.crates (name) VALUES ($1)', [payload.crate]);
  },
);
