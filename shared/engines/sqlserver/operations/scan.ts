import { indexedPart, type ScanQuery } from '../../../operations/port/port.ts';
import type { Box } from '../../../operations/responses/index.ts';
import { committed, looking } from '../hints.ts';
import type { Names } from '../names.ts';
import { filtersInAnyState, listedColumns, pageOf } from './list.ts';
import { flag } from './shared.ts';

function contentsOf(box: Box): Record<string, string> {
  return {
    payload: 'm.[Payload]',
    headers: 'm.[Headers]',
    last_error: 'm.[LastError]',
    ...(box === 'inbox' && { attempts: 'm.[Attempts]' }),
  };
}

/** `Operations.scan`. A search must not skip a locked row. The live list may, because it soon looks again. */
export function scan(names: Names, query: ScanQuery): [text: string, values: unknown[]] {
  const values: unknown[] = [];
  const bind = (value: unknown) => `@p${values.push(value)}`;
  const searches = query.bytes !== undefined;
  const contents = Object.entries(
    searches ? contentsOf(query.box) : { last_error: 'LEFT(m.[LastError], 500)' },
  );
  const size = contents.map(([, text]) => `CONVERT(BIGINT, ISNULL(DATALENGTH(${text}), 0))`).join(' + ');
  const { rows, order, sortValues } = pageOf(names, indexedPart(query), bind, searches ? committed : looking);
  const wanted = filtersInAnyState(names, query, bind).join(' AND ') || '1 = 1';
  const fits = searches ? ` AND ISNULL(m.[ScanBytes], 0) < ${bind(query.bytes)}` : '';
  const text = `
SELECT TOP (${bind(query.most)}) ${listedColumns(names, query.box)}, m.[State] AS [state], ${flag('m.[ErasedAtUtc] IS NOT NULL')} AS [erased],
  ${[...contents.map(([name, column]) => `${column} AS [${name}]`), ...sortValues].join(', ')},
  m.[ScanWanted] AS [wanted], m.[ScanOrdinal] AS [ordinal], m.[ScanSeen] AS [seen]
FROM (
  SELECT m.*, ${flag(wanted)} AS [ScanWanted], ROW_NUMBER() OVER (${order}) AS [ScanOrdinal], COUNT(*) OVER () AS [ScanSeen],
    SUM(CASE WHEN ${wanted} THEN ${size} ELSE 0 END) OVER (${order} ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS [ScanBytes]
  FROM (SELECT TOP (${bind(query.limit)}) m.* FROM ${rows} AS m ${order}) AS m
) AS m
WHERE (m.[ScanWanted] = 1 OR m.[ScanOrdinal] = m.[ScanSeen])${fits}
ORDER BY m.[ScanOrdinal]
OPTION (RECOMPILE)`;
  return [text, values];
}
