import { expect, it } from 'vitest';
import { stepKey } from '../../../../../shared/engines/common/migration/steps.ts';
import { sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { indexReads, isWide } from '../../../../sqlserver/first-run/index-reads.ts';

it('the backfill makes each change of the released batches by a seek, and empties their list first', () => {
  const steps = migrationSteps(sqlServerNames());
  const [seeking, ...released] = steps.slice(steps.map(stepKey).indexOf('2 list old rows') + 1).slice(0, 4);
  const changes = (text = '') => text.replace(/\s+/g, ' ').match(/UPDATE .*? FROM|b\.\[Task\] = \d/g);
  expect(changes(seeking?.text)).toEqual(released.flatMap(({ text }) => changes(text)));
  expect(seeking?.text.match(/LOOP JOIN \S+ AS \w WITH \(ROWLOCK, FORCESEEK\)/g)).toHaveLength(4);
  expect(seeking).toMatchObject({ runsWith: 2, mode: 'batches', text: expect.stringContaining('TRUNCATE') });
});

it.each([
  ['PK__OutboxLe__1', ['Destination', 'Bucket'], false],
  ['PK__OutboxLe__1', ['Destination'], true],
  ['IX_InboxMessages_Polling', ['State'], true],
])('the first run judges a seek of %s on %j by its columns', (index, columns, wide) => {
  const references = columns.map((name) => `<ColumnReference Alias="[l]" Column="${name}" />`).join('');
  const plan = `<RelOp PhysicalOp="Index Seek"><Object Table="[OutboxLeases]" Index="[${index}]" Alias="[l]" />
<SeekPredicates><RangeColumns>${references}</RangeColumns></SeekPredicates>
<Predicate><ColumnReference Column="Bucket" /></Predicate></RelOp>`;
  expect(indexReads([plan]).map(isWide)).toEqual([wide]);
});
