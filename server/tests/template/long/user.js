// A user with one package manager, a browser and an app, but without `vivarium` on the PATH.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { chromium } from 'playwright-core';
import { HANG_MS, stopAll } from '../../../../tools/harness/process.mjs';
import { bash } from '../shell.js';

export const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh');
export const TOOLS = fileURLToPath(new URL('node_modules', import.meta.url));

/** The apps have no lock files, so this date pins the versions of their packages. Yarn 1 has no such setting. */
const RELEASED_BEFORE = '2027-01-05T00:00:00Z';
const REGISTRY = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim().replace(/\/$/, '');

/** @typedef {{ name: string, command: string, program?: string, frozenInstall: string }} Manager */
/** @satisfies {Record<string, Manager>} */
export const MANAGERS = {
  npm: { name: 'npm', command: 'npm', frozenInstall: 'ci' },
  pnpm: { name: 'pnpm 12', command: 'pnpm', program: 'pnpm/pnpm', frozenInstall: 'install --frozen-lockfile' },
  pnpm10: {
    name: 'pnpm 10',
    command: 'pnpm',
    program: 'pnpm-10/bin/pnpm.cjs',
    frozenInstall: 'install --frozen-lockfile',
  },
  yarn: {
    name: 'Yarn 4',
    command: 'yarn',
    program: '@yarnpkg/cli-dist/bin/yarn.js',
    frozenInstall: 'install --immutable',
  },
  yarn1: { name: 'Yarn 1', command: 'yarn', program: 'yarn/bin/yarn.js', frozenInstall: 'install --frozen-lockfile' },
};

/** @type {(home: string, manager: Manager) => NodeJS.ProcessEnv} */
function environment(home, manager) {
  // Under CI, package managers refuse to write a lock file.
  const isForeign = /^(CI$|GITHUB_ACTIONS$|NODE_TEST_)|VIVARIUM_/;
  const inherited = Object.entries(process.env).filter(([name]) => !isForeign.test(name));
  const folders = (process.env.PATH ?? '').split(':').filter(folder => !existsSync(join(folder, 'vivarium')));
  const ageMinutes = String(Math.floor((Date.now() - Date.parse(RELEASED_BEFORE)) / 60_000));
  return {
    ...Object.fromEntries(inherited),
    PATH: [join(home, 'bin'), ...folders].join(':'),
    VIVARIUM_LISTEN: '127.0.0.1:0',
    // The generators save their answers there.
    XDG_CONFIG_HOME: join(home, 'config'),
    npm_config_audit: 'false',
    npm_config_update_notifier: 'false',
    npm_config_before: RELEASED_BEFORE,
    [manager === MANAGERS.pnpm10 ? 'npm_config_minimum_release_age' : 'pnpm_config_minimum_release_age']: ageMinutes,
    YARN_NPM_MINIMAL_AGE_GATE: ageMinutes,
    [manager === MANAGERS.yarn1 ? 'YARN_REGISTRY' : 'YARN_NPM_REGISTRY_SERVER']: REGISTRY,
    YARN_ENABLE_TELEMETRY: '0',
    NEXT_TELEMETRY_DISABLED: '1',
    NUXT_TELEMETRY_DISABLED: '1',
  };
}

export class User {
  home = mkdtempSync(join(tmpdir(), 'vivarium-user-'));
  app = join(this.home, 'app');
  /** @type {Error[]} What the pages have thrown. */
  #exceptions = [];
  /** @type {import('playwright-core').Browser | undefined} */
  #browser;

  /**
   * @param {import('node:test').TestContext} t
   * @param {Manager} manager
   */
  constructor(t, manager) {
    mkdirSync(join(this.home, 'bin'));
    if (manager.program) symlinkSync(join(TOOLS, manager.program), join(this.home, 'bin', manager.command));
    this.env = environment(this.home, manager);
    t.after(async () => {
      await this.#browser?.close();
      await stopAll();
      rmSync(this.home, { recursive: true });
      assert.deepEqual(this.#exceptions, []);
    });
  }

  /** @param {string} script */
  start(script, cwd = this.app) {
    return bash(script, { cwd, env: this.env });
  }

  /** Runs a script that must succeed, and returns its output. */
  run(/** @type {string} */ script, cwd = this.app) {
    return this.start(script, cwd).ends();
  }

  /** A tab without cookies or storage. */
  async newPage() {
    this.#browser ??= await chromium.launch({ executablePath: process.env.CHROMIUM });
    const page = await this.#browser.newPage({ viewport: { width: 640, height: 400 } });
    page.setDefaultTimeout(HANG_MS);
    page.on('pageerror', error => this.#exceptions.push(error));
    return page;
  }

  /** Writes as Ada from the command line, while `vivarium dev` runs. */
  addTask(/** @type {string} */ text) {
    return this.run(`"${BINARY}" query --as user=ada@example.com 'mutation { addTask(text: "${text}") { id } }'`);
  }
}
