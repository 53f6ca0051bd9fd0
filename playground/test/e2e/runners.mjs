//! Runs snippets as their user would: in a shell, in psql, with Node or with Python.

import { execFile, execFileSync, spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const inRepository = path => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
/** The tests of published clients have urql, Apollo and TypeScript. */
const LIBRARIES = inRepository('server/tests/clients');

/** Without the developer's own server, key and proxy. */
const environment = own => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(VIVARIUM_|PG)|_proxy$/i.test(name))),
  ...own,
});

export async function shell(command, variables) {
  return (await promisify(execFile)('sh', ['-c', command], { env: environment(variables) })).stdout;
}

/** The rows of all statements, a line each, with `|` between values. */
export const psql = (connect, sql) => shell(`${connect} -X -q -A -t -v ON_ERROR_STOP=1 -c "$SQL"`, { SQL: sql });

/** Starts a program. `next` returns the next line that it prints. */
export function start([program, ...args], variables) {
  const child = spawn(program, args, {
    env: environment(variables),
    stdio: ['ignore', 'pipe', 'inherit'],
    detached: true,
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    next: async () => (await lines.next()).value,
    stop: () => child.exitCode === null && child.signalCode === null && process.kill(-child.pid),
  };
}

const run = (program, args, cwd) => execFileSync(program, args, { cwd, stdio: ['ignore', 2, 2], env: environment() });

/** Type-checks and compiles programs, by name, against the libraries and this repository's client. */
export function compile(folder, programs) {
  if (!existsSync(join(LIBRARIES, 'node_modules')))
    run('npm', ['ci', '--silent', '--no-audit', '--no-fund', '--ignore-scripts'], LIBRARIES);
  const tsc = join(LIBRARIES, 'node_modules/.bin/tsc');
  const project = join(folder, 'project');
  const client = join(project, 'node_modules/@vivarium-db/client');
  mkdirSync(client, { recursive: true });
  symlinkSync(join(LIBRARIES, 'node_modules'), join(folder, 'node_modules'));
  cpSync(inRepository('clients/typescript/package.json'), join(client, 'package.json'));
  run(tsc, ['-p', inRepository('clients/typescript'), '--outDir', join(client, 'dist')]);
  const compilerOptions = { strict: true, module: 'NodeNext', target: 'ES2022', skipLibCheck: true, types: ['node'] };
  const files = Object.keys(programs).map(name => `${name}.mts`);
  for (const [name, code] of Object.entries(programs)) writeFileSync(join(project, `${name}.mts`), code);
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  run(tsc, ['-p', project]);
  return name => [process.execPath, join(project, `${name}.mjs`)];
}

/** A Python with the one dependency of this repository's client, which it finds in `PYTHONPATH`. */
export function python(folder) {
  const [httpx] = /^httpx==\S+/m.exec(readFileSync(inRepository('clients/python/requirements-dev.txt'), 'utf8'));
  const program = join(folder, 'venv/bin/python');
  run('python3', ['-m', 'venv', join(folder, 'venv')]);
  run(program, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', '--no-compile', httpx]);
  return code => ['env', `PYTHONPATH=${inRepository('clients/python/src')}`, program, '-B', '-c', code];
}
