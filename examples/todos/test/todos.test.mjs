//! Two users in two browser contexts, against the demo and against a server that a key has closed.

import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { chromium } from 'playwright-core';
import { build, preview } from 'vite';
import { startServer } from '../../../tools/harness/process.mjs';
import { BINARY } from '../../test/deployment.mjs';

const PASSWORD = 'correct horse battery';

const button = (page, name) => page.getByRole('button', { name, exact: true });
const alert = (page, hasText) => page.getByRole('alert').filter({ hasText }).waitFor();
const tokenOf = page => page.evaluate(() => localStorage.getItem('todos.token'));

/** A server, and the built app on another origin. `command` returns the server's arguments; `path` selects the database. */
async function deploy(t, { command, path = '' }) {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-todos-'));
  const config = { logLevel: 'warn', build: { outDir: join(folder, 'app'), emptyOutDir: false } };
  mkdirSync(config.build.outDir);
  const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } });
  const origin = `http://localhost:${site.httpServer.address().port}`;

  const args = [...command({ folder, origin }), '--data', join(folder, 'data')];
  let server = startServer(BINARY, args);
  t.after(async () => {
    await Promise.allSettled([server.stop(), site.close()]);
    rmSync(folder, { recursive: true });
  });

  const url = (await server.listens()) + path;
  await build({ ...config, define: { 'import.meta.env.VITE_VIVARIUM_URL': JSON.stringify(url) } });
  const post = (route, body, token) =>
    fetch(url + route, {
      method: 'POST',
      headers: { origin, 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
      body: JSON.stringify(body),
    });
  const restart = async whileStopped => {
    await server.stop();
    await whileStopped();
    server = startServer(BINARY, args, { address: new URL(url).host });
    await server.listens();
  };
  return { origin, post, restart };
}

async function launch(t) {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium' });
  t.after(() => browser.close());
  return browser;
}

async function visit(browser, origin, colorScheme) {
  const context = await browser.newContext({ colorScheme, viewport: { width: 720, height: 560 } });
  const page = await context.newPage();
  await page.goto(origin);
  return page;
}

async function submit(page, action, email, password = PASSWORD) {
  await page.getByLabel('Email').fill(email);
  await page.getByLabel('Password').fill(password);
  await button(page, action).click();
}

async function add(page, text) {
  await page.getByLabel('New to-do').fill(text);
  await button(page, 'Add').click();
  await page.getByRole('checkbox', { name: text }).waitFor();
}

async function listOf(page) {
  await page.getByRole('checkbox').first().waitFor();
  return page.locator('li label').allTextContents();
}

async function screenshot(page, name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `todos-${name}.png`) });
}

