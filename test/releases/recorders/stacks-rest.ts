import type { Recorder } from '../build.ts';
import { others, templates } from '../stacks.ts';

// The stacks use made-up ids such as `vpc-1`, which CloudFormation's rules refuse.
process.env['CDK_VALIDATION'] = 'false';

/** The logical ids and replacement-forcing properties of the resources that stacks.json leaves out. */
export const record: Recorder = async ({ folder }) => {
  const stacks = Object.entries(await templates(folder)).map(([name, resources]) => [
    name,
    others(resources),
  ]);
  return { 'stacks-rest.json': `${JSON.stringify(Object.fromEntries(stacks), null, 2)}\n` };
};
