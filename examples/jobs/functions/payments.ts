import { Unavailable } from 'relaybox';

export type ChargeResult = 'paid' | 'pending' | 'declined';

export async function callPayments(path: string, request: RequestInit): Promise<ChargeResult> {
  const response = await fetch(`${process.env.PAYMENTS_URL}${path}`, request).catch((cause) => {
    throw new Unavailable('payments', { cause });
  });
  if (response.status === 503) throw new Unavailable('payments');
  if (response.status === 402) return 'declined';
  if (!response.ok) throw new Error(`Payments answered ${response.status}`);
  return response.status === 202 ? 'pending' : 'paid';
}
