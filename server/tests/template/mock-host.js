// A host in a temporary folder. It runs the template's scripts and a real server, with stubs for the system's programs.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Command, freeAddress } from '../../../tools/harness/process.mjs';

const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh');
const SCRIPTS = new URL('../../template/cli/deploy/', import.meta.url);

const STUBS = {
  systemctl: `
    runs() { [ -e "$ROOT/pid" ] && grep -qs '^State:.[RSD]' "/proc/$(cat "$ROOT/pid")/status"; }
    stop() {
      if runs; then kill "$(cat "$ROOT/pid")"; while runs; do sleep 0.02; done; fi
      rm -f "$ROOT/run/credentials/vivarium.service"
    }
    start() {
      ln -sfT "$ROOT/etc/vivarium/secrets" "$ROOT/run/credentials/vivarium.service"
      : > "$ROOT/log"
      setsid vivarium serve --data "$ROOT/var/lib/private/vivarium" --listen "$ADDRESS" \\
        --config "$ROOT/etc/vivarium/config.toml" < /dev/null &>> "$ROOT/log" 9>&- &
      echo $! > "$ROOT/pid"
      until grep -q 'listening on' "$ROOT/log"; do sleep 0.02; runs || exit 1; done
    }
    case "$1 \${*: -1}" in
      'is-active vivarium') runs ;;
      'show vivarium') if runs; then echo active; else echo inactive; fi ;;
      'stop vivarium') stop; eval "\${AFTER_STOP:-}" ;;
      'start vivarium') runs || start ;;
      'restart vivarium') stop; start ;;
      is-failed*) exit 1 ;;
    esac`,
  'dpkg-query': 'echo vivarium',
  journalctl: '',
  // It would wait for all that other tests have written.
  sync: '',
};

/** The host has version 2. A package is a tar file, and has version 1. */
const PACKAGE_STUBS = {
  'dpkg-query': 'if [[ $* == *Status* ]]; then echo installed; else echo 2; fi',
  'dpkg-deb': `case $1:$3 in --fsys-tarfile:) cat "$2" ;; *:Version) echo 1 ;; *) echo vivarium ;; esac`,
  dpkg: `case $1 in --compare-versions) [ "$2" "-$3" "$4" ] ;; --print-architecture) echo vivarium ;; esac`,
  'apt-get': `[ "$1" != install ] || tar -xf "\${*: -1}" -C "$ROOT" --unlink-first --strip-components 2`,
};

const CLOCK = `#define _GNU_SOURCE
#include <dlfcn.h>
#include <time.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = ((int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime"))(clock, time);
  if (clock == CLOCK_REALTIME) time->tv_sec -= 3 * 86400;
  return result;
}`;

export class MockHost {
  root = mkdtempSync(join(tmpdir(), 'vivarium-host-'));
  /** The folder in which `npmRun` runs. */
  app = this.root;
  /** The script that stands for `npm run build`. */
  build = '';
  /** @type {NodeJS.ProcessEnv} */
  env = { ROOT: this.root, PATH: `${this.root}/bin:${process.env.PATH}` };

  /**
   * A host whose database runs. It is removed after the test.
   * @param {import('node:test').TestContext} t
   * @param {{ config?: string, isThreeDaysAgo?: boolean }} [options] `config` has further lines of config.toml
   */
  static async start(t, { config = '', isThreeDaysAgo = false } = {}) {
    const host = new MockHost();
    t.after(async () => {
      await new Command(host.path('bin/systemctl'), ['stop', 'vivarium'], { env: host.env }).ends();
      rmSync(host.root, { recursive: true });
    });
    host.env.ADDRESS = await freeAddress();
    host.env.VIVARIUM_URL = `http://${host.env.ADDRESS}`;
    for (const [name, script] of Object.entries(STUBS)) host.stub(name, script);
    symlinkSync(BINARY, host.path('bin/vivarium'));
    for (const folder of ['var/tmp', 'var/lib/vivarium-keys', 'run/credentials']) {
      mkdirSync(host.path(folder), { recursive: true });
    }
    host.write('var/lib/dpkg/info/vivarium.md5sums', '');
    host.write('etc/systemd/system/vivarium.service.d/deploy.conf', '');
    host.write('etc/vivarium/secrets/master', '5a'.repeat(32));
    const adminKey = 'auth.admin_key_file = "/var/lib/vivarium-keys/admin-key"';
    host.write('etc/vivarium/config.toml', host.#moved(`${adminKey}\n${config}\n`));
    host.write('server.sh', host.#moved(readFileSync(new URL('server.sh', SCRIPTS), 'utf8')));

    if (isThreeDaysAgo) {
      execFileSync('cc', ['-shared', '-fPIC', '-xc', '-', '-o', host.path('clock.so'), '-ldl'], { input: CLOCK });
    }
    const clock = isThreeDaysAgo ? 'LD_PRELOAD=$ROOT/clock.so' : '';
    await host.step(`reserve app.example.com; ${clock} start_vivarium`).ends();
    return host;
  }

  path(/** @type {string} */ name) {
    return join(this.root, name);
  }

  /** @param {string} name @param {string} text */
  write(name, text, mode = 0o600) {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), text, { mode });
  }

