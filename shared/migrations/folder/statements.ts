/** Turns the calls that the test kit would send for a file into single statements, and the commits between them. */
import { createHash } from 'node:crypto';
import { ConfigurationError } from '../../core/errors.ts';
import { linesOf } from '../../core/outside-text.ts';
import { firstTokens, skim, symbolOf, tokens, wordOf } from '../../engines/postgres/tokens.ts';
import { controlOf } from '../read/blocks.ts';
import { asksForCommits, psql, statementsOf } from '../read/psql.ts';
import { type Step, stepsOf } from '../read/script.ts';
import { markers, TOOLS } from '../tools/tools.ts';
import type { Statement } from './folder.ts';

const NO_TRANSACTION = /^(?:vacuum\b|(?:create (?:unique )?index|drop index|reindex .*) concurrently\b)/;
/** The test kit sends many statements at once, so there these would not apply to the next one. */
const REREADS =
  /^set\s+(?:local\s+|session\s+)?(?:names\s|(?:client_encoding|standard_conforming_strings)\s*(?:=|to))(?!\s*'?(?:utf-?8|on)\b)/i;
const CREATES_OURS = /^create table (?:\S+ \. )?"?(relaybox_migrations|relaybox_schema_version)\b/;
/** A heading that the reader does not take for a marker, unless its script stands in the comments below it. */
const DOUBTFUL_DOWN = new RegExp(
  String.raw`^[ \t]*(?:--|\/\*)[^\w\r\n]*(?:down|migration:down|rollback|undo|revert|${markers('doubtfulDown')})(?:[ \t]+(?:migration|script|section)\b.*|[^\w\r\n]*)$(?![\s\S]*^[-* \t]*(?:drop|alter|delete|update)\b.*;)`,
  'im',
);
const PLAIN_COMMIT = /^(?:commit|end)(?: work| transaction)?(?: ;)?$/;

/** Throws `ConfigurationError` with the line, if a deployment would have to guess. */
export function statementsIn(name: string, script: string): Statement[] {
  const calls = stepsOf(script, psql);
  const steps = calls.flatMap((call) =>
    statementsOf(call).map((step) => ({ ...step, ...(call.ofOtherServer && { ofOtherServer: true }) })),
  );
  const substitutes = TOOLS.some((tool) => tool.substitutes?.(name, script));
  // The rest of such a file would be left out. Comments nest, so `/* db/*.sql */` never ends.
  const unclosed = stepsOf(script, { ...psql, finish: (parts) => [...parts] }).find(
    ({ sql }) => !psql.endsInCode(sql),
  );
  if (unclosed)
    throw refusal(
      steps.at(-1)?.line ?? unclosed.line,
      'or a later one begins a comment or a quote that never ends',
    );
  refuseDownSection(steps);
  for (const step of steps) refuseGuesses(step, substitutes);
  // The test kit also commits for an `\echo`, or for words in a comment. Here that would leave half a file behind.
  const oneByOne = asksForCommits(script) || steps.some(({ sql }) => NO_TRANSACTION.test(headOf(sql)));
  return withCommits(steps, oneByOne);
}

/** How a statement begins, as in `create table public . "Orders" (`. Strings are left empty. */
export function headOf(sql: string): string {
  return firstTokens(sql, 8)
    .map((token) => (token.kind === 'name' ? `"${token.text}"` : wordOf(token) || symbolOf(token) || "''"))
    .join(' ');
}

function withCommits(steps: readonly Step[], oneByOne: boolean): Statement[] {
  const statements: Statement[] = [];
  const commit = (): void => {
    const last = statements.pop();
    if (last) statements.push({ ...last, commits: true });
  };
  let begin: Step | undefined;
  for (const step of steps.filter(({ sql }) => !sql.startsWith(';'))) {
    const control = plainControlOf(step);
    if (control) begin = control === 'begin' ? step : undefined;
    if (control !== 'commit') statements.push({ ...step, digest: chained(statements.at(-1), step.sql) });
    if (control === 'commit' || (oneByOne && !begin)) commit();
  }
  if (begin)
    throw refusal(begin.line, 'has a BEGIN that never ends. If its changes must stay, end it with COMMIT');
  commit();
  return statements;
}

function plainControlOf({ sql, line }: Step): 'begin' | 'commit' | undefined {
  const words = firstTokens(sql, 5).map(wordOf);
  const control = controlOf(words);
  if (control === 'rollback')
    throw refusal(
      line,
      'has a ROLLBACK, or prepares a transaction. Remove that transaction with all its statements. Write COMMIT instead only if their changes must stay',
    );
  if (control === 'commit' && !PLAIN_COMMIT.test(headOf(sql)))
    throw refusal(line, 'has a COMMIT with options, or without its semicolon. Write a plain COMMIT');
  return control;
}

/** Comments, spaces, line ends and the case of keywords do not count. */
function chained(previous: Statement | undefined, sql: string): string {
  const hash = createHash('sha256').update(previous?.digest ?? '');
  for (const { kind, text, at } of tokens(sql)) {
    if (kind === 'symbol' && text === ';') continue;
    const hasEscapes = kind === 'string' && sql[at]?.toLowerCase() === 'e';
    hash.update(`${hasEscapes ? 'escaped' : kind} ${text.replace(/\r\n?/g, '\n')}\0`);
  }
  return hash.digest('hex').slice(0, 32);
}

function refuseGuesses({ sql, line }: Step, substitutes: boolean): void {
  if (REREADS.test(sql)) throw refusal(line, 'changes how the server reads the file. Remove that setting');
  const ours = CREATES_OURS.exec(headOf(sql))?.[1];
  if (ours) throw refusal(line, `creates ${ours}, which exists by then. Leave out Relaybox's tables`);
  if (!sql.includes('{')) return;
  for (const token of tokens(sql)) {
    if (symbolOf(token) !== '{' && !(substitutes && /\$\{\w/.test(token.text))) continue;
    throw refusal(lineAt({ sql, line }, token.at), 'has a placeholder. Write its value instead');
  }
}

/** A step ends with the comments that follow it. */
function refuseDownSection(steps: readonly Step[]): void {
  for (const step of steps.slice(0, -1)) {
    const end = [...skim(step.sql, [])].at(-1)?.at ?? step.sql.length;
    const heading = DOUBTFUL_DOWN.exec(step.sql.slice(end));
    if (!heading) continue;
    throw refusal(
      lineAt(step, end + heading.index),
      'may begin a down script. If it does, write "-- migrate:down" there. Otherwise reword that comment',
    );
  }
}

/** The file's line for an offset in a statement. */
export function lineAt({ sql, line }: Step, offset: number): number {
  return line + linesOf(sql.slice(0, offset + 1)).length - 1;
}

function refusal(line: number, problem: string): Error {
  return new ConfigurationError(`line ${line} ${problem}`);
}
