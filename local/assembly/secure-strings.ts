import type { App } from '../app.ts';
import { variablesOf } from './functions.ts';
import { Resolver, type Site } from './resolver.ts';
import type { Stack } from './stacks.ts';

/** The warning for the variables that refer to a SecureString, if there are any. They work only on a laptop. */
export function secureStringsWarning(stacks: readonly Stack[], site: Site, app: App): string[] {
  const resources = new Resolver(stacks, site).resources();
  const lines = app.functions.flatMap(({ name, shortName = name }) => {
    const resource = resources.find((each) => each.type === 'AWS::Lambda::Function' && each.name === name);
    if (resource === undefined) return [];
    return Object.entries(variablesOf(resource))
      .filter(([, value]) => String(value).includes('{{resolve:ssm-secure:'))
      .map(([variable]) => `  ${shortName}: ${variable}`);
  });
  if (lines.length === 0) return [];
  const warning = [
    'WARNING: CloudFormation refuses to deploy these variables, because they have an ssm-secure reference:',
    ...lines,
    "Pass the parameter's name instead, let the function read it, and call GetParameter with WithDecryption.",
  ];
  return [warning.join('\n')];
}