  /** @param {string} name @param {string} script */
  stub(name, script) {
    this.write(`bin/${name}`, `#!/bin/bash\n${script}\n`, 0o700);
  }

  /** Runs commands after server.sh. */
  step(/** @type {string} */ commands) {
    return new Command('bash', ['--norc', '-c', `. "$ROOT/server.sh"\n${commands}`], { env: this.env });
  }

  /** @param {string[]} words */
  admin(...words) {
    const env = { ...this.env, VIVARIUM_KEY_FILE: this.path('var/lib/vivarium-keys/admin-key') };
    return new Command(BINARY, words, { cwd: this.root, env }).ends();
  }

  async query(/** @type {string} */ text) {
    return JSON.parse(await this.admin('query', text));
  }

  /** Writes the app's schema and functions, without applying them. @param {string} schema */
  writeApp(schema, functions = '') {
    this.write('vivarium/schema.graphql', schema);
    if (functions) this.write('vivarium/functions.js', functions);
  }

  /** @param {string} schema */
  async apply(schema, functions = '') {
    this.writeApp(schema, functions);
    await this.admin('schema', 'apply', 'vivarium/', '--force');
  }

  /** Saves the file `backup`. */
  async backUp() {
    await this.admin('backup', '--out', 'backup');
  }

  /** Gives the app the package of an earlier release, which refuses a data folder that has the file `newer`. */
  nameEarlierPackage() {
    const earlier = `#!/bin/bash
      [[ $* =~ --data\\ ([^ ]+) && -e \${BASH_REMATCH[1]}/newer ]] || exec '${BINARY}' "$@"
      echo 'The data directory needs a newer release than this one' >&2
      exit 5`;
    this.write('usr/bin/vivarium', earlier, 0o700);
    execFileSync('tar', ['-cf', 'vivarium.deb', './usr/bin/vivarium'], { cwd: this.root });
    for (const [name, script] of Object.entries(PACKAGE_STUBS)) this.stub(name, script);
  }

  /** Runs `main.js` of the app. The steps that concern the data and the pages are real, and the others are skipped. */
  npmRun(/** @type {string[]} */ ...words) {
    cpSync(SCRIPTS, this.path('deploy'), { recursive: true });
    this.write('deploy/outside.js', OUTSIDE);
    this.write('deploy/host.js', HOST);
    this.write('package.json', '{ "type": "module" }');
    writeFileSync(join(this.app, 'deploy.json'), JSON.stringify(SETTINGS));
    this.write('dist/index.html', '');
    this.stub('npm', this.build);
    return new Command(process.execPath, [this.path('deploy/main.js'), ...words], { cwd: this.app, env: this.env });
  }

  #moved(/** @type {string} */ text) {
    return text.replace(/(?<![\w}$])\/(var|etc|srv|run)\//g, `${this.root}/$1/`);
  }
}

const SETTINGS = {
  host: 'mock',
  domain: 'app.example.com',
  databaseDomain: 'db.app.example.com',
  mailUrl: 'smtp://127.0.0.1',
  mailUser: '',
  mailFrom: 'hello@example.com',
  package: 'vivarium.deb',
};

const OUTSIDE = `export const ID_FILE = 'id', checkNames = async () => true, requestApp = async () => {};`;

/** Stands in for host.js. Its `inspect` is the real one, on a host that seems to be Debian. */
const HOST = `
  import { readFileSync } from 'node:fs';
  import { run } from './programs.js';
  const { ROOT, VIVARIUM_URL } = process.env;
  const SKIPPED = ['install_caddy', 'write_file', 'start'];
  if (!readFileSync(ROOT + '/etc/vivarium/config.toml', 'utf8').includes('destinations.mail')) SKIPPED.push('check_email');
  export class Host {
    static use = (_, work) => work(new Host());
    address = async () => '127.0.0.1';
    async step(step, words = [], { input = [] } = {}) {
      if (SKIPPED.includes(step)) return '';
      const script = '. "$ROOT/server.sh"; mkdir -p "$ROOT/run/systemd/system"; : > "$ROOT/etc/debian_version"; "$@"';
      const call = ['--norc', '-c', script, 'bash', step, ...(step === 'inspect' ? words.slice(0, 2) : words)];
      const printed = await run('bash', call, { failure: step + ' failed.', input, env: { VIVARIUM_URL } });
      return step === 'inspect' ? printed + 'installed 1\\nrunning' : printed;
    }
    async vivarium(words, failure) {
      const env = { VIVARIUM_URL, VIVARIUM_KEY_FILE: ROOT + '/var/lib/vivarium-keys/admin-key' };
      return JSON.parse(await run('vivarium', [...words, '--json'], { failure, env }));
    }
  }`;
