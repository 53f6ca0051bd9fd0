#!/usr/bin/env node
// Runs the binary of this platform's package, and passes on its signals and its exit code.

import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';

const PARENT_POLL_MS = 200;

const require = createRequire(import.meta.url);
/** @type {{ name: string, optionalDependencies: Record<string, string> }} */
const manifest = require('./package.json');

/** @type {(message: string) => never} */
function fail(message) {
  console.error(`error: ${message}`);
  process.exit(2);
}

function findBinary() {
  const platform = `${process.platform}-${process.arch}`;
  const name = `${manifest.name}-${platform}`;
  if (!(name in manifest.optionalDependencies)) {
    const supported = Object.keys(manifest.optionalDependencies).map(each => each.slice(manifest.name.length + 1));
    const page = fileURLToPath(new URL('docs/operating/installing.md', import.meta.url));
    const place = process.platform === 'win32' ? 'WSL 2' : 'a Linux container for x86-64';
    fail(
      `Vivarium has no binary for ${platform}, only for ${supported.join(', ')}.\n` +
        `Run this project in ${place}, or build Vivarium or its container image from source:\n${page}`,
    );
  }
  try {
    return require.resolve(`${name}/bin/vivarium`);
  } catch {
    fail(
      `The package ${name}, which has Vivarium's binary, is not installed.\n` +
        'It is an optional dependency. Run `npm install --include=optional`. If node_modules or the lock file comes ' +
        'from another platform, delete both first.',
    );
  }
}

const binary = findBinary();
const words = process.argv.slice(2);
const isDev = words[0] === 'dev';
// With this, `vivarium dev` ends even if this process is killed.
const env = isDev ? { ...process.env, VIVARIUM_PARENT: String(process.pid) } : process.env;
const child = spawn(binary, words, { stdio: 'inherit', env });

// A terminal sends Ctrl-C to the binary too, and all commands but `dev` take a second one as the order to stop at once.
const passesInterrupt = isDev || ![0, 1, 2].some(isatty);
process.on('SIGINT', () => passesInterrupt && child.kill('SIGINT'));
process.on('SIGTERM', () => child.kill('SIGTERM'));
process.on('SIGHUP', () => child.kill('SIGHUP'));
// A package manager passes a signal only to its script's shell, which ends without passing it on.
if (isDev && process.env.npm_lifecycle_event) {
  const shell = process.ppid;
  setInterval(() => process.ppid !== shell && child.kill('SIGTERM'), PARENT_POLL_MS);
}
child.on('error', error => fail(`Cannot run ${binary}: ${error.message}. Delete node_modules, and install again.`));
child.on('exit', (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
