/** The laptop has one account and one region, so one name cannot run the functions of two stages. */
import { isDeepStrictEqual } from 'node:util';
import { type FunctionProperties, providersIn, variablesOf } from './functions.ts';
import { Resolver, type Resource, type Site } from './resolver.ts';
import { type Stack, type Stage, stagesOf } from './stacks.ts';
import { howToRunAlone, labelOf } from './stage-advice.ts';

type Lambda = Resource<Partial<FunctionProperties>>;

interface Runnable {
  readonly stacks: readonly Stack[];
  /** One for each stage that is left out. */
  readonly warnings: readonly string[];
}

/** Leaves out each stage whose function would replace an earlier stage's that has other variables. */
export function withoutClashingStages(stacks: readonly Stack[], site: Site): Runnable {
  if (stagesOf(stacks).length < 2) return { stacks, warnings: [] };
  const functions = functionsThatRun(new Resolver(stacks, site).resources());
  const services = functions
    .filter((each) => 'RELAYBOX_SOURCE' in variablesOf(each))
    .map(({ stack }) => stack);
  const taken = new Map<string, Lambda>();
  const leftOut = new Set<Stage>();
  const warnings: string[] = [];
  for (const unit of new Set(stacks.map((stack) => stack.unit))) {
    const own = functions.filter(({ stack }) => stack.unit === unit);
    const replaced = own.flatMap((each) => replacedBy(each, taken));
    const clash = replaced.find(({ stack }) => takesPrecedence(stack, unit, services));
    if (clash === undefined) {
      for (const each of own) taken.set(each.name, each);
    } else {
      leftOut.add(unit);
      warnings.push(clashWarning(unit, clash));
    }
  }
  return { stacks: stacks.filter(({ unit }) => !leftOut.has(unit)), warnings };
}

/**
 * An earlier stack takes precedence, except over the first service. That yields only to a stack whose stage has a
 * service of its own, as Dev's API does if Dev's workers are defined last. A small stack for us-east-1 has none.
 */
function takesPrecedence(earlier: Stack, later: Stage, services: readonly Stack[]): boolean {
  const isFirstService = later === services[0]?.unit;
  if (!isFirstService) return true;
  return services.some(({ stage, unit }) => stage === earlier.stage && unit !== later);
}

function functionsThatRun(resources: readonly Resource[]): Lambda[] {
  const providers = providersIn(resources);
  const functions: Lambda[] = resources.filter(({ type }) => type === 'AWS::Lambda::Function');
  return functions.filter((each) => hasLocalCode(each) && !providers.includes(each.name));
}

function hasLocalCode({ properties: { Runtime = '', Code }, stack }: Lambda): boolean {
  if (!Runtime.startsWith('nodejs')) return false;
  return Code?.ZipFile !== undefined || stack.assets.has(Code?.S3Key ?? '');
}

function replacedBy(later: Lambda, taken: ReadonlyMap<string, Lambda>): Lambda[] {
  const earlier = taken.get(later.name);
  if (earlier === undefined || isDeepStrictEqual(variablesOf(earlier), variablesOf(later))) return [];
  return [earlier];
}

function clashWarning(stage: Stage, { name, stack }: Lambda): string {
  const what = `WARNING: ${labelOf(stage)} does not run, because ${labelOf(stack.unit)} also has a function named ${name} here, with other variables.`;
  return `${what} ${howToRunAlone(stack.unit, stage)}`;
}
