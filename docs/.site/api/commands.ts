/** The reference's page of the commands. It shows each `--help`, with the shared options only once. */
import { type Command, Help, type Option } from 'commander';
import { makeProgram } from '../../../cli/program.ts';

const WIDTH = 110;

export function commandsPage(): string {
  // An empty variable would be missing from the help.
  for (const name of Object.keys(process.env)) if (name.startsWith('RELAYBOX_')) delete process.env[name];
  const program = makeProgram();
  const { commands } = program;
  const help = new Help();
  const connecting = commands.filter((command) => command.name() !== 'local');
  const isShared = (option: Option): boolean =>
    connecting.every((command) => help.visibleOptions(command).some((other) => isSame(option, other)));
  const shared = help.visibleOptions(connecting[0]).filter(isShared);
  const ownOptions = (command: Command): Option[] =>
    help.visibleOptions(command).filter((option) => !isShared(option));

  return [
    '# Commands',
    'This page has the `--help` of each command. [The command line and the console](../commands.md) explains how to connect, and how to use the commands in a script.',
    table('Command', commands, (command) => [
      `[\`${command.name()}\`](#${command.name()})`,
      command.description(),
    ]),
    '## Shared options',
    'Every command except `local` takes these options, in addition to its own.',
    table('Option', shared, (option) => [`\`${option.flags}\``, help.optionDescription(option)]),
    ...commands.flatMap((command) => [`## ${command.name()}`, helpBlock(command, ownOptions)]),
  ].join('\n\n');
}

function isSame(one: Option, other: Option): boolean {
  return one.flags === other.flags && one.description === other.description;
}

function table<Row>(title: string, rows: readonly Row[], cellsOf: (row: Row) => string[]): string {
  const lines = [[title, 'What it does'], ['---', '---'], ...rows.map(cellsOf)];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

function helpBlock(command: Command, visibleOptions: (command: Command) => Option[]): string {
  let text = '';
  // Unlike `helpInformation`, `outputHelp` includes the notes and the examples.
  command.configureOutput({ writeOut: (part) => (text += part) });
  command.configureHelp({ helpWidth: WIDTH, visibleOptions }).outputHelp();
  // GitHub does not wrap the long lines of a block.
  return `\`\`\`text\n${new Help().boxWrap(text.trim(), WIDTH)}\n\`\`\``;
}
