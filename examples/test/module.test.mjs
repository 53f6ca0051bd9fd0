//! Modules in TypeScript and with imports, as the real esbuild bundles them.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { startServer } from '../../tools/harness/process.mjs';
import { Client } from './client.mjs';
import { BINARY, newFolder, until } from './deployment.mjs';

const SCHEMA = `type Note @collection { id: ID! text: String }
type Mutation { total(later: Boolean): Int @function(role: "admin") }`;
const APP = `import type { Functions } from "./functions.d";
import { sum } from "./lib/sum";

export const total: Functions["total"] = async ({ later }, tx) => {
  if (later) tx.later("total", {});
  else return sum(tx);
};`;
const sum = body => `type Tx = any;

export async function sum(tx: Tx): Promise<number> {
  ${body}
}`;

function project(files) {
  const folder = newFolder('module');
  const write = (name, text) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  };
  for (const [name, text] of Object.entries(files)) write(name, text);
  const run = async (program, line) => (await promisify(execFile)(program, line.split(' '), { cwd: folder })).stdout;
  const fails = (line, pattern) =>
    assert.rejects(run(BINARY, line), ({ code, stderr }) => {
      assert.match(stderr, pattern);
      return code === 4;
    });
  return { folder, write, run, fails };
}

test('dev follows the imports of functions.ts, and errors name their sources', async t => {
  const { folder, write, run, fails } = project({
    'vivarium/schema.graphql': SCHEMA,
    'vivarium/functions.ts': APP,
    'vivarium/lib/sum.ts': sum('return 1;'),
  });
  const server = startServer(BINARY, ['dev'], { cwd: folder });
  t.after(() => server.stop());
  const url = await server.listens();
  const admin = new Client({ url, token: readFileSync(join(folder, 'vivarium/.dev/admin-key'), 'utf8').trim() });
  const total = () => admin.run('mutation { total }').catch(error => error);
  assert.equal(await total(), 1);
  assert.match(readFileSync(join(folder, 'vivarium/functions.d.ts'), 'utf8'), /"total": Export</);

  // The import fails until its file exists.
  write('vivarium/lib/sum.ts', `import { two } from "./two";\n${sum('return two;')}`);
  await until('the error', () => /Could not resolve "\.\/two"\s+lib\/sum\.ts:1:/.test(server.output));
  assert.equal(await total(), 1);
  write('vivarium/lib/two.ts', 'export const two: number = 2;');
  await until('the new file', async () => (await total()) === 2);

  write('vivarium/lib/sum.ts', sum('console.error(new Error("logged")); throw new Error("thrown");'));
  const stack = await until('the exception', async () => (await total()).stackOfFunction);
  assert.match(stack.join(' '), /^at sum \(lib\/sum\.ts:4:\d+\) at total \(functions\.ts:6:\d+\)$/);
  assert.match(await run(BINARY, 'jobs log'), /Error: logged\n +at sum \(lib\/sum\.ts:4:/);
  await admin.run('mutation { total(later: true) }');
  await until('the failed job', async () => /thrown at sum \(lib\/sum\.ts:4:/.test(await run(BINARY, 'jobs list --json')));

  const [, encoded] = (await run(BINARY, 'schema print --functions')).split(';base64,');
  const { sources, ...map } = JSON.parse(atob(encoded));
  assert.deepEqual(sources, ['lib/sum.ts', 'functions.ts']);
  assert.deepEqual(Object.keys(map).sort(), ['mappings', 'names', 'version']);
  await run(BINARY, 'schema diff vivarium --exit-code');

  write('other/app.ts', 'export { sum as total } from "./sum";');
  const apply = 'schema apply vivarium --functions other/app.ts';
  write('other/sum.ts', sum('return tx.admin(`{\n    notes { size }\n  }`);'));
  await fails(apply, /sum\.ts:5:13: This operation is not valid/);
  write('other/sum.ts', `import { parse } from "marked";\n${sum('return 1;')}\nparse(null);`);
  await fails(apply, /--> other\/sum\.ts:7:.*\n.*\n7 \| parse\(null\)/);
  write('other/sum.ts', sum('return 1 +;'));
  await fails(apply, /Unexpected ";"\s+sum\.ts:4:(?!.*node:)/s);
});

test('a minified bundle of real packages has only its own operations', async () => {
  const { run, fails } = project({
    'schema.graphql': SCHEMA,
    'app.js': `export * as z from "zod";
      export * as luxon from "luxon";
      export { marked } from "marked";
      export { default as Stripe } from "stripe";
      const list = (db, document) => db.admin(document);
      export async function total(_, tx) {
        const [payload, colour] = ['{"a":1}', "#ffffff"];
        await list(tx, '{ notes(where: { missing: { eq: "Köln" } }) { totalCount } }');
        return JSON.parse(payload) + colour;
      }`,
  });
  await run('node_modules/.bin/esbuild', 'app.js --bundle --format=esm --minify --outfile=out.js --log-level=error');
  await fails('schema types schema.graphql --functions out.js', /`missing`.*out\.js has 1 error;/s);
});
