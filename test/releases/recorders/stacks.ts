import type { Recorder } from '../build.ts';
import { statefulResources } from '../stacks.ts';

// The stacks use made-up ids such as `vpc-1`, which CloudFormation's rules refuse. The tests turn those rules off too.
process.env['CDK_VALIDATION'] = 'false';

/** The logical ids and replacement-forcing properties of the release's stateful resources. */
export const record: Recorder = async ({ folder }) => ({
  'stacks.json': `${JSON.stringify(await statefulResources(folder), null, 2)}\n`,
});
