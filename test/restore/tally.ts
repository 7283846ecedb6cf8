import type { Order } from './functions.ts';
import type { Server } from './server.ts';
import type { Shop } from './shop.ts';

export type Damage = Readonly<Record<'lost' | 'doubled' | 'reordered' | 'staleKeys', number>>;

export interface Tally {
  readonly orders: number;
  /** The orders whose own transaction the restore undid. The other figures leave them out, except `doubled`. */
  readonly undone: readonly number[];
  readonly billing: Damage;
  readonly mail: Damage;
}

/** Compares the services' own tables. It reads none of Relaybox's. */
export async function tally(shop: Shop): Promise<Tally> {
  const orders = await effectsOn(shop.orders.current);
  const before = await effectsOn(shop.orders.original);
  return {
    orders: orders.length,
    undone: before.filter((order) => !has(orders, order)).map(({ n }) => n),
    billing: damageOf(orders, await effectsOn(shop.billing.current)),
    mail: damageOf(orders, await effectsOn(shop.mail.current)),
  };
}

const effectsOn = (server: Server) => server.query<Order>('SELECT n, key FROM effects ORDER BY id');
const has = (orders: readonly Order[], { n }: Order) => orders.some((order) => order.n === n);
const lastOfKeys = (orders: readonly Order[]) => new Map(orders.map(({ key, n }) => [key, n]));

function damageOf(orders: readonly Order[], effects: readonly Order[]): Damage {
  const keyed = effects.filter((effect) => effect.key && has(orders, effect));
  const overtaken = ({ key, n }: Order, at: number) =>
    keyed.slice(0, at).some((earlier) => earlier.key === key && earlier.n > n);
  const last = lastOfKeys(keyed);
  return {
    lost: orders.filter((order) => !has(effects, order)).length,
    doubled: effects.length - new Set(effects.map(({ n }) => n)).size,
    reordered: keyed.filter(overtaken).length,
    staleKeys: [...lastOfKeys(orders)].filter(([key, n]) => key && last.get(key) !== n).length,
  };
}
