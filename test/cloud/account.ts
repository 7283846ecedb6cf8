import { randomBytes } from 'node:crypto';
import { createInterface } from 'node:readline';
import { Aws, callersAccess, field } from './aws.ts';
import { interruption } from './interruption.ts';
import { keepSecret } from './secrets.ts';
import type { Stage } from './stage.ts';
import { must, textOf } from './steps.ts';

/** The idle trial. The test of the estimate checks this figure. */
export const PRICE_OF_A_DAY = '$1.80';
const BOOTSTRAP_VERSION = '/cdk-bootstrap/hnb659fds/version';
/** The CDK gets one fixed set of credentials (see `Programs`). Other callers outlast it in the CDK's roles. */
const ROOT_WARNING = `Warning: you are signed in as the root user, who cannot assume the CDK's roles. So one set of your credentials
must last for the whole deployment, and a set from "aws login" lasts only 15 minutes. The deployment would then
fail, and this test would destroy the stack. Sign in as an IAM user or role with administrator's rights instead.
`;

/** The caller's own account. This only reads, and throws unless the caller agrees to go on. */
export async function openAccount(cleanups: (() => unknown)[]): Promise<Stage> {
  const aws = new Aws(await callersAccess());
  cleanups.push(() => aws.close());
  const { region, endpoint } = aws.access;
  const caller = await aws.query('sts', 'GetCallerIdentity');
  const account = field(caller, 'Account');
  // Lambda keeps only the start of a longer name, and we find leftovers by this name.
  const stackName = `RelayboxTest-${randomBytes(4).toString('hex')}`;
  console.log(`This deploys Relaybox's trial, breaks it on purpose, and destroys it. Allow two hours.

  Account   ${account}
  Region    ${region}${endpoint ? `, at ${endpoint}` : ''}
  Stack     ${stackName}
  Price     about ${PRICE_OF_A_DAY} a day at the prices of us-east-1, until the stack is destroyed

The uploaded code stays in the CDK's bootstrap bucket. Your other resources are not touched.
`);
  must(
    await isBootstrapped(aws),
    `This region needs the CDK's bootstrap stack. Other apps share that stack, so create it yourself:\n\n  npx cdk bootstrap aws://${account}/${region}\n\nNothing was created.`,
  );
  if (field(caller, 'Arn').endsWith(':root')) console.log(ROOT_WARNING);
  must(await agrees('Type "yes" to create the stack: '), 'Nothing was created.');
  keepSecret(account);
  return { place: 'aws', aws, stackName, settings: {}, limitMinutes: 60 };
}

async function isBootstrapped(aws: Aws): Promise<boolean> {
  try {
    await aws.json('ssm', 'GetParameter', { Name: BOOTSTRAP_VERSION });
    return true;
  } catch (error) {
    if (textOf(error).includes('ParameterNotFound')) return false;
    throw error;
  }
}

/** Ctrl-C and the end of the input mean no. */
async function agrees(question: string): Promise<boolean> {
  if (interruption.aborted) return false;
  process.stdout.write(question);
  const lines = createInterface({ input: process.stdin, terminal: false, signal: interruption });
  const { value = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return /^y(?:es)?$/i.test(value.trim());
}