async function twoUsers(t, browser, { origin, post, restart }) {
  const ada = await visit(browser, origin, 'light');
  const bob = await visit(browser, origin, 'dark');

  await t.test('users sign up, but not with a taken address', async () => {
    for (const page of [ada, bob]) await button(page, 'Create an account').click();
    await submit(ada, 'Sign up', 'ada@example.com');
    await ada.getByText('Nothing to do yet.').waitFor();
    await submit(bob, 'Sign up', 'ada@example.com');
    await alert(bob, 'has an account');
    await screenshot(bob, 'sign-up');
    await submit(bob, 'Sign up', 'bob@example.com');
    await bob.locator('header').getByText('bob@example.com').waitFor();
  });

  await t.test('each user adds, ticks and deletes in a separate list', async () => {
    for (const text of ['Water the ferns', 'Buy moss', 'Feed the gecko']) await add(ada, text);
    await add(bob, 'Clean the glass');
    await ada.getByRole('checkbox', { name: 'Water the ferns' }).click();
    await ada.getByRole('checkbox', { checked: true }).waitFor();
    await button(ada, 'Delete Buy moss').click();
    await ada.getByText('Buy moss').waitFor({ state: 'detached' });
    await ada.reload();
    assert.deepEqual(await listOf(ada), ['Feed the gecko', 'Water the ferns']);
    assert.ok(await ada.getByRole('checkbox', { name: 'Water the ferns' }).isChecked());
    assert.deepEqual(await listOf(bob), ['Clean the glass']);
    await button(ada, 'Add').click();
    await alert(ada, 'A to-do needs a text.');
    await screenshot(ada, 'list');
  });

  await t.test('the server hides a to-do from other users and from visitors', async () => {
    const ask = async (query, page) => (await post('/graphql', { query }, page && (await tokenOf(page)))).json();
    const list = '{ todos { nodes { id } } }';
    const { id } = (await ask(list, ada)).data.todos.nodes[0];
    const deletion = await ask(`mutation { deleteTodo(by: { id: "${id}" }) { deletedId } }`, bob);
    assert.equal(deletion.errors[0].extensions.code, 'NOT_FOUND');
    const anonymous = await ask(list);
    assert.ok(anonymous.errors.length > 0 && !anonymous.data);
  });

  await t.test('signing out revokes the token and leaves nothing for the next user', async () => {
    const token = await tokenOf(ada);
    await button(ada, 'Sign out').click();
    await submit(ada, 'Sign in', 'bob@example.com', 'not the password');
    await alert(ada, /password/i);
    assert.equal((await post('/graphql', { query: '{ __typename }' }, token)).status, 401);
    await submit(ada, 'Sign in', 'bob@example.com');
    assert.deepEqual(await listOf(ada), ['Clean the glass']);
  });

  await t.test('two browsers of one user follow each other, also over a restart', async () => {
    await add(ada, 'Mist the orchids');
    await bob.getByRole('checkbox', { name: 'Mist the orchids' }).click();
    await ada.getByRole('checkbox', { name: 'Mist the orchids', checked: true }).waitFor();
    await restart(() => alert(ada, 'Reconnecting'));
    await button(bob, 'Delete Mist the orchids').click();
    for (const page of [ada, bob]) await page.getByText('Mist the orchids').waitFor({ state: 'detached' });
    assert.equal(await ada.getByRole('alert').count(), 0);
  });

  await t.test('a long list is read page by page', async () => {
    const query = 'mutation ($data: [TodoCreate!]!) { createTodos(data: $data) { affectedCount } }';
    const data = Array.from({ length: 50 }, (_, index) => ({ text: `Task ${index}` }));
    await post('/graphql', { query, variables: { data } }, await tokenOf(bob));
    await button(bob, 'Show older').click();
    await bob.getByText('Clean the glass').waitFor();
    assert.equal((await listOf(bob)).length, 51);
    await add(ada, 'One more');
    await bob.getByRole('checkbox').nth(51).waitFor();
    assert.equal(new Set(await listOf(bob)).size, 52);
  });

  await t.test('an ended session leads back to the sign-in form', async () => {
    assert.equal((await post('/auth/sign-out', {}, await tokenOf(bob))).status, 200);
    await alert(bob, 'Your session has ended');
    assert.equal(await tokenOf(bob), null);
  });
}

test('the demo', async t => {
  await twoUsers(t, await launch(t), await deploy(t, { command: () => ['demo'], path: '/db/todos' }));
});

test('a server with a key and one allowed origin', async t => {
  const browser = await launch(t);
  const deployment = await deploy(t, {
    command: ({ folder, origin }) => [
      'serve',
      '--schema=schema.graphql',
      `--origin=${origin}`,
      `--admin-key-file=${join(folder, 'key')}`,
    ],
  });
  await twoUsers(t, browser, deployment);
  await t.test('the app on any other origin cannot sign in', async () => {
    const page = await visit(browser, deployment.origin.replace('localhost', '127.0.0.1'));
    await submit(page, 'Sign in', 'ada@example.com');
    await alert(page, 'Cannot reach');
  });
});
