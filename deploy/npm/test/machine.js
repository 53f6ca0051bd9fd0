// A user's machine: Node without Rust, an empty cache, and a registry on loopback.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, freeAddress, until } from '../../../tools/harness/process.mjs';

export const HERE = fileURLToPath(new URL('..', import.meta.url));

/** @param {string} url */
export const answers = url => fetch(url).then(Boolean, () => false);

export class Machine {
  home = mkdtempSync(join(tmpdir(), 'vivarium-npm-'));
  /** @type {NodeJS.ProcessEnv} */
  #env;
  /** @type {Command[]} */
  #commands = [];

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
    const address = await freeAddress();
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

  /** @type {(folder: string, program: string, ...words: string[]) => Command} */
  start(folder, program, ...words) {
    const command = new Command(program, words, { cwd: join(this.home, folder), env: this.#env });
    this.#commands.push(command);
    return command;
  }

  /**
   * Runs a command that must end with this code, and returns all that it prints.
   * @type {(code: number, folder: string, program: string, ...words: string[]) => Promise<string>}
   */
  run(code, folder, program, ...words) {
    return this.start(folder, program, ...words).ends(code);
  }

  async close() {
    for (const command of this.#commands.toReversed()) await command.stop();
    rmSync(this.home, { recursive: true });
  }
}
