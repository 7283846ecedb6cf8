import { expect, it } from 'vitest';
import { makeProgram } from '../../cli/program.ts';

/** Parses a command line without running its command. */
function parse(...args: string[]) {
  const program = makeProgram();
  const seen = { output: '', ending: '', values: [] as unknown[] };
  const write = (text: string) => {
    seen.output += text;
  };
  for (const command of [program, ...program.commands])
    command.configureOutput({ writeOut: write, writeErr: write });
  for (const command of program.commands) command.action(() => {});
  try {
    program.parse(args, { from: 'user' });
  } catch (error) {
    seen.ending = (error as { code: string }).code;
  }
  seen.values = program.commands.flatMap((command) =>
    [...command.args, ...Object.values(command.opts())].flat(),
  );
  return seen;
}

it('gives every option a value that begins like the version flag', () => {
  for (const command of makeProgram().commands) {
    for (const { long = '' } of command.options.filter(({ required }) => required)) {
      const { ending, values } = parse(command.name(), long, '-V3k9');
      // An option that takes only numbers, times or choices refuses it.
      if (ending !== 'commander.invalidArgument')
        expect(values, `${command.name()} ${long}`).toContain('-V3k9');
    }
  }
});

it.for(['-V', '--version', 'status -V', 'help -V', 'erase --key -V3k9 --version'])(
  'prints the version for %s',
  (line) => {
    expect(parse(...line.split(' '))).toMatchObject({ output: `${makeProgram().version()}\n` });
  },
);

it.for([
  ['erse --key -V3k9', 'commander.unknownCommand'],
  ['--json erase --key -V3k9', 'commander.unknownOption'],
  ['erase --reason --version', 'RELAYBOX_USAGE'],
  ['erase --reason r --key -V', 'RELAYBOX_USAGE'],
  ['find --jsno -- -V', 'commander.unknownOption'],
] as const)('does not answer the mistake %s with the version', ([line, ending]) => {
  expect(parse(...line.split(' ')).ending).toBe(ending);
});

it.for(['find', 'trace', 'show'])('%s says how to pass a text that begins with a dash', (command) => {
  expect(parse(command, '-V3k9').output).toContain('put it last, after "--"');
  for (const text of ['-V3k9', '-V', '--help'])
    expect(parse(command, '--', text)).toMatchObject({ ending: '', values: expect.arrayContaining([text]) });
});
