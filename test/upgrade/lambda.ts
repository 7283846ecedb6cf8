/** Stand-ins on loopback for Lambda's Invoke, Secrets Manager and a custom resource's response URL. */
import { execFile } from 'node:child_process';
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

/** Runs a handler once. The CDK's provider always replies to port 443, so its seam for tests gets our port. */
const RUNTIME = `
const [file, name, json] = process.argv.slice(1);
const [event, end] = [JSON.parse(json), Date.now() + 150_000];
const code = file.endsWith('.js') ? require(file) : import(require('node:url').pathToFileURL(file));
if (code.external)
  code.external.sendHttpRequest = ({ method }, body) => fetch(event.ResponseURL, { method, body });
Promise.resolve(code)
  .then((module) => module[name](event, { awsRequestId: 'test', getRemainingTimeInMillis: () => end - Date.now() }))
  .then((answer) => ({ answer }), (error) => ({ error: error.message }))
  .then((result) => process.stdout.write('\\n' + JSON.stringify(result), () => process.exit(0)));`;

export class Lambda {
  readonly functions = new Map<string, Code>();
  readonly secrets = new Map<string, object>();
  readonly #replies: string[] = [];
  #environment: Record<string, string | undefined> = {};
  #responseUrl = '';
  #versions = 0;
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
    const version = `${arn}:${++this.#versions}`;
    this.functions.set(version, this.#code(arn));
    return version;
  }

  async invoke(arn: string, event: unknown): Promise<unknown> {
    const { folder, handler, variables } = this.#code(arn);
    const [module = '', name = ''] = handler.split('.');
    const file = join(folder, module === 'index' ? 'index.mjs' : `${module}.js`);
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ['-e', RUNTIME, file, name, JSON.stringify(event)],
      {
        env: { ...this.#relocated(variables), ...this.#environment },
      },
    );
    const { answer, error } = JSON.parse(stdout.split('\n').at(-1) ?? '');
    if (error !== undefined) throw new Error(error);
    return answer;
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
