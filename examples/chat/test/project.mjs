// A copy of the chat, and the commands that its user runs in it.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Command } from '../../../tools/harness/process.mjs';
import { until } from '../../test/deployment.mjs';

export const TEMPLATE = fileURLToPath(new URL('..', import.meta.url));
export const PASSWORD = 'correct horse battery';
const PASSWORD_HASH =
  '$argon2id$v=19$m=19456,t=2,p=1$zQhoGKam8LL73aRp4H2nQA$Jqdxz111hyOEJQj9nmNCIkDRBzizDgWNaMVRvCcD9Ms';
const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('VIVARIUM_BINARY is not set: use check.sh');
const SOURCES = ['index.html', 'package.json', 'tsconfig.json', 'vite.config.ts', 'src', 'vivarium'];

/** The commands that all projects of this process have started. */
const commands = [];

/** The token, and any code, of the newest mail that `vivarium dev` has printed for an address. */
export function mailed(kind, address) {
  const line = new RegExp(
    `${kind} mail to "${address}"(?:, with the code (?<code>\\d+))?, for \\S+ (?<token>\\S+)\\n`,
    'g',
  );
  return until(`a ${kind} mail`, () => commands.flatMap(({ output }) => [...output.matchAll(line)]).at(-1)?.groups);
}

export class Project {
  #commands = [];
  adminKeyFile = 'vivarium/.dev/admin-key';

  /** The copy is below `test/` or `test/long/`, and uses the packages of the folders above it. It ends with the test. */
  constructor(t, { parent = 'test', sources = SOURCES } = {}) {
    const build = join(TEMPLATE, parent, 'build');
    mkdirSync(build, { recursive: true });
    this.folder = mkdtempSync(join(build, 'project-'));
    const filter = path => !path.endsWith('.dev');
    for (const name of sources) cpSync(join(TEMPLATE, name), this.path(name), { recursive: true, filter });
    mkdirSync(this.path('bin'));
    symlinkSync(BINARY, this.path('bin/vivarium'));
    // The tests must not reach a developer's own server, or take its settings.
    const inherited = Object.entries(process.env).filter(([name]) => !/^(VITE_)?VIVARIUM_/.test(name));
    const programs = [parent, '.'].map(folder => join(TEMPLATE, folder, 'node_modules/.bin'));
    this.env = {
      ...Object.fromEntries(inherited),
      PATH: [this.path('bin'), ...programs, process.env.PATH].join(delimiter),
      VIVARIUM_LISTEN: '127.0.0.1:0',
    };
    t.after(async () => {
      await Promise.all(this.#commands.map(command => command.stop()));
      rmSync(this.folder, { recursive: true, maxRetries: 3 });
    });
  }

  path(name) {
    return join(this.folder, name);
  }

  read(name) {
    return readFileSync(this.path(name), 'utf8');
  }

  write(name, text) {
    writeFileSync(this.path(name), text);
  }

  edit(name, from, to) {
    assert.ok(this.read(name).includes(from), `${name} has ${from}`);
    this.write(name, this.read(name).replace(from, to));
  }

  /** The output of a command that succeeds. */
  async run(program, ...args) {
    const result = await promisify(execFile)(program, args, { cwd: this.folder, env: this.env }).catch(error => {
      throw new Error(error.message + error.stdout);
    });
    return result.stdout;
  }

  /** Starts a command that keeps running. */
  start(program, ...args) {
    const command = new Command(program, args, { cwd: this.folder, env: this.env, isGroup: true });
    commands.push(command);
    this.#commands.push(command);
    return command;
  }

  /** Starts a command that serves the database. Later commands go to that server, and a later server takes its address. */
  async serve(program, ...args) {
    const server = this.start(program, ...args);
    this.url = await server.listens();
    const VIVARIUM_LISTEN = new URL(this.url).host;
    Object.assign(this.env, { VIVARIUM_LISTEN, VIVARIUM_URL: this.url, VITE_VIVARIUM_URL: this.url });
    return server;
  }

  /** The JSON of the response. */
  async post(path, body, token) {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
    return (await fetch(this.url + path, { method: 'POST', headers, body: JSON.stringify(body) })).json();
  }

  /** The data of an operation of the admin. */
  async admin(query, variables) {
    const { data, errors } = await this.post('/graphql', { query, variables }, this.read(this.adminKeyFile).trim());
    assert.equal(errors, undefined);
    return data;
  }

  /** The session of a new, verified user, whom the admin has created. Its key exempts the calls from rate limits. */
  async signUp(name) {
    const email = emailOf(name);
    const key = this.read(this.adminKeyFile).trim();
    const data = `{ email: "${email}", name: "${name}", verifiedAt: "${new Date().toISOString()}" }`;
    await this.admin(`mutation { createUser(data: ${data}) { user { id } } }`);
    const query = `mutation { setPasswordHash(user: "${email}", hash: "${PASSWORD_HASH}") }`;
    await this.post('/admin/graphql', { query }, key);
    return this.post('/auth/sign-in', { email, password: PASSWORD }, key);
  }
}

export const emailOf = name => `${name.toLowerCase()}@example.com`;
