import type { App } from '../app.ts';
import type { FunctionSpec } from '../processes/function-process.ts';
import { haveSameCode, isRebundlable, type Rebundlable, rebundle } from './bundle.ts';

/**
 * Gives an app's functions the code of the last save that bundled. A synth takes long, so its output can be older than a
 * save. Where the two differ, the files on the disk decide.
 */
export class SavedCode {
  readonly #scratch: string;
  readonly #say: (line: string) => void;
  readonly #everSaved = new Set<string>();
  /** The functions whose last bundling failed, with the files at fault. Any save may repair them, as by adding a file. */
  readonly #broken = new Map<string, readonly string[]>();

  constructor(scratch: string, say: (line: string) => void) {
    this.#scratch = scratch;
    this.#say = say;
  }

  /** The files whose change `afterSave` must hear of. */
  sourcesOf({ functions }: App): string[] {
    return functions.flatMap(({ name, recipe }) => [
      ...(recipe?.sources ?? []),
      ...(this.#broken.get(name) ?? []),
    ]);
  }

  /** The app with new bundles for the functions that contain one of these files. */
  async afterSave(running: App, files: ReadonlySet<string>): Promise<App> {
    for (const file of files) this.#everSaved.add(file);
    return await this.#mapBundles(running, (spec, bundle) =>
      this.#broken.has(spec.name) || contains(spec, files) ? bundle(spec) : undefined,
    );
  }

  /** The app that a synth has made. A function whose code is unchanged keeps the `entry` that it has in `running`. */
  async afterSynth(next: App, running: App | undefined): Promise<App> {
    return await this.#mapBundles(next, async (spec, bundle) => {
      const before = running?.functions.find(
        (other) => other.name === spec.name && haveSameOptions(other, spec),
      );
      const kept = before && { ...spec, entry: before.entry, asset: before.asset, recipe: before.recipe };
      if (kept && haveSameCode(kept, spec)) return { ...kept, recipe: withSourcesOf(kept, spec) };
      const mayBeOutdated = [spec, before].some((each) => contains(each, this.#everSaved));
      if (!mayBeOutdated && spec.inspectPort === undefined) return spec;
      const fresh = await bundle(spec);
      return !fresh || (kept && haveSameCode(kept, fresh)) ? kept : fresh;
    });
  }

  /** A function stays as it is if `change` returns nothing for it. An error that several functions share is shown once. */
  async #mapBundles(
    app: App,
    change: (spec: Rebundlable, bundle: Bundle) => ReturnType<Bundle> | undefined,
  ): Promise<App> {
    const errors = new Set<string>();
    const failed: string[] = [];
    const bundle: Bundle = async (spec) => {
      const result = await rebundle(spec, this.#scratch);
      this.#broken.delete(spec.name);
      if (!('errors' in result)) return result;
      this.#broken.set(spec.name, result.files);
      failed.push(spec.name);
      for (const error of result.errors) errors.add(error);
      return undefined;
    };
    const functions = await Promise.all(
      app.functions.map(async (spec) => (isRebundlable(spec) && (await change(spec, bundle))) || spec),
    );
    if (failed.length > 0)
      this.#say([...errors, `The previous code keeps running in ${failed.join(', ')}.`].join('\n'));
    return { ...app, functions };
  }
}

/** Undefined if the function's files do not bundle. */
type Bundle = (spec: Rebundlable) => Promise<FunctionSpec | undefined>;

function contains(spec: FunctionSpec | undefined, files: ReadonlySet<string>): boolean {
  return spec?.recipe?.sources.some((file) => files.has(file)) === true;
}

function haveSameOptions({ recipe: one }: FunctionSpec, { recipe: other }: Rebundlable): boolean {
  return one?.entry === other.entry && JSON.stringify(one.bundling) === JSON.stringify(other.bundling);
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
