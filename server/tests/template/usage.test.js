// The built app of `vivarium init` under a hasty user and a bad network. Each test has its own user and browser context.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { HANG_MS, stopAll, until } from '../../../tools/harness/process.mjs';
import { add, askForMail, click, enterCode, lists, row, screenshot, shows } from './page.js';
import { Site } from './site.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('node:test').TestContext} TestContext */

const folder = mkdtempSync(join(tmpdir(), 'vivarium-usage-'));
const site = new Site(folder, process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh'));
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--no-proxy-server'] });
/** @type {Error[]} */
const exceptions = [];

before(async () => {
  await site.install();
  await site.run('npx vivarium schema check && npx vite build');
  await site.start();
});

after(async () => {
  await browser.close();
  await site.stop();
  await stopAll();
  rmSync(folder, { recursive: true });
  assert.deepEqual(exceptions, []);
});

async function visit(/** @type {TestContext} */ t) {
  const context = await browser.newContext({ viewport: { width: 640, height: 520 }, serviceWorkers: 'block' });
  t.after(() => {
    site.isReachable = true;
    site.intercept = undefined;
    return context.close();
  });
  context.setDefaultTimeout(HANG_MS);
  context.on('weberror', failure => exceptions.push(failure.error()));
  const page = await context.newPage();
  await page.goto(site.url);
  return page;
}

/** Signs a new user in, and adds tasks. @type {(t: TestContext, email: string, texts?: string[]) => Promise<Page>} */
async function signedIn(t, email, texts = []) {
  const page = await visit(t);
  await askForMail(page, email);
  await enterCode(page, await site.codeOf(email));
  await page.getByText(email).waitFor();
  for (const text of texts.toReversed()) await add(page, text);
  await shows(page, texts);
  return page;
}

/** The tasks of a user at the server, the newest first. A finished one is marked with a plus, and a deleted one with a minus. */
async function tasksOf(/** @type {string} */ email) {
  const list = `tasks(where: { owner: { email: { eq: "${email}" } } }, orderBy: { createdAt: DESC }, first: 100)`;
  /** @type {{ text: string, done: boolean, deletedAt: string | null }[]} */
  const tasks = (await site.admin(`{ ${list} { nodes { text done deletedAt } } }`)).tasks.nodes;
  return tasks.map(({ text, done, deletedAt }) => `${deletedAt ? '-' : ''}${done ? '+' : ''}${text}`);
}

/** Two separate clicks at one place, which is how a touch screen reports a double tap. */
async function clickTwice(/** @type {import('playwright-core').Locator} */ button) {
  await button.hover();
  const { x, y, width, height } = (await button.boundingBox()) ?? assert.fail();
  const { mouse } = button.page();
  // The page compares the times of the events, which a busy machine would stretch.
  const session = await button.page().context().newCDPSession(button.page());
  const place = { x: x + width / 2, y: y + height / 2, button: /** @type {const} */ ('left'), clickCount: 1 };
  const began = Date.now() / 1000;
  for (const timestamp of [began, began + 0.15]) {
    await session.send('Input.dispatchMouseEvent', { ...place, type: 'mousePressed', timestamp });
    await session.send('Input.dispatchMouseEvent', { ...place, type: 'mouseReleased', timestamp });
    await setTimeout(150);
  }
  await mouse.move(0, 0);
}

const focused = (/** @type {Page} */ page) => page.evaluate(() => document.activeElement?.textContent);

/** @type {(page: Page) => Promise<string>} */
const tokenOf = page => page.evaluate(key => JSON.parse(localStorage[key]).token, `vivarium:${site.databaseUrl}`);

test('a double click deletes one task, and a delete can be undone by keyboard', async t => {
  const page = await signedIn(t, 'double@example.com', ['a', 'b', 'c']);
  await row(page, 'a').getByRole('checkbox').click();
  await clickTwice(row(page, 'a').getByRole('button', { name: 'Delete' }));
  await shows(page, ['b', 'c']);
  assert.deepEqual(await tasksOf('double@example.com'), ['-+a', 'b', 'c']);
  await screenshot(page, 'undo');

  await row(page, 'c').getByRole('button', { name: 'Delete' }).press('Enter');
  await shows(page, ['b']);
  assert.equal(await focused(page), 'Undo');
  await row(page, 'a').getByRole('button', { name: 'Undo' }).press('Enter');
  await shows(page, ['a', 'b']);
  assert.deepEqual(await tasksOf('double@example.com'), ['+a', 'b', '-c']);
  await page.reload();
  await shows(page, ['a', 'b']);
  assert.equal(await page.getByRole('listitem').count(), 2);
});

test('at the limit, a new task replaces the oldest deleted one, and the last delete can be undone', async t => {
  const email = 'limit@example.com';
  const page = await signedIn(t, email, ['recent']);
  const owner = `owner: { connect: { email: "${email}" } }`;
  const deletedAt = (/** @type {number} */ minutes) => new Date(Date.now() - minutes * 60_000).toISOString();
  const old = Array.from(
    { length: 99 },
    (_, at) => `{ text: "old ${at}", deletedAt: "${deletedAt(at + 1)}", ${owner} }`,
  );
  await site.admin(`mutation { createTasks(data: [${old}]) { affectedCount } }`);

  await click(row(page, 'recent'), 'Delete');
  await add(page, 'new');
  await shows(page, ['new']);
  const tasks = await tasksOf(email);
  assert.deepEqual([tasks.length, tasks.includes('-old 98')], [100, false]);

  await click(row(page, 'recent'), 'Undo');
  await shows(page, ['new', 'recent']);
  assert.equal((await tasksOf(email)).at(-1), 'recent');
});

test('a task that was added offline can be edited, finished and deleted, and each change is named', async t => {
  const page = await signedIn(t, 'draft@example.com');
  site.isReachable = false;
  for (const text of ['Typo', '  ', 'Unwanted']) await add(page, text);
  await lists(page, ['Unwanted', 'Typo']);
  await click(row(page, 'Typo'), 'Edit');
  await page.keyboard.type(' and more');
  await page.keyboard.press('Escape');
  assert.equal(await focused(page), 'Edit');
  await page.keyboard.press('Enter');
  await page.getByLabel('Text of the task').fill(' Fixed ');
  await screenshot(page, 'edit');
  await page.keyboard.press('Enter');
  await row(page, 'Fixed').getByRole('checkbox').click();
  await click(row(page, 'Unwanted'), 'Delete');
  await page.getByText('5 changes wait').waitFor();
  const waiting = ['Add “Typo”', 'Add “Unwanted”', 'Edit “Fixed”', 'Finish “Fixed”', 'Delete “Unwanted”'];
  assert.deepEqual(await page.locator('.waiting p').allTextContents(), waiting);

  site.isReachable = true;
  await page.reload();
  await shows(page, ['Fixed']);
  assert.deepEqual(await tasksOf('draft@example.com'), ['-Unwanted', '+Fixed']);
});

/** Changes a task as another device would, and waits until the page has seen that. @type {(page: Page, text: string, data: string) => Promise<void>} */
async function changeElsewhere(page, text, data) {
  const update = (/** @type {string} */ text, /** @type {string} */ data) =>
    `updateTasks(where: { text: { eq: "${text}" } }, data: { ${data} }) { affectedCount }`;
  await site.admin(`mutation { task: ${update(text, data)} mark: ${update(`beside ${text}`, 'done: true')} }`);
  await row(page, `beside ${text}`).getByRole('checkbox', { checked: true }).waitFor();
}

test("an open form shows another device's text, and a save without a change keeps it", async t => {
  const page = await signedIn(t, 'untouched@example.com', ['one', 'beside one']);
  await click(row(page, 'one'), 'Edit');
  await changeElsewhere(page, 'one', 'text: "uno"');
  await page.getByRole('status').getByText('Changed elsewhere to “uno”').waitFor();
  await screenshot(page, 'changed-elsewhere');
  await click(page, 'Save');
  await add(page, 'last');
  await shows(page, ['last', 'uno', 'beside one']);
  assert.deepEqual(await tasksOf('untouched@example.com'), ['last', 'uno', '+beside one']);
});

test('an edit keeps the line breaks that another client has written', async t => {
  const page = await signedIn(t, 'lines@example.com', ['buy', 'beside buy']);
  await changeElsewhere(page, 'buy', 'text: "buy\\nmilk"');
  await click(row(page, 'buy\\smilk'), 'Edit');
  await page.keyboard.press('Control+End');
  await page.keyboard.type('!');
  await click(page, 'Save');
  await until('the edit', async () => (await tasksOf('lines@example.com'))[0]?.endsWith('!'));
  assert.deepEqual(await tasksOf('lines@example.com'), ['buy\nmilk!', '+beside buy']);
});

test("a save replaces another device's text only with consent, and a queued one never does", async t => {
  const page = await signedIn(t, 'conflict@example.com', ['three', 'beside three']);
  const field = page.getByLabel('Text of the task');
  await click(row(page, 'three'), 'Edit');
  await field.fill('mine');
  await changeElsewhere(page, 'three', 'text: "theirs"');
  page.once('dialog', dialog => dialog.dismiss());
  await field.press('Enter');
  await until('the typed text', async () => (await field.inputValue()) === 'mine');
  assert.deepEqual(await tasksOf('conflict@example.com'), ['theirs', '+beside three']);

  page.once('dialog', dialog => dialog.accept());
  await field.press('Enter');
  await until('the edit', async () => (await tasksOf('conflict@example.com'))[0] === 'mine');
  await shows(page, ['mine', 'beside three']);

  site.isReachable = false;
  await click(row(page, 'mine'), 'Edit');
  await field.fill('queued');
  await field.press('Enter');
  await page.getByText('1 change waits').waitFor();
  await site.admin(
    'mutation { updateTasks(where: { text: { eq: "mine" } }, data: { text: "newer" }) { affectedCount } }',
  );
  site.isReachable = true;
  await page.reload();
  await page
    .getByRole('alert')
    .filter({ hasText: /Not saved: Edit “queued”.*changed elsewhere/ })
    .waitFor();
  await shows(page, ['newer', 'beside three']);
  assert.deepEqual(await tasksOf('conflict@example.com'), ['newer', '+beside three']);
});

test('an edit of a task that another device has deleted is shown, and can be restored', async t => {
  const page = await signedIn(t, 'meanwhile@example.com', ['two', 'beside two']);
  await click(row(page, 'two'), 'Edit');
  await page.getByLabel('Text of the task').fill('typed');
  await changeElsewhere(page, 'two', `deletedAt: "${new Date().toISOString()}"`);
  await click(page, 'Save');
  await click(row(page, 'typed'), 'Undo');
  await shows(page, ['typed', 'beside two']);
  assert.deepEqual(await tasksOf('meanwhile@example.com'), ['typed', '+beside two']);
});

test('of the changes to tasks that are gone, a delete is no failure, and Dismiss hits no task beneath it', async t => {
  const texts = ['gone 1', 'gone 2', ...'abcdefghij'];
  const page = await signedIn(t, 'gone@example.com', texts);
  site.isReachable = false;
  await click(row(page, 'gone 1'), 'Delete');
  await row(page, 'gone 2').getByRole('checkbox').click();
  await page.getByText('2 changes wait').waitFor();
  await site.admin('mutation { deleteTasks(where: { text: { startsWith: "gone" } }) { affectedCount } }');

  site.isReachable = true;
  await page.reload();
  await shows(page, texts.slice(2));
  assert.deepEqual(await page.getByRole('alert').locator('strong').allTextContents(), ['Not saved: Finish “gone 2”']);
  await screenshot(page, 'failed');
  await clickTwice(page.getByRole('button', { name: 'Dismiss' }));
  await page.getByRole('alert').waitFor({ state: 'detached' });
  await add(page, 'last');
  await shows(page, ['last', ...texts.slice(2)]);
  assert.deepEqual(await tasksOf('gone@example.com'), ['last', ...texts.slice(2)]);
});

test('the sign-in form shows its progress, sends one request, explains an outage and offers a new code', async t => {
  const page = await visit(t);
  await page.clock.install();
  site.isReachable = false;
  await askForMail(page, 'form@example.com');
  await page.getByText('The server cannot be reached.').waitFor();

  site.isReachable = true;
  const release = Promise.withResolvers();
  let requests = 0;
  site.intercept = async (body, forward) => {
    if (body.includes('SIGN_IN') && ++requests === 1) await release.promise;
    return forward();
  };
  await page.getByLabel('Email').press('Enter');
  await page.getByRole('button', { name: 'Please wait' }).waitFor();
  await page.keyboard.press('Enter');
  release.resolve(undefined);
  await page.getByLabel('Code').waitFor();
  await page.keyboard.type('123');
  assert.deepEqual([await page.getByLabel('Code').inputValue(), requests], ['123', 1]);

  await page.clock.fastForward(60_000);
  await click(page, 'Send a new code');
  await page.getByRole('button', { name: 'after a minute' }).waitFor();
  assert.equal(requests, 2);
  await enterCode(page, await site.codeOf('form@example.com'));
  await page.getByText('form@example.com').waitFor();
});

test('a link outlasts a network error, and revokes the session that it replaces', async t => {
  const page = await signedIn(t, 'left@example.com');
  const token = await tokenOf(page);
  await page.goto(await site.linkOf('link@example.com'));
  site.isReachable = false;
  await click(page, 'Sign in with the link');
  await page.getByText('The server cannot be reached.').waitFor();
  assert.ok(await site.accepts(token));

  site.isReachable = true;
  await click(page, 'Sign in with the link');
  await page.getByText('link@example.com').waitFor();
  assert.equal(page.url(), site.url);
  await until('the revocation', async () => !(await site.accepts(token)));
});

test('a sign-out during an outage revokes the session after a reload', async t => {
  const page = await signedIn(t, 'outage@example.com');
  const token = await tokenOf(page);
  site.isReachable = false;
  await click(page, 'Sign out');
  await page.getByLabel('Email').waitFor();
  await page.reload();
  await page.getByLabel('Email').waitFor();
  assert.deepEqual([await site.accepts(token), await page.getByText('has ended').count()], [true, 0]);

  site.isReachable = true;
  await until('the revocation', async () => !(await site.accepts(token)));
  await until('an empty storage', () => page.evaluate(() => localStorage.length === 0));
});

test('a session that ends is explained, and its unsent write is saved after the next sign-in', async t => {
  const page = await signedIn(t, 'ended@example.com');
  site.isReachable = false;
  await add(page, 'Unsent');
  await page.getByText('1 change waits').waitFor();
  await site.run('npx vivarium user sign-out ended@example.com');

  site.isReachable = true;
  await page.reload();
  await page.getByText('Your session has ended. Unsent changes are saved').waitFor();
  await screenshot(page, 'ended');
  await askForMail(page, 'ended@example.com');
  await enterCode(page, await site.codeOf('ended@example.com', 1));
  await shows(page, ['Unsent']);
});

test('a list that is not stored, as after a deploy that changes its query, waits for the network', async t => {
  const page = await signedIn(t, 'unstored@example.com', ['a']);
  site.isReachable = false;
  await page.goto(`${site.url}service-worker.js`);
  await page.evaluate(
    () => new Promise(done => indexedDB.deleteDatabase('vivarium').addEventListener('success', done)),
  );
  await page.goto(site.url);
  await page.getByText('Your tasks appear when you are online again.').waitFor();
  assert.deepEqual(await page.getByRole('alert').allTextContents(), []);

  site.isReachable = true;
  await shows(page, ['a']);
});
