// From `vivarium init` outside the checkout to a live page. Each test builds on those before it.

import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { chromium } from 'playwright-core';
import { HANG_MS, stopAll, until } from '../../../tools/harness/process.mjs';
import { add, askForMail, click, enterCode, row, screenshot, shows } from './page.js';
import { bash, codeBlocks } from './shell.js';

/** @typedef {import('../../../tools/harness/process.mjs').Command} Command */
/** @typedef {import('playwright-core').Page} Page */

const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh');
const LONG = { skip: !process.env.LONG_TESTS && 'it needs LONG_TESTS' };
const CHECKSUMS = 'find . -name node_modules -prune -o -name .dev -prune -o -type f -exec cksum {} + | sort';
const GUIDE = new URL('../../../docs/guide/testing.md', import.meta.url);
const GUIDE_FILES = join(import.meta.dirname, 'guide');
const SCHEMA = 'vivarium/schema.graphql';
/** The chat has the same packages. Its lock file keeps their own dependencies from changing between runs. */
const LOCK = new URL('../../../examples/chat/package-lock.json', import.meta.url);

const folder = mkdtempSync(join(tmpdir(), 'vivarium-template-'));
const app = join(folder, 'my app');
// The tests must not reach a developer's own server, or take its settings.
const inherited = Object.entries(process.env).filter(([name]) => !/^((VITE_)?VIVARIUM|NODE_TEST)_/.test(name));
const env = { ...Object.fromEntries(inherited), VIVARIUM_LISTEN: '127.0.0.1:0', npm_config_update_notifier: 'false' };
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--no-proxy-server'] });
/** @type {Error[]} */
const exceptions = [];

after(async () => {
  await browser.close();
  await stopAll();
  rmSync(folder, { recursive: true });
  assert.deepEqual(exceptions, []);
});

const inApp = (/** @type {string} */ script) => bash(script, { cwd: app, env });
const read = (/** @type {string} */ path) => readFileSync(join(app, path), 'utf8');

/** Opens a page in a browser of its own. */
async function visit(/** @type {string} */ url) {
  const context = await browser.newContext({ viewport: { width: 640, height: 400 } });
  context.setDefaultTimeout(HANG_MS);
  context.on('weberror', failure => exceptions.push(failure.error()));
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

/** @type {Command} */
let dev;
/** @type {Page} */
let ada;

test('three commands lead from nothing to a signed-in live page', async t => {
  const began = Date.now();
  await bash(`"${BINARY}" init 'my app'`, { cwd: folder, env }).ends();
  copyFileSync(LOCK, join(app, 'package-lock.json'));
  assert.doesNotMatch(await inApp('npm install --prefer-offline --no-audit --no-fund').ends(), /ERESOLVE/);
  dev = inApp('npm run dev -- --host 127.0.0.1 --port 0');
  ada = await visit(await dev.prints(/Local: +(http:\S+)\n/));
  await askForMail(ada, 'ada@example.com');
  await enterCode(ada, '00000000');
  await ada.getByRole('alert').waitFor();
  await screenshot(ada, 'sign-in');
  await enterCode(ada, await dev.prints(/"ada@example.com", with the code (\d+),/));
  await add(ada, 'Water the fern');
  await shows(ada, ['Water the fern']);
  t.diagnostic(`from init to the live page: ${(Date.now() - began) / 1000} s`);
  await ada.getByText('ada@example.com').waitFor();
  const playground = await ada.getByRole('link', { name: 'playground' }).getAttribute('href');
  assert.equal(playground, `${await dev.listens()}/`);
  assert.equal((await fetch(`${ada.url()}vivarium/.dev/admin-key`)).status, 403);
});

/** @type {(name: string, operation: string) => Command} */
const runAs = (name, operation) => inApp(`vivarium/cli/vivarium.sh query --as user=${name}@example.com '${operation}'`);
const asAdmin = (/** @type {string} */ operation) => inApp(`vivarium/cli/vivarium.sh query '${operation}'`).ends();

test("the list follows its owner's writes, and nobody else reaches it", async () => {
  await asAdmin('mutation { createUser(data: { email: "bob@example.com" }) { user { id } } }');
  await runAs('bob', 'mutation { addTask(text: "Of Bob") { id } }').ends();
  await runAs('ada', 'mutation { addTask(text: "Buy moss") { id } }').ends();
  await shows(ada, ['Buy moss', 'Water the fern']);
  const deleteAll = 'mutation { deleteTasks(where: { done: { eq: false } }) { affectedCount } }';
  assert.match(await runAs('bob', deleteAll).ends(), /"affectedCount": ?1\b/);
  await ada.getByLabel('Water the fern').click();
  await ada.getByRole('checkbox', { name: 'Water the fern', checked: true }).waitFor();
  await screenshot(ada, 'tasks');
  await click(row(ada, 'Buy moss'), 'Delete');
  await shows(ada, ['Water the fern']);
});

test("another user's link is offered with a warning, and an unsent write waits for its user", async () => {
  const page = await visit(ada.url());
  const openLink = async (/** @type {string} */ email, earlier = 0) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' } };
    await fetch(`${await dev.listens()}/auth/mail`, { ...request, body: JSON.stringify({ email, kind: 'SIGN_IN' }) });
    const mail = `"${email}", with the code`;
    const token = await dev.prints(new RegExp(`(?:${mail}[^]*?){${earlier}}${mail} \\d+, for \\S+ (\\S+)\\n`));
    await page.goto(`${ada.url()}sign-in#${token}`);
  };
  await openLink('eve@example.com');
  await click(page, 'Sign in');
  await page.getByText('eve@example.com').waitFor();
  await page.goto(`${ada.url()}sign-in#spent`);
  const held = Promise.withResolvers();
  await page.route('**/auth/sign-in', route => held.promise.then(() => route.continue()));
  await click(page, 'Sign in with the link');
  await page.getByRole('button', { name: 'Please wait' }).waitFor();
  assert.ok(await page.getByRole('button', { name: 'Continue without it' }).isDisabled());
  held.resolve(undefined);
  await page.getByRole('alert').waitFor();
  await click(page, 'Continue without it');

  await page.route('**/graphql', route => route.abort());
  await add(page, 'Of Eve');
  await page.getByText('1 change waits').waitFor();
  await openLink('joe@example.com');
  await page.getByText('Some of your changes are not saved.').waitFor();
  await screenshot(page, 'link');
  await click(page, 'Sign in with the link');
  await page.getByLabel('New task').waitFor();
  await page.unrouteAll();
  await page.getByText('joe@example.com').waitFor();

  await openLink('eve@example.com', 1);
  await click(page, 'Sign in with the link');
  await page.getByText('eve@example.com').waitFor();
  await shows(page, ['Of Eve']);
  await page.close();
});

