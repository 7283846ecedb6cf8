import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** Empty if the shell is not installed. */
export const [bash = '', zsh = ''] = ['bash', 'zsh'].map((name) =>
  (process.env['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, name))
    .find(existsSync),
);

/** A default zsh at its prompt. With its line editor or job control, it would take over the terminal that runs the tests. */
export const ZSH_PROMPT = ['-f', '-i', '--no-zle', '--no-monitor'];
