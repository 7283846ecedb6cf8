/** Stand-ins on loopback for Lambda's Invoke, Secrets Manager and a custom resource's response URL. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { fakeLambda } from '../support/cli.ts';
import { serveSecrets } from '../support/secrets-manager.ts';

/** A function or one of its versions. */
export interface Code {
  readonly folder: string;
  readonly handler: string;
  readonly variables: Readonly<Record<string, string>>;
}

/** A custom resource's answer to CloudFormation. */
export interface Reply {
  readonly Status: string;
  readonly Reason: string;
  readonly PhysicalResourceId: string;
}

/** CloudFormation refuses a longer reply. */
const REPLY_BYTES = 4096;

/** Loads a handler. The CDK's provider always replies to port 443, so its seam for tests gets our port. */
const RUNTIME = `
const [file, name, json, identity] = process.argv.slice(1);
const event = JSON.parse(json);
const code = file.endsWith('.js') ? require(file) : import(require('node:url').pathToFileURL(file));
if (code.external)
  code.external.sendHttpRequest = ({ method }, body) => fetch(event.ResponseURL, { method, body });
const invoke = (end = Date.now() + 150_000) => Promise.resolve(code)
  .then((module) => module[name](event, { ...JSON.parse(identity), getRemainingTimeInMillis: () => end - Date.now() }))
  .then((answer) => ({ answer }), (error) => ({ error: error.message }));`;

const ONCE = `${RUNTIME}
invoke().then((result) => process.stdout.write('\\n' + JSON.stringify(result), () => process.exit(0)));`;

/** One warm instance, which ends when its parent disconnects. */
const AGAIN_AND_AGAIN = `${RUNTIME}
process.on('message', () => invoke().then((result) => process.send(result))).on('disconnect', () => process.exit(0));`;

/** A function's instance under steady traffic. */
export interface Busy {
  /** Each invocation's answer or error so far. */
  readonly results: readonly { answer?: unknown; error?: string }[];
  /** Resolves after the invocation that is under way. */
  stop(): Promise<void>;
}

export class Lambda {
  readonly functions = new Map<string, Code>();
  readonly secrets = new Map<string, object>();
  readonly #replies: string[] = [];
  #environment: Record<string, string | undefined> = {};
  #responseUrl = '';
  readonly #versions = new Map<string, number>();
  readonly #address: object | undefined;

  /** @param address takes the place of the database that the functions' settings name */
  constructor(address?: object) {
    this.#address = address;
  }

  /** Serves until the test ends. Any secret that no stack has created is the administrator's. */
  async start(administrator: object): Promise<this> {
    await serveSecrets((id) => this.secrets.get(id) ?? administrator);
    const api = await fakeLambda((name, event) => this.invoke(name, event));
    const responses = createServer(async (request, response) => {
      this.#replies.push(await text(request));
      response.end();
    });
    await once(responses.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(async () => {
      responses.close().closeAllConnections();
      await api.stop();
    });
    this.#responseUrl = `http://127.0.0.1:${(responses.address() as AddressInfo).port}/`;
    this.#environment = {
      ...api.env,
      AWS_ENDPOINT_URL: api.env['AWS_ENDPOINT_URL_LAMBDA'],
      AWS_ENDPOINT_URL_SECRETS_MANAGER: process.env['AWS_ENDPOINT_URL_SECRETS_MANAGER'],
      AWS_EC2_METADATA_DISABLED: 'true',
      // Lambda's runtime brings the SDK.
      NODE_PATH: join(import.meta.dirname, '../../node_modules'),
    };
    return this;
  }

  /** Freezes a function's code and variables, and answers the version's ARN. */
  publish(arn: string): string {
    this.#versions.set(arn, (this.#versions.get(arn) ?? 0) + 1);
    const version = `${arn}:${this.#versions.get(arn)}`;
    this.functions.set(version, this.#code(arn));
    return version;
  }

  async invoke(arn: string, event: unknown): Promise<unknown> {
    const { args, env } = this.#command(ONCE, arn, event);
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    const { answer, error } = JSON.parse(stdout.split('\n').at(-1) ?? '');
    if (error !== undefined) throw new Error(error);
    return answer;
  }

  /** Invokes a function's present code without a break, also after a deployment has replaced it. */
  keepBusy(arn: string, event: unknown): Busy {
    const { args, env } = this.#command(AGAIN_AND_AGAIN, arn, event);
    const instance = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
    const [results, ended] = [[] as Busy['results'][number][], once(instance, 'exit')];
    let stopped = false;
    instance.on('message', (result: Busy['results'][number]) => {
      results.push(result);
      setTimeout(() => (stopped ? instance.disconnect() : instance.send('next')), 5);
    });
    instance.send('next');
    const stop = async () => {
      stopped = true;
      await ended;
    };
    onTestFinished(stop);
    return { results, stop };
  }

  #command(script: string, arn: string, event: unknown) {
    const { folder, handler, variables } = this.#code(arn);
    const [module = '', name = ''] = handler.split('.');
    const file = join(folder, module === 'index' ? 'index.mjs' : `${module}.js`);
    const [functionName, functionVersion = '$LATEST'] = arn.split(':').slice(5);
    const identity = { awsRequestId: 'test', functionName, functionVersion };
    return {
      args: ['-e', script, file, name, JSON.stringify(event), JSON.stringify(identity)],
      env: { ...this.#relocated(variables), ...this.#environment },
    };
  }

  /** Sends a custom resource's provider an event, and answers what it put to the response URL. */
  async provide(arn: string, event: object): Promise<Reply> {
    await this.invoke(arn, { ...event, ResponseURL: this.#responseUrl });
    const reply = this.#replies.pop();
    if (reply === undefined || Buffer.byteLength(reply) > REPLY_BYTES)
      throw new Error(`No usable reply: ${reply}`);
    return JSON.parse(reply);
  }

  #relocated(variables: Code['variables']): Code['variables'] {
    const database = variables['RELAYBOX_DATABASE'];
    if (database === undefined || this.#address === undefined) return variables;
    // A cluster's port is an attribute, which is an ARN here.
    const settings = JSON.parse(database.replace(/"port":[^,]+,/, ''));
    return { ...variables, RELAYBOX_DATABASE: JSON.stringify({ ...settings, ...this.#address }) };
  }

  #code(arn: string): Code {
    const code = this.functions.get(arn);
    if (code === undefined) throw new Error(`Function not found: ${arn}`);
    return code;
  }
}
