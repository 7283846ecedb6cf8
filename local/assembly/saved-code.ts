import type { App } from '../app.ts';
import type { FunctionSpec } from '../processes/function-process.ts';
import { haveSameCode, isRebundlable, type Rebundlable, rebundle } from './bundle.ts';

/**
 * Gives an app's functions the code of the last save that bundled. A synth takes long, so its output can be older than a
 * save. Where the two differ, the files on the disk decide.
 */
export class SavedCode {
  readonly #scratch: string;
  readonly #everSaved = new Set<string>();
  /** The functions whose last bundling failed, with the files at fault. Any save may repair them, as by adding a file. */
  readonly #broken = new Map<string, readonly string[]>();

  constructor(scratch: string) {
    this.#scratch = scratch;
  }

  /** The files whose change can give a function new code. */
  sourcesOf({ functions }: App): string[] {
    return functions.flatMap(({ name, recipe }) => [
      ...(recipe?.sources ?? []),
      ...(this.#broken.get(name) ?? []),
    ]);
  }

  /** Notes a save, so that no synth that began before it brings older code back. */
  note(file: string): void {
    this.#everSaved.add(file);
  }

  /** True if a save of one of these files can change the function's code. */
  dependsOn(spec: FunctionSpec, files: ReadonlySet<string>): spec is Rebundlable {
    return this.#broken.has(spec.name) ? isRebundlable(spec) : contains(spec, files);
  }

  /** The function with the code that its files have now. Undefined if they do not bundle, and `failures` then says why. */
  async bundle(spec: Rebundlable, failures: Failures): Promise<FunctionSpec | undefined> {
    const result = await rebundle(spec, this.#scratch);
    this.#broken.delete(spec.name);
    if (!('errors' in result)) return result;
    this.#broken.set(spec.name, result.files);
    failures.set(spec, result.errors);
    return undefined;
  }

  /** The app that a synth has made. A function whose code is unchanged keeps the `entry` that it has in `running`. */
  async afterSynth(next: App, running: App | undefined, failures: Failures): Promise<App> {
    const newest = async (spec: FunctionSpec): Promise<FunctionSpec> => {
      if (!isRebundlable(spec)) return spec;
      const before = running?.functions.find(
        (other) => other.name === spec.name && haveSameOptions(other, spec),
      );
      const kept = before && { ...spec, entry: before.entry, asset: before.asset, recipe: before.recipe };
      if (kept && haveSameCode(kept, spec)) return { ...kept, recipe: withSourcesOf(kept, spec) };
      const mayBeOutdated = [spec, before].some((each) => contains(each, this.#everSaved));
      if (!mayBeOutdated && spec.inspectPort === undefined) return spec;
      const fresh = await this.bundle(spec, failures);
      if (!fresh) return kept ?? spec;
      return kept && haveSameCode(kept, fresh) ? kept : fresh;
    };
    return { ...next, functions: await Promise.all(next.functions.map(newest)) };
  }
}

/** The errors of the functions that did not bundle. */
export type Failures = Map<FunctionSpec, readonly string[]>;

function contains(spec: FunctionSpec | undefined, files: ReadonlySet<string>): boolean {
  return spec?.recipe?.sources.some((file) => files.has(file)) === true;
}

function haveSameOptions({ recipe: one }: FunctionSpec, { recipe: other }: Rebundlable): boolean {
  if (one?.entry !== other.entry || one.wrapper !== other.wrapper) return false;
  return JSON.stringify(one.bundling) === JSON.stringify(other.bundling);
}

/** Different files can give the same code. */
function withSourcesOf(other: FunctionSpec, { recipe }: Rebundlable): Rebundlable['recipe'] {
  return { ...recipe, sources: [...new Set([...recipe.sources, ...(other.recipe?.sources ?? [])])] };
}

/** True if two apps differ at most in code that can be replaced while they run. A trigger's new code must be invoked. */
export function differOnlyInCode(one: App, other: App): boolean {
  const shapeOf = ({ functions, bundled: _bundled, ...rest }: App): string => {
    const specs = functions.map(({ entry: _entry, asset: _asset, recipe, codeId, ...spec }) =>
      recipe && !rest.atDeploy.includes(spec.name) ? spec : { ...spec, codeId },
    );
    return JSON.stringify([specs, rest]);
  };
  return shapeOf(one) === shapeOf(other);
}

/** True for a function with a layer or an external module. On a laptop, that code may be the file that was saved. */
export function loadsOtherCode({ asset, recipe }: FunctionSpec): boolean {
  const external = recipe?.bundling.externalModules ?? [];
  return asset === undefined || external.some((name) => !name.startsWith('@aws-sdk/'));
}
