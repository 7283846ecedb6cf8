import { installTools } from '../support/tools.ts';

export default function setup(): void {
  installTools('test/tracers/.vendors');
}
