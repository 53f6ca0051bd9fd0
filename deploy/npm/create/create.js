#!/usr/bin/env node
// Copies the template into a new or empty folder, and installs its packages.

import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const USAGE = `Usage: npm create @vivarium-db@latest FOLDER [-- --no-install]

Creates a small app with Vivarium, Vite and React in FOLDER, which must be new or empty, and installs its packages.`;

/** @type {(message: string, code: number) => never} */
function fail(message, code) {
  console.error(`error: ${message}`);
  process.exit(code);
}

function readCommandLine() {
  try {
    const options = /** @type {const} */ ({ help: { type: 'boolean', short: 'h' }, 'no-install': { type: 'boolean' } });
    return parseArgs({ options, allowPositionals: true });
  } catch {
    fail(`There is no such option.\n\n${USAGE}`, 2);
  }
}

/** @param {string} folder */
function copyTemplate(folder) {
  // A new repository counts as empty.
  if (existsSync(folder) && readdirSync(folder).some(name => name !== '.git')) {
    fail(`The directory ${folder} is not empty. Nothing was changed. Choose another name.`, 2);
  }
  cpSync(fileURLToPath(new URL('template', import.meta.url)), folder, { recursive: true });
  // npm leaves files named .gitignore out of packages.
  renameSync(join(folder, 'gitignore'), join(folder, '.gitignore'));
  const path = join(folder, 'package.json');
  const manifest = { ...JSON.parse(readFileSync(path, 'utf8')), name: packageName(folder) };
  writeFileSync(path, `${JSON.stringify(manifest, null, 2)}\n`);
}

/** @param {string} folder */
function packageName(folder) {
  const words = basename(resolve(folder))
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  return words?.join('-') ?? 'app';
}

/** @param {string} folder */
function changeTo(folder) {
  const path = folder.startsWith('-') ? `./${folder}` : folder;
  return `cd ${/^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`}`;
}

const { values, positionals } = readCommandLine();
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
const [folder] = positionals;
if (!folder || positionals.length > 1) fail(`Specify one directory.\n\n${USAGE}`, 2);
try {
  copyTemplate(folder);
} catch (error) {
  fail(`Cannot create the app in ${folder}: ${error instanceof Error ? error.message : error}`, 1);
}

const manager = /^(pnpm|yarn|bun)\//.exec(process.env.npm_config_user_agent ?? '')?.[1] ?? 'npm';
const steps = [changeTo(folder), `${manager} install`, `${manager} run dev`];
if (!values['no-install']) {
  console.log(`Installing the packages with ${manager}...`);
  // On Windows a package manager is a script, which needs a shell.
  const installed = spawnSync(manager, ['install'], {
    cwd: folder,
    stdio: 'inherit',
    shell: process.platform === 'win32',
  });
  if (installed.status !== 0) {
    fail(`The app is in ${folder}, but its packages were not installed. Try again:\n\n  ${steps.join('\n  ')}`, 1);
  }
  steps.splice(1, 1);
}
console.log(`\nThe app is in ${folder}. Start it:\n\n  ${steps.join('\n  ')}\n`);
