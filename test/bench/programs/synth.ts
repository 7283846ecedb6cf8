// A CDK app with a function for each entry in its arguments. It prints the CPU time of its synth, in milliseconds.
import { readdirSync, readFileSync } from 'node:fs';
import { App, Stack } from 'aws-cdk-lib';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { NodejsFunction } from 'aws-cdk-lib/aws-lambda-nodejs';
import { handlerCode } from '../../../infra/constructs/bundling/handler-code.ts';

const MS_PER_TICK = 10;

/** Of a process, its ended children and those that still run. Nothing waits for esbuild's process, so Node's own count misses it. */
function cpuMsOf(pid: string): number {
  const read = (file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');
  const ticks = read('stat')
    .replace(/^.*\) /, '')
    .split(' ')
    .slice(11, 15);
  const children = readdirSync(`/proc/${pid}/task`).flatMap(
    (task) => read(`task/${task}/children`).match(/\d+/g) ?? [],
  );
  const times = [...ticks.map((each) => Number(each) * MS_PER_TICK), ...children.map(cpuMsOf)];
  return times.reduce((sum, ms) => sum + ms, 0);
}

const [bundler, ...entries] = process.argv.slice(2);
const app = new App({ outdir: 'cdk.out' });
const stack = new Stack(app, 'Shop');
const runtime = lambda.Runtime.NODEJS_24_X;
for (const [n, entry] of entries.entries()) {
  if (bundler === 'NodejsFunction') new NodejsFunction(stack, `Step${n}`, { entry, runtime });
  else
    new lambda.Function(stack, `Step${n}`, { code: handlerCode(entry), handler: 'index.handler', runtime });
}
app.synth();
console.log(cpuMsOf('self'));
