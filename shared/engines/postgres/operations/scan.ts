import { indexedPart, type ScanQuery } from '../../../operations/port/port.ts';
import type { Box } from '../../../operations/responses/index.ts';
import { composed, type Statement } from '../driver/statement.ts';
import type { Names } from '../names.ts';
import { filtersInAnyState, listedColumns, pageOf } from './list.ts';

function contentsOf(box: Box): Record<string, string> {
  return {
    payload: 'm.payload',
    headers: 'm.headers::text',
    last_error: 'm.last_error',
    ...(box === 'inbox' && { attempts: 'm.attempts::text' }),
  };
}

/** `Operations.scan`. A payload's length is known without reading it, so only those that are returned are read. */
export function scan(names: Names, query: ScanQuery): Statement {
  const contents = Object.entries(
    query.bytes === undefined ? { last_error: 'left(m.last_error, 500)' } : contentsOf(query.box),
  );
  const size = contents.map(([, text]) => `coalesce(octet_length(${text}), 0)::float8`).join(' + ');
  return composed((bind) => {
    const { rows, order, sortValues } = pageOf(names, indexedPart(query), bind);
    const wanted = filtersInAnyState(names, query, bind).join(' AND ') || 'true';
    const fits = query.bytes === undefined ? '' : ` AND coalesce(m.scan_bytes, 0) < ${bind(query.bytes)}`;
    return `
SELECT ${listedColumns(names, query.box)}, m.state, m.erased_at_utc IS NOT NULL AS erased,
  ${[...contents.map(([name, text]) => `${text} AS ${name}`), ...sortValues].join(', ')},
  m.scan_wanted AS wanted, m.scan_ordinal AS ordinal, m.scan_seen AS seen
FROM (
  SELECT m.*, ${wanted} AS scan_wanted, row_number() OVER earlier AS scan_ordinal, count(*) OVER () AS scan_seen,
    sum(${size}) FILTER (WHERE ${wanted}) OVER earlier AS scan_bytes
  FROM ${rows} AS m
  WINDOW earlier AS (${order} ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
) AS m
WHERE (m.scan_wanted OR m.scan_ordinal = m.scan_seen)${fits}
${order} LIMIT ${bind(query.most)}`;
  });
}
