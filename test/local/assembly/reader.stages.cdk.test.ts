import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import {
  App,
  CfnOutput,
  CustomResource,
  type Environment,
  aws_events as events,
  Fn,
  aws_lambda as lambda,
  NestedStack,
  Stack,
  Stage,
  aws_s3 as s3,
  aws_secretsmanager as secrets,
  aws_sns as sns,
  aws_sqs as sqs,
  aws_ssm as ssm,
  aws_events_targets as targets,
} from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { describe, expect, test } from 'vitest';
import { Database, Destination, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { assemblyReader } from '../../../local/assembly/reader.ts';
import { scratchFolder } from '../../support/scratch.ts';

const DEV = { account: '111111111111', region: 'eu-west-1' };
const PROD = { account: '222222222222', region: 'eu-west-1' };
const US = { ...DEV, region: 'us-east-2' };

type Props = (stack: Stack) => Partial<RelayboxProps>;
type Envs = readonly (Environment | undefined)[];

const hosted = (stack: Stack, hostname: string): Database =>
  Database.fromSecret(secrets.Secret.fromSecretNameV2(stack, 'Secret', 'db'), {
    hostname,
    databaseName: 'shop',
  });

function service(stack: Stack, props: Props): void {
  const host = `${stack.node.path.replaceAll('/', '.')}.invalid`;
  const given = props(stack);
  const database = given.database ?? hosted(stack, host);
  new Relaybox(stack, 'Relaybox', { source: 'shop', monitoring: { enabled: false }, ...given, database });
}

function inline(scope: Construct, id: string, environment: Record<string, string>, functionName?: string) {
  const code = lambda.Code.fromInline('exports.handler = () => 1');
  const runtime = lambda.Runtime.NODEJS_24_X;
  return new lambda.Function(scope, id, {
    runtime,
    handler: 'index.handler',
    code,
    environment,
    functionName,
  });
}

function read(folder: string) {
  const said: string[] = [];
  const site = { sqsUrl: 'http://127.0.0.1:1', shared: false };
  const { functions } = assemblyReader(folder, site, scratchFolder(), (line) => said.push(line))();
  return {
    functions,
    warnings: said.filter((line) => line.includes('alone')),
    variables: (name: string) => functions.flatMap(({ env }) => env[name] ?? []),
  };
}

function start(build: (app: App) => void, outdir = scratchFolder()) {
  const app = new App({ outdir });
  build(app);
  return read(app.synth().directory);
}

/** The stages Dev and Prod. */
function stages(build: (stage: Stage, id: string) => void, envs: Envs = [DEV, PROD], outdir?: string) {
  return start((app) => {
    for (const [place, id] of ['Dev', 'Prod'].entries()) build(new Stage(app, id, { env: envs[place] }), id);
  }, outdir);
}

const copies = (props: Props, envs?: Envs, outdir?: string) =>
  stages((stage) => service(new Stack(stage, 'Shop'), props), envs, outdir);

/** The folders that a warning offers, as a shell reads them. */
function offered(warning = ''): string[] {
  const words = [...warning.matchAll(/^ {2}--app (.*)$/gm)].map(([, word]) => word);
  return words.map((word) => resolve(execFileSync('sh', ['-c', `printf %s ${word}`], { encoding: 'utf8' })));
}

const toBus = (bus: events.IEventBus) => ({
  destinations: { out: Destination.eventBus(bus, { keyed: false }) },
});
const toQueue = (queue: sqs.IQueue) => ({
  destinations: { out: Destination.queue(queue, { keyed: false }) },
});
const namedBus: Props = (stack) => toBus(new events.EventBus(stack, 'Bus', { eventBusName: 'shop' }));

function listensFor(source: string): Props {
  return (stack) => {
    const rule = new events.Rule(stack, 'Rule', { eventPattern: { source: [source] } });
    rule.addTarget(new targets.SqsQueue(new sqs.Queue(stack, 'In')));
    return {};
  };
}

describe('two stages of one service', () => {
  test.each<[string, string, Props]>([
    ['a bus of one name', 'the bus shop', namedBus],
    [
      'the default bus',
      'the bus default',
      (stack) => toBus(events.EventBus.fromEventBusName(stack, 'Bus', 'default')),
    ],
    ['a rule on the default bus', 'the bus default', listensFor('billing')],
    [
      'a queue of one name',
      'the queue out',
      (stack) => toQueue(new sqs.Queue(stack, 'Out', { queueName: 'out' })),
    ],
    [
      'an imported queue',
      'the queue out',
      (stack) =>
        toQueue(sqs.Queue.fromQueueArn(stack, 'Out', stack.formatArn({ service: 'sqs', resource: 'out' }))),
    ],
    [
      'a topic of one name',
      'the topic out',
      (stack) => ({
        destinations: {
          out: Destination.topic(new sns.Topic(stack, 'Out', { topicName: 'out' }), {
            format: 'relaybox',
            keyed: false,
          }),
        },
      }),
    ],
    [
      'their host in a parameter of one name',
      'the database shop',
      (stack) => ({
        database: hosted(stack, ssm.StringParameter.valueForStringParameter(stack, '/db/host')),
      }),
    ],
  ])('both run with %s, and get a warning', (_, shared, props) => {
    const { warnings, functions } = copies(props);
    const both = 'Dev (111111111111, eu-west-1) and Prod (222222222222, eu-west-1)';
    expect(warnings).toEqual([expect.stringContaining(`WARNING: ${both} share ${shared} `)]);
    expect(functions.filter(({ role }) => role === 'maintain')).toHaveLength(2);
  });

  test.each<[string, Envs]>([
    ['in two regions', [DEV, US]],
    ['without an env', []],
  ])('get the warning %s', (_, envs) => {
    expect(copies(namedBus, envs).warnings).toHaveLength(1);
  });

  test.each<[string, Props, Envs?]>([
    ['with generated names', (stack) => toBus(new events.EventBus(stack, 'Bus'))],
    ['in one account and region, where they meet on AWS too', namedBus, [DEV, DEV]],
    ["with rules for AWS's own events", listensFor('aws.s3')],
    [
      'with an alarm topic of one name',
      (stack) => ({ monitoring: {}, alarmTopic: new sns.Topic(stack, 'Alarms', { topicName: 'alarms' }) }),
    ],
  ])('get no warning %s', (_, props, envs) => {
    expect(copies(props, envs).warnings).toEqual([]);
  });

  test('can each run alone with the --app of the warning, also on a path with a space', () => {
    const { warnings } = copies(namedBus, undefined, join(scratchFolder(), "Jo's shop"));
    const alone = offered(warnings[0]).map(read);
    expect(alone.map((each) => each.warnings)).toEqual([[], []]);
    expect(alone.map((each) => [...new Set(each.variables('RELAYBOX_SOURCE'))])).toEqual([
      ['shop'],
      ['shop'],
    ]);
    expect(offered(warnings[0]).map((folder) => folder.split('-').at(-1))).toEqual(['Dev', 'Prod']);
  });

  test('are told that --app does not synthesise at the start', () => {
    expect(copies(namedBus).warnings[0]).toContain('run "cdk synth" before');
  });

  test('are offered no folder that holds both', () => {
    const { warnings } = start((app) => {
      const outer = new Stage(app, 'Eu', { env: DEV });
      service(new Stack(outer, 'Shop'), namedBus);
      service(new Stack(new Stage(outer, 'Us', { env: US }), 'Shop'), namedBus);
    });
    expect(offered(warnings[0])).toEqual([expect.stringMatching(/assembly-Eu-Us$/)]);
  });

  test('get other advice if they are plain stacks', () => {
    const { warnings } = start((app) => {
      service(new Stack(app, 'Dev', { env: DEV }), namedBus);
      service(new Stack(app, 'Prod', { env: PROD }), namedBus);
    });
    expect(warnings).toEqual([expect.stringMatching(/Dev .* and Prod .*create only its stacks\. .*--url/s)]);
  });
});

test('two services on one bus get no warning', () => {
  const { warnings } = stages((stage, source) =>
    service(new Stack(stage, 'Shop'), (stack) => ({ ...namedBus(stack), source })),
  );
  expect(warnings).toEqual([]);
});

describe("a stage whose function has the name of an earlier stage's", () => {
  const shop = (scope: Construct, id = 'Shop') => new Stack(scope, id, { stackName: 'shop' });

  test.each<[string, (stage: Stage, STAGE: string) => unknown, Envs?]>([
    ['a stack of one name', (stage, STAGE) => inline(shop(stage), 'Api', { STAGE })],
    ['no env', (stage, STAGE) => inline(shop(stage), 'Api', { STAGE }), []],
    ['a nested stack', (stage, STAGE) => inline(new NestedStack(shop(stage), 'Inner'), 'Api', { STAGE })],
    ['a functionName', (stage, STAGE) => inline(new Stack(stage, 'Shop'), 'Api', { STAGE }, 'api')],
  ])('is left out, with %s', (_, build, envs) => {
    const { warnings, variables } = stages(build, envs);
    expect(variables('STAGE')).toEqual(['Dev']);
    expect(warnings).toEqual([expect.stringMatching(/^WARNING: Prod .*does not run/)]);
    expect(offered(warnings[0]).map((folder) => read(folder).variables('STAGE'))).toEqual([
      ['Dev'],
      ['Prod'],
    ]);
  });

  test('is left out if both are plain stacks', () => {
    const { warnings, variables } = start((app) => {
      for (const STAGE of ['Dev', 'Prod']) inline(shop(app, STAGE), 'Api', { STAGE });
    });
    expect(variables('STAGE')).toEqual(['Dev']);
    expect(warnings).toEqual([expect.stringMatching(/^WARNING: Prod does not run/)]);
  });

  test('takes no other plain stack of its account and region with it', () => {
    const { warnings, variables } = start((app) => {
      inline(new Stack(app, 'Shop', { env: DEV }), 'Api', { STAGE: 'Shop' });
      for (const [STAGE, env] of Object.entries({ OpsUs: US, OpsEu: DEV }))
        inline(new Stack(app, STAGE, { env }), 'Slack', { STAGE }, 'alarms-to-slack');
    });
    expect(variables('STAGE')).toEqual(['Shop', 'OpsUs']);
    expect(warnings).toEqual([expect.stringMatching(/^WARNING: OpsEu .*does not run/)]);
  });

  test("runs if that function's code is in a bucket, so that it never runs here", () => {
    const { warnings, variables } = stages((stage, STAGE) => {
      const stack = new Stack(stage, 'Shop');
      inline(stack, 'Api', { STAGE });
      new lambda.Function(stack, 'Forwarder', {
        functionName: 'forwarder',
        runtime: lambda.Runtime.NODEJS_24_X,
        handler: 'index.handler',
        code: lambda.Code.fromBucket(s3.Bucket.fromBucketName(stack, 'Code', 'code'), 'forwarder.zip'),
        environment: { STAGE },
      });
    });
    expect([variables('STAGE'), warnings]).toEqual([['Dev', 'Prod'], []]);
  });

  test('runs if that function has the same variables', () => {
    const { warnings, variables } = stages((stage, STAGE) => {
      const stack = new Stack(stage, 'Shop');
      inline(stack, 'Api', { STAGE });
      inline(stack, 'Echo', STAGE === 'Dev' ? { ONE: '1', TWO: '2' } : { TWO: '2', ONE: '1' }, 'echo');
    });
    expect([variables('STAGE'), warnings]).toEqual([['Dev', 'Prod'], []]);
  });

  test('runs if that function only serves a custom resource, which never runs here', () => {
    const { warnings, variables } = stages((stage, STAGE) => {
      inline(new Stack(stage, 'Api'), 'Api', { STAGE });
      const stack = shop(stage);
      new CustomResource(stack, 'Seed', { serviceToken: inline(stack, 'Provider', { STAGE }).functionArn });
    });
    expect([variables('STAGE'), warnings]).toEqual([['Dev', 'Prod'], []]);
  });
});

describe('the first service', () => {
  const helper = (stack: Stack) => inline(stack, 'Chat', { CHAT: stack.node.path }, 'alarms-to-chat');

  function withService(stack: Stack): Stack {
    service(stack, () => ({}));
    return stack;
  }

  function edgeAndShop(scope: Construct, account = DEV.account): void {
    helper(new Stack(scope, 'Edge', { env: { account, region: 'us-east-1' } }));
    helper(withService(new Stack(scope, 'Shop', { env: { ...DEV, account } })));
  }

  test.each<[string, (app: App) => Construct]>([
    ['in a stage', (app) => new Stage(app, 'Prod')],
    ['in the app itself', (app) => app],
  ])('runs beside an earlier edge stack with a function of the same name, %s', (_, scopeIn) => {
    const { warnings, functions } = start((app) => edgeAndShop(scopeIn(app)));
    expect(functions.filter(({ role }) => role === 'maintain')).toHaveLength(1);
    expect(functions.findLast(({ name }) => name === 'alarms-to-chat')?.env['CHAT']).toMatch(/Shop$/);
    expect(warnings).toEqual([]);
  });

  test('runs beside an earlier stack without a service if neither has an env', () => {
    const { functions } = start((app) => {
      helper(new Stack(app, 'Edge'));
      helper(withService(new Stack(app, 'Shop')));
      new Stack(app, 'Audit', { env: PROD });
    });
    expect(functions.filter(({ role }) => role === 'maintain')).toHaveLength(1);
  });

  test("runs with its edge stack, and a later stage's copies of both do not", () => {
    const { variables } = stages((stage) => edgeAndShop(stage, stage.account));
    expect(variables('CHAT')).toEqual(['Dev/Edge', 'Dev/Shop']);
  });

  test('keeps the variables of its second stack, also if a later stage has another source', () => {
    const { variables } = stages((stage, source) => {
      service(new Stack(stage, 'Shop'), () => ({ source }));
      helper(new Stack(stage, 'Edge', { env: { region: 'us-east-1' } }));
    });
    expect(variables('CHAT')).toEqual(['Dev/Edge']);
  });

  test.each([[['DevApi', 'DevWorkers', 'Prod']], [['DevApi', 'Prod', 'DevWorkers']]])(
    'is that of the first stage, if the stacks are %j',
    (ids) => {
      const { warnings, variables } = start((app) => {
        for (const id of ids) {
          const stack = new Stack(app, id, { env: id === 'Prod' ? PROD : DEV });
          if (id !== 'DevWorkers') helper(stack);
          if (id !== 'DevApi') withService(stack);
        }
      });
      expect(variables('CHAT')).toEqual(['DevApi']);
      expect(warnings).toEqual([expect.stringMatching(/^WARNING: Prod .*does not run/)]);
    },
  );
});

describe('a stack imports', () => {
  const exportFrom = (scope: Construct, value: string) =>
    new CfnOutput(new Stack(scope, 'Platform'), 'Name', { value, exportName: 'name' });
  const importTo = (scope: Construct) =>
    inline(new Stack(scope, 'Shop'), 'Api', { NAME: Fn.importValue('name') });

  test.each<[Envs]>([[[DEV, PROD]], [[]]])('from its own stage first, with the envs %j', (envs) => {
    const { variables } = stages((stage, id) => [exportFrom(stage, id), importTo(stage)], envs);
    expect(variables('NAME')).toEqual(['Dev', 'Prod']);
  });

  test('from another stage of its own account and region next', () => {
    const { variables } = start((app) => {
      for (const [id, env] of Object.entries({ Dev: DEV, Prod: PROD })) {
        exportFrom(new Stage(app, `${id}Platform`, { env }), id);
        importTo(new Stage(app, id, { env }));
      }
    });
    expect(variables('NAME')).toEqual(['Dev', 'Prod']);
  });

  test('from any stage last', () => {
    const { variables } = stages((stage, id) => (id === 'Dev' ? exportFrom(stage, id) : importTo(stage)));
    expect(variables('NAME')).toEqual(['Dev']);
  });

  test('a value that the names of its own exports contain', () => {
    const { variables } = start((app) => {
      exportFrom(app, 'dev');
      for (const id of ['One', 'Two']) {
        const stack = new Stack(app, id, { env: DEV });
        new CfnOutput(stack, 'Url', { value: `url of ${id}`, exportName: `${Fn.importValue('name')}-${id}` });
        inline(stack, 'Api', { NAME: Fn.importValue(id === 'One' ? 'name' : 'dev-One') });
      }
    });
    expect(variables('NAME')).toEqual(['dev', 'url of One']);
  });

  test("a stack's output from the region that it names", () => {
    const { variables } = start((app) => {
      const eu = new Stack(app, 'Eu', { stackName: 'platform', env: DEV });
      new CfnOutput(new Stack(app, 'Us', { stackName: 'platform', env: US }), 'Name', { value: 'central' });
      const NAME = Fn.getStackOutput('platform', 'Name', US.region);
      new CfnOutput(eu, 'Name', { value: `copy of ${NAME}` });
      inline(new Stack(app, 'Shop', { env: DEV }), 'Api', { NAME });
    });
    expect(variables('NAME')).toEqual(['central']);
  });

  test("a stack's output from the account of the role that it names", () => {
    const { variables } = start((app) => {
      for (const [value, env] of Object.entries({
        Own: DEV,
        Us: { ...PROD, region: US.region },
        Partner: PROD,
      }))
        new CfnOutput(new Stack(app, value, { stackName: 'platform', env }), 'Name', { value });
      const role = `arn:aws:iam::${PROD.account}:role/outputs`;
      inline(new Stack(app, 'Shop', { env: DEV }), 'Api', {
        NAMED: Fn.getStackOutput('platform', 'Name', PROD.region, role),
        OWN_REGION: Fn.getStackOutput('platform', 'Name', undefined, role),
      });
    });
    expect([variables('NAMED'), variables('OWN_REGION')]).toEqual([['Partner'], ['Partner']]);
  });

  test("a stack's output from its own stage, also in another region", () => {
    const { variables } = stages((stage, value) => {
      const platform = new Stack(stage, 'Platform', { stackName: 'platform', env: { region: 'us-east-2' } });
      new CfnOutput(platform, 'Name', { value });
      inline(new Stack(stage, 'Shop'), 'Api', { NAME: Fn.getStackOutput('platform', 'Name', 'us-east-2') });
    });
    expect(variables('NAME')).toEqual(['Dev', 'Prod']);
  });
});
