import { makeProgram } from '../../cli/program.ts';

const { commands } = makeProgram();

const flags = (text: string): string[] => text.match(/--[a-z][a-z-]*/g) ?? [];
const optionsOf = (name: string): string[] =>
  commands
    .find((command) => command.name() === name)
    ?.options.filter(({ hidden }) => !hidden)
    .map(({ long }) => long ?? '') ?? [];

/** The calls of `relaybox` in these texts that use a flag which their command lacks. */
export function callsWithUnknownFlags(pages: readonly string[]): string[] {
  const wrong: string[] = [];
  for (const line of pages.join('\n').split('\n')) {
    for (const [call, name = '', rest = ''] of line.matchAll(/\brelaybox ([a-z]+)((?: +[^`#|]+)?)/g)) {
      const known = optionsOf(name);
      if (known.length > 0 && flags(rest).some((flag) => ![...known, '--help'].includes(flag)))
        wrong.push(call);
    }
  }
  return wrong;
}