test('the function enforces its limit, for which a deleted task makes room', async () => {
  const task = '{ text: "x", owner: { connect: { email: "bob@example.com" } } }';
  await asAdmin(`mutation { createTasks(data: [${Array(99).fill(task)}]) { affectedCount } }`);
  await runAs('bob', 'mutation { addTask(text: "The last") { id } }').ends();
  assert.match(await runAs('bob', 'mutation { addTask(text: "One more") { id } }').ends(4), /You have 100 tasks/);

  const deletedAt = new Date().toISOString();
  const where = '{ text: { eq: "The last" } }';
  await asAdmin(`mutation { updateTasks(where: ${where}, data: { deletedAt: "${deletedAt}" }) { affectedCount } }`);
  await runAs('bob', 'mutation { addTask(text: "One more") { id } }').ends();
  assert.match(await runAs('bob', '{ tasks { totalCount } }').ends(), /"totalCount": ?100\b/);
});

test('a write that waits while `dev` is stopped is sent after its next start on a free port', LONG, async () => {
  const url = await dev.listens();
  const { port } = new URL(ada.url());
  await dev.stop();
  await add(ada, 'While it was stopped');
  await ada.getByText('1 change waits').waitFor();
  dev = inApp(`npm run dev -- --host 127.0.0.1 --port ${port}`);
  assert.equal(await dev.listens(), url);
  await shows(ada, ['While it was stopped', 'Water the fern']);
});

test('`npm test` passes beside `dev`, and changes neither its data nor a file', async () => {
  const state = async () => [
    await asAdmin('{ tasks { totalCount } users { totalCount } }'),
    await inApp(CHECKSUMS).ends(),
  ];
  const before = await state();
  assert.match(await inApp('npm test').ends(), /Tests +3 passed/);
  assert.deepEqual(await state(), before);
});

/** Copies the app to a folder that `dev` does not watch. */
async function copyApp(/** @type {string} */ name) {
  const copy = `mkdir ../${name} && tar -c --exclude .dev --exclude node_modules . | tar -x -C ../${name}`;
  await inApp(`${copy} && ln -s "$PWD/node_modules" ../${name}`).ends();
  return join(folder, name);
}

test('`npm test` fails for a rule without its condition', async () => {
  const cwd = await copyApp('open');
  writeFileSync(join(cwd, SCHEMA), read(SCHEMA).replace('where: { owner: { _is: "me" } }', 'role: "user"'));
  const failed = await bash('npm test -- -t "only its owner"', { cwd, env }).ends(1);
  assert.match(failed, /FAIL .*only its owner.*AssertionError/s);
});

