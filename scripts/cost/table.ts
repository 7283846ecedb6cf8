import { sum } from '../../infra/checks/finding.ts';
import type { CostPart } from './idle.ts';

/** The estimate as a Markdown table, with a total. */
export function costTable(parts: readonly CostPart[], unit = '$ a month'): string {
  const rows = parts.map(({ name, how, dollars }) => [name, how, money(dollars)]);
  const total = ['**total**', '', `**${money(totalOf(parts))}**`];
  const all = [['part', 'calculation', unit], ['---', '---', '---:'], ...rows, total];
  return all.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

export const totalOf = (parts: readonly CostPart[]) => sum(parts.map(({ dollars = 0 }) => dollars));

export function money(dollars: number | undefined): string {
  return dollars === undefined ? '?' : dollars.toFixed(2);
}
