import { symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { App, Stack, Stage } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { assemblyReader } from '../../../local/assembly/reader.ts';
import { wholeAssembly } from '../../../local/assembly/stage-folders.ts';
import { projectFolder } from '../../support/project-folder.ts';

const SITE = { sqsUrl: 'http://127.0.0.1:1', shared: false };

/** An app with one stage, which has the stage `Eu` in it. */
function synth(project: string, stage = 'Dev'): string {
  const app = new App({ outdir: join(project, 'cdk.out') });
  new Stack(new Stage(new Stage(app, stage), 'Eu'), 'Shop');
  return app.synth().directory;
}

test.each(['', 'assembly-Dev', 'assembly-Dev/', 'assembly-Dev/assembly-Dev-Eu'])(
  'the synth for cdk.out/%s goes to cdk.out',
  (folder) => {
    const whole = synth(projectFolder({}));
    expect(resolve(wholeAssembly(join(whole, folder)))).toBe(whole);
  },
);

test("a link to a stage's folder leads to its app", () => {
  const project = projectFolder({});
  const whole = synth(project);
  symlinkSync(join(whole, 'assembly-Dev'), join(project, 'dev'), 'junction');
  expect(resolve(wholeAssembly(join(project, 'dev')))).toBe(whole);
});

test.each(['assembly-out', 'missing'])(
  "%s is no stage, so a web app's manifest beside it is safe",
  (name) => {
    const project = projectFolder({
      'manifest.json': '{ "name": "Shop" }',
      'assembly-out/manifest.json': '{}',
    });
    expect(wholeAssembly(join(project, name))).toBe(join(project, name));
  },
);

test.each(['assembly-Dev', 'assembly-Dev/assembly-Dev-Eu'])(
  '%s gets one warning once the synth no longer makes it',
  (folder) => {
    const project = projectFolder({});
    const said: string[] = [];
    const read = assemblyReader(join(synth(project), folder), SITE, project, (line) => said.push(line));
    read();
    expect(said).toEqual([]);
    synth(project, 'Test');
    read();
    read();
    expect(said).toEqual([expect.stringMatching(/^WARNING: The last synth did not make .*assembly-Dev/)]);
  },
);

test("a stage's folder finds the lookups in its project's context", () => {
  const context = { 'ssm:account=1:parameterName=/url:region=eu-west-1': 'from-aws' };
  const project = projectFolder({ 'cdk.context.json': JSON.stringify(context) });
  const site = { ...SITE, secrets: new Map([['/url', 'for-tests']]) };
  const said: string[] = [];
  assemblyReader(join(synth(project), 'assembly-Dev'), site, project, (line) => said.push(line))();
  expect(said).toEqual([expect.stringContaining('valueFromLookup')]);
});
