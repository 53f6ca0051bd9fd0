#!/usr/bin/env node
// Runs the binary of this platform's package, and passes on its signals and its exit code.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from './run.js';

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
    const page = fileURLToPath(new URL('docs/operating/deployment.md', import.meta.url));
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

/**
 * Unlike the server, the simulator needs the system's C library.
 * @param {string} binary
 */
function requireSimulator(binary) {
  const simulator = `${binary}-sim`;
  if (!existsSync(simulator)) fail(`${simulator} is missing. Delete node_modules, and install again.`);
  const { status, signal, error, stderr } = spawnSync(simulator, ['--version'], { encoding: 'utf8' });
  if (status === 0) return;
  // The file is there, so what the kernel has not found is its loader.
  const lacksLoader = error && 'code' in error && error.code === 'ENOENT';
  const reason = lacksLoader ? "glibc's loader is missing" : (error?.message ?? signal ?? stderr.trim());
  const { simulatorGlibc } = require(join(binary, '../../package.json'));
  fail(
    `The simulator does not start on this system: ${reason}\n` +
      `It needs glibc ${simulatorGlibc} or later, which Alpine and older distributions do not have. ` +
      'Run it in a container of a current Debian or Ubuntu. The other commands work here.',
  );
}

const binary = findBinary();
const words = process.argv.slice(2);
if (words[0] === 'sim') requireSimulator(binary);
run(binary, words, error => fail(`Cannot run ${binary}: ${error.message}. Delete node_modules, and install again.`));