test('the examples of the guide to testing have no type error, and only its race fails, with its report', async () => {
  const cwd = await copyApp('guide');
  for (const path of globSync('*/*', { cwd: GUIDE_FILES })) {
    appendFileSync(join(cwd, path), readFileSync(join(GUIDE_FILES, path)));
  }
  const output = await bash('npx vivarium schema check && npx tsc && npx vitest run guide', { cwd, env }).ends(1);
  assert.match(output, /Tests +1 failed \| 3 passed/);

  const report = /^```text\n(.*?)^```/ms.exec(readFileSync(GUIDE, 'utf8'))?.[1] ?? assert.fail('It has no report.');
  assert.ok(output.includes(report), output);
});

test('Node imports the client without a bundler', async () => {
  const script = `import { connect } from '@vivarium-db/client';
    console.log(await connect({ url: '${await dev.listens()}' }).request('{ __typename }'));`;
  writeFileSync(join(app, 'script.ts'), script);
  assert.match(await inApp('node script.ts').ends(), /__typename: 'Query'/);
});

test('the examples of AGENTS.md work', async () => {
  const [docs, type, commands] = codeBlocks(read('AGENTS.md'));
  assert.match(await inApp(docs.text).ends(), /^guide\/files.*^# Access rules.*^FORBIDDEN$/ms);
  writeFileSync(join(app, SCHEMA), read(SCHEMA) + type.text);
  await until('the types of the saved schema', () => read('vivarium/graphql.ts').includes('createNote'));
  assert.match(await inApp(commands.text).ends(), /Water the fern.*Note +user/s);
});

test('`dev` names a missing rule, and prints a syntax error once, without a stack trace', async () => {
  writeFileSync(join(app, 'tags.ts'), "graphql('subscription { tags(first: 9) { nodes { id } } }');");
  writeFileSync(join(app, SCHEMA), `${read(SCHEMA)}type Tag @collection { id: ID! }\n`);
  await dev.prints(/(`tags`.*no @access rule allows it)/);
  rmSync(join(app, 'tags.ts'));

  const functions = read('vivarium/functions.ts');
  const { length } = dev.output;
  writeFileSync(join(app, 'vivarium/functions.ts'), `${functions}const broken = (;\n`);
  await dev.prints(/(Unexpected ";")/);
  writeFileSync(join(app, 'vivarium/functions.ts'), functions);
  await dev.stop();
  assert.deepEqual(dev.output.slice(length).match(/Unexpected ";"|node:/g), ['Unexpected ";"']);
});

test('the build names the line of a wrong write, tsc that of a wrong function, and the probe a wrong rule', async () => {
  await ada.close();
  /** @type {(path: string, from: string, to: string, command: string, code: number) => Promise<string>} */
  async function refusal(path, from, to, command, code) {
    const text = read(path);
    writeFileSync(join(app, path), text.replace(from, to));
    const check = inApp(command);
    return check.ends(code).finally(() => writeFileSync(join(app, path), text));
  }
  const line = read('src/operations.ts').split('addTask(key:')[0].split('\n').length;
  const ofWrite = await refusal('src/operations.ts', 'addTask(key:', 'addTask(name:', 'npm run build', 4);
  assert.ok(ofWrite.includes(`src/operations.ts:${line}`), ofWrite);
  const ofFunction = await refusal('vivarium/functions.ts', 'tasks.totalCount', 'tasks.count', 'npm run check', 2);
  assert.match(ofFunction, /^vivarium\/functions\.ts\(\d+,\d+\): error/m);
  for (const command of ['npm run check', 'npm run build']) {
    const ofRule = await refusal(SCHEMA, 'where: { owner: { _is: "me" } }', 'role: "user"', command, 1);
    assert.match(ofRule, /^NEW +sees +A stranger has .*DELETE of Task/m);
  }
});

test('the preview is a production build on the development data, and opens without its servers', LONG, async () => {
  const preview = inApp('npm run preview -- --host 127.0.0.1 --port 0');
  const page = await visit(await preview.prints(/Local: +(http:\S+)\n/));
  await askForMail(page, 'ada@example.com');
  await enterCode(page, await preview.prints(/with the code (\d+),/));
  await page.getByText('Water the fern').waitFor();
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  await preview.stop();
  await page.reload();
  await page.getByText('Offline').waitFor();
  await page.close();
});

test('a build without the URL of the database names the variable, and so does its page', async () => {
  assert.match(await inApp('npx vite build').ends(), /built in .*WARNING: VITE_VIVARIUM_URL is not set/s);
  const preview = inApp('npx vite preview --host 127.0.0.1 --port 0');
  // `visit` would count the page's exception as a failure.
  const page = await browser.newPage();
  await page.goto(await preview.prints(/Local: +(http:\S+)\n/));
  await page.getByText('VITE_VIVARIUM_URL is not set').waitFor({ timeout: HANG_MS });

  writeFileSync(join(app, '.env.production'), 'VITE_VIVARIUM_URL=https://db.app.example.com\n');
  assert.doesNotMatch(await inApp('npx vite build').ends(), /VITE_VIVARIUM_URL/);
});
