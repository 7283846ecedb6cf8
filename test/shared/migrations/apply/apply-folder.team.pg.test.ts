/** A team's generated history: branches, merges, reverts and failed files, on three stages that deploy at different times. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isDeep, oneOrAll } from '../../../support/depth.ts';
import { stage } from '../../../support/stage.ts';

type Stage = Awaited<ReturnType<typeof stage>>;

interface Change {
  readonly id: number;
  readonly minute: number;
  /** It commits between its two halves. */
  readonly commits?: boolean;
  /** Its second half fails on the stage with this number. */
  readonly failsOn?: number;
  readonly definesView?: boolean;
}

const nameOf = ({ id, minute }: Change) => `2026010${1_000_000 + minute}_${id}/migration.sql`;
const sqlOf = ({ id, commits, failsOn, definesView }: Change) => `
  INSERT INTO runs VALUES ('${id}a'); ${commits ? 'COMMIT;' : ''}
  ${failsOn === undefined ? '' : `SELECT 1 / (number - ${failsOn}) FROM stage;`}
  ${definesView ? `CREATE OR REPLACE VIEW latest AS SELECT ${id} AS id;` : ''}
  INSERT INTO runs VALUES ('${id}b');`;

class Team {
  /** The outcomes that its deployments have had. */
  readonly seen = new Set<string>();
  #main: Change[] = [{ id: 0, minute: 0, definesView: true }];
  #branches: Change[] = [];
  #reverted: Change[] = [];
  #minute = 0;

  branch(shape: Partial<Change>): void {
    this.#minute += 1;
    this.#branches.push({ ...shape, id: this.#minute, minute: this.#minute });
  }

  merge(choice: number): void {
    this.#main.push(...this.#branches.splice(choice % this.#branches.length, 1));
  }

  revert(): void {
    if (this.#main.length > 1) this.#reverted.push(...this.#main.splice(-1));
  }

  restore(): void {
    this.#main.push(...this.#reverted.splice(0));
  }

  /** Deploys main. After a failure, the team does what the error says, but does not deploy again. */
  async deploy(db: Stage): Promise<boolean> {
    const runs = async () => (await db.value('TABLE runs')).split(' ');
    const before = await runs();
    const begun = this.#main.filter(({ id }) => before.includes(`${id}a`));
    const files = Object.fromEntries(this.#main.map((change) => [nameOf(change), sqlOf(change)]));
    const error = await db.deploy(files, { baseline: 'none' }).then(
      () => undefined,
      ({ message }) => message,
    );
    const after = await runs();
    expect(after, 'no part runs twice').toEqual([...new Set(after)]);
    if (error) {
      if (!error.includes('failed at line')) expect(after, 'a refusal runs nothing').toEqual(before);
      this.seen.add(await this.#follow(error, db, begun));
      return false;
    }
    expect(after).toEqual(expect.arrayContaining(this.#main.flatMap(({ id }) => [`${id}a`, `${id}b`])));
    const newest = Math.max(...begun.map(({ minute }) => minute));
    if (this.#main.some((change) => !begun.includes(change) && change.minute < newest)) this.seen.add('late');
    if (this.#reverted.some(({ id }) => after.includes(`${id}a`))) this.seen.add('reverted');
    return true;
  }

  async #follow(error: string, db: Stage, begun: readonly Change[]): Promise<string> {
    if (this.#reverted.some((change) => error.startsWith(`${nameOf(change)} has run, but`))) {
      this.restore();
      return 'removed';
    }
    const change = this.#main.find((each) => error.startsWith(nameOf(each))) ?? expect.fail(error);
    const edit = (to: Partial<Change>) =>
      this.#main.splice(this.#main.indexOf(change), 1, { ...change, ...to });
    if (error.includes('division by zero')) {
      edit({ failsOn: undefined });
      return change.commits ? 'half run' : 'failed';
    }
    if (error.includes('was changed after it ran')) {
      this.#minute += 1;
      await db.deploy(
        { '1.sql': error.split('\n').at(-1) },
        { id: `Repair${this.#minute}`, baseline: 'none' },
      );
      return 'repaired';
    }
    const conflicts =
      change.definesView && begun.some((each) => each.definesView && each.minute > change.minute);
    expect(conflicts, `Only a redefinition refuses a merge. ${error}`).toBe(true);
    this.#minute += 1;
    edit({ minute: this.#minute });
    this.branch({ definesView: true });
    this.merge(this.#branches.length - 1);
    return 'redefined';
  }
}

const step = fc.record({
  action: fc.constantFrom(...'branch branch branch merge merge merge deploy deploy deploy revert'.split(' ')),
  choice: fc.nat(11),
  shape: fc.oneof(
    fc.record({ commits: fc.boolean(), definesView: fc.boolean() }),
    fc.record({ commits: fc.boolean(), failsOn: fc.nat(2) }),
  ),
});

const stageNumber = (number: number) =>
  stage(`CREATE TABLE runs (part text); CREATE TABLE stage AS SELECT ${number} AS number`);

async function play(seed: number): Promise<Set<string>> {
  const stages = [await stageNumber(0), await stageNumber(1), await stageNumber(2)];
  const team = new Team();
  for (const { action, choice, shape } of await fc.sample(step, { seed, numRuns: 60 })) {
    if (action === 'branch') team.branch(shape);
    if (action === 'merge') team.merge(choice);
    if (action === 'deploy' || action === 'revert') await team.deploy(stages[choice % 3]);
    if (action !== 'revert') continue;
    team.revert();
    await team.deploy(stages[choice % 3]);
  }
  team.restore();
  for (let isLevel = false, rounds = 0; !isLevel; rounds++) {
    expect(rounds, "the errors' advice leads somewhere").toBeLessThan(30);
    isLevel = true;
    for (const db of stages) if (!(await team.deploy(db))) isLevel = false;
  }
  const fresh = await stageNumber(3);
  await team.deploy(fresh);
  const state = 'SELECT part, id FROM runs, latest ORDER BY part';
  for (const db of stages) expect(await db.value(state), `seed ${seed}`).toBe(await fresh.value(state));
  return team.seen;
}

test('no file runs twice, a deployment that succeeds has run every file, and all stages end like a new one', async () => {
  const seen = [];
  for (const seed of oneOrAll([1, 2, 3, 4])) seen.push(...(await play(seed)));
  if (!isDeep) return;
  expect(new Set(seen)).toEqual(
    new Set(['late', 'reverted', 'removed', 'failed', 'half run', 'repaired', 'redefined']),
  );
});
