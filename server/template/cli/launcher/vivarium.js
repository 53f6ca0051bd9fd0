#!/usr/bin/env node
// The app's command `vivarium`. It runs the binary that `vivarium init` has linked at vivarium/cli/binary. Git ignores
// that link, so a clone of the app runs the binary on the PATH.

import { existsSync, statSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from './run.js';

/** The folders in which package managers put this launcher on the PATH. Yarn makes a temporary one for each script. */
const LAUNCHER_FOLDER = /(node_modules\/\.bin|\/xfs-[0-9a-f]+)\/?$/;
const CHECKS_OF_BUILD = ['schema check', 'access probe'];

/** @type {(message: string) => never} */
function fail(message) {
  console.error(`error: ${message}`);
  process.exit(127);
}

/** The link of the app that contains the working directory. */
function linkOfApp() {
  let folder = process.cwd();
  while (!existsSync(join(folder, 'vivarium/cli')) && folder !== dirname(folder)) folder = dirname(folder);
  return join(folder, 'vivarium/cli/binary');
}

/** @param {string} path */
function isProgram(path) {
  if (!existsSync(path)) return false;
  const status = statSync(path);
  return status.isFile() && (status.mode & 0o111) !== 0;
}

function findBinary() {
  // This link is missing if the package manager has copied the launcher out of the app.
  const ownLink = fileURLToPath(new URL('../binary', import.meta.url));
  const folders = (process.env.PATH ?? '').split(delimiter).filter(folder => folder && !LAUNCHER_FOLDER.test(folder));
  return [ownLink, linkOfApp(), ...folders.map(folder => join(folder, 'vivarium'))].find(isProgram);
}

const words = process.argv.slice(2);
const binary = findBinary();
const command = words.join(' ');
const isCheckOfBuild = process.env.npm_lifecycle_event === 'build' && CHECKS_OF_BUILD.includes(command);
if (binary) {
  run(binary, words, error => fail(`Cannot run ${binary}: ${error.message}.`));
} else if (isCheckOfBuild && existsSync('vivarium/graphql.ts')) {
  // A host for pages has no binary, and needs only the pages.
  console.error(`Warning: Vivarium's binary is missing. The build skips \`${command}\`, and uses the committed files.`);
} else {
  fail("Vivarium's binary is missing. Put it on the PATH, or run `/path/to/vivarium init .` in the app's root.");
}
