// A user's machine: Node without Rust, an empty cache, and a registry on loopback.

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

export const HERE = fileURLToPath(new URL('..', import.meta.url));
/** Nothing takes this long unless it hangs. */
export const WAIT_MS_MAX = 300_000;

/** @type {(what: string, condition: () => unknown) => Promise<void>} */
export async function until(what, condition) {
  const deadline = Date.now() + WAIT_MS_MAX;
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, `never true: ${what}`);
    await setTimeout(100);
  }
}

/** @param {string} url */
export const answers = url => fetch(url).then(Boolean, () => false);

export async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  await once(server.close(), 'close');
  return port;
}

export class Machine {
  home = mkdtempSync(join(tmpdir(), 'vivarium-npm-'));
  /** @type {NodeJS.ProcessEnv} */
  #env;
  /** @type {(() => Promise<unknown>)[]} */
  #stops = [];

  constructor() {
    const bin = join(this.home, 'bin');
    mkdirSync(bin);
    for (const name of ['node', 'npm', 'npx', 'sh']) {
      symlinkSync(execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(), join(bin, name));
    }
    const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|VIVARIUM_|NODE_TEST_)/i.test(name));
    this.#env = { ...Object.fromEntries(inherited), PATH: bin, HOME: this.home, VIVARIUM_LISTEN: '127.0.0.1:0' };
  }

  /** Our packages come only from this registry. It gets all others from the one that npm is configured with. */
  async startRegistry() {
    const address = `127.0.0.1:${await freePort()}`;
    const uplink = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim();
    const config = {
      storage: join(this.home, 'registry'),
      max_body_size: '500mb',
      web: { enable: false },
      log: { type: 'stdout', level: 'error' },
      uplinks: { configured: { url: uplink, timeout: '120s' } },
      packages: {
        '@vivarium-db/*': { access: '$all', publish: '$all' },
        '**': { access: '$all', proxy: 'configured' },
      },
    };
    // JSON is YAML.
    writeFileSync(join(this.home, 'verdaccio.yaml'), JSON.stringify(config));
    const program = join(HERE, 'node_modules/.bin/verdaccio');
    const registry = this.start('.', program, '--config', 'verdaccio.yaml', '--listen', address);
    await until('the registry answers', () => registry.assertRuns() && answers(`http://${address}/-/ping`));
    // npm publishes only with a token, which this registry does not check.
    const settings = [`registry=http://${address}`, `//${address}/:_authToken=none`, 'audit=false', 'yes=true'];
    writeFileSync(join(this.home, '.npmrc'), [...settings, 'update-notifier=false'].join('\n'));
  }

  /** @type {(folder: string, program: string, ...words: string[]) => Running} */
  start(folder, program, ...words) {
    const running = new Running(spawn(program, words, { cwd: join(this.home, folder), env: this.#env }));
    this.#stops.push(() => running.stop('SIGTERM'));
    return running;
  }

  /**
   * Runs a command that must end with this code, and returns all that it prints.
   * @type {(code: number, folder: string, program: string, ...words: string[]) => Promise<string>}
   */
  async run(code, folder, program, ...words) {
    const running = this.start(folder, program, ...words);
    assert.equal((await running.closed)[0], code, running.printed);
    return running.printed;
  }

  async close() {
    for (const stop of this.#stops.toReversed()) await stop();
    rmSync(this.home, { recursive: true });
  }
}

class Running {
  printed = '';
  #child;

  /** @param {import('node:child_process').ChildProcessWithoutNullStreams} child */
  constructor(child) {
    this.#child = child;
    /** Resolves once every process that shares its output has ended. */
    this.closed = once(child, 'close');
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        this.printed += text;
      });
    }
  }

  assertRuns() {
    assert.equal(this.#child.exitCode, null, this.printed);
    return true;
  }

  /** @param {NodeJS.Signals} signal */
  stop(signal) {
    this.#child.kill(signal);
    const hang = setTimeout(WAIT_MS_MAX, undefined, { ref: false });
    return Promise.race([this.closed, hang.then(() => assert.fail(`a process outlived ${signal}`))]);
  }
}
