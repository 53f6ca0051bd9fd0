// The built chat in Chromium: Ada has two tabs, and Bob another browser. Each step has a channel of its own.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { build, preview } from 'vite';
import { alert, button, composer, launch, online, screenshot, send, shows, signUp, status, submit } from './page.mjs';
import { emailOf, mailed, Project } from './project.mjs';

const WELCOME = 'Welcome! Sign up once more in a private window, and talk to yourself.';
const OFFLINE_MS_LONG = 65_000;

const numbered = (from, to) => Array.from({ length: to - from }, (_, index) => `m${from + index}`);

async function deploy(t) {
  const project = new Project(t);
  let server = await project.serve('vivarium', 'dev');
  project.write('src/db.ts', `${project.read('src/db.ts')}Object.assign(window, { db });`);
  const config = { root: project.folder, logLevel: 'warn' };
  await build({ ...config, define: { 'import.meta.env.VITE_VIVARIUM_URL': JSON.stringify(project.url) } });
  const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } });
  t.after(() => site.close());

  const visit = await launch(t);
  const ada = await visit(site.resolvedUrls.local[0]);
  const bob = await visit(ada.url(), { colorScheme: 'dark' });
  const tab = await ada.context().newPage();
  await tab.goto(ada.url());
  const restart = async whileStopped => {
    await server.stop();
    await whileStopped();
    server = await project.serve('vivarium', 'dev');
  };
  return { project, restart, ada, tab, bob, pages: [ada, tab, bob] };
}

/** Makes a channel with these messages of Bob, and opens it in all pages. */
async function enter({ project, pages }, name, texts = []) {
  await project.admin('mutation ($name: String!) { createChannel(data: { name: $name }) { channel { id } } }', {
    name,
  });
  await store(project, name, texts);
  for (const page of pages) {
    await page.evaluate(hash => location.assign(hash), `#${name}`);
    await page.getByPlaceholder(`Write to #${name}`).waitFor();
    await shows(page, texts.slice(-30));
  }
}

async function store(project, name, texts) {
  const query = 'mutation ($data: MessageCreate!) { createMessage(data: $data) { message { id } } }';
  const references = { channel: { connect: { name } }, author: { connect: { email: emailOf('Bob') } } };
  for (const text of texts) await project.admin(query, { data: { text, ...references } });
}

async function stored(project, name) {
  const query = `{ channel(by: { name: "${name}" }) { messages(orderBy: { sentAt: ASC }) { nodes { text author { name } } } } }`;
  return (await project.admin(query)).channel.messages.nodes.map(({ text, author }) => `${author.name}: ${text}`);
}

async function signingUp({ ada, tab, bob, pages }) {
  await signUp(ada, 'Ada');
  await shows(tab, [WELCOME]);
  await signUp(bob, 'Bob');
  for (const name of ['Ada', 'Bob']) await online(bob, name).waitFor();
  await send(ada, 'Is the <b>moss</b> & fern order here?');
  await shows(bob, [WELCOME, 'Is the <b>moss</b> & fern order here?']);
  await send(bob, 'Since noon 🌱');
  for (const page of pages) await shows(page, [WELCOME, 'Is the <b>moss</b> & fern order here?', 'Since noon 🌱']);
}

async function pictures({ ada, bob }) {
  const upload = buffer =>
    ada.getByLabel('Change your picture').setInputFiles({ name: 'a.png', mimeType: 'image/png', buffer });
  await upload(Buffer.from('no picture'));
  await alert(ada, 'decoded');
  await button(ada, 'Close').click();
  // Noise makes the largest JPEG.
  const noise = await ada.evaluate(() => {
    const context = Object.assign(document.createElement('canvas'), { width: 96, height: 64 }).getContext('2d');
    const image = context.createImageData(96, 64);
    for (let index = 0, state = 1; index < image.data.length; index++) {
      state = (state * 48271) % 2147483647;
      image.data[index] = index % 4 === 3 || state % 2 ? 255 : 0;
    }
    context.putImageData(image, 0, 0);
    return context.canvas.toDataURL().replace(/^.*,/, '');
  });
  await upload(Buffer.from(noise, 'base64'));
  await bob.waitForFunction(() => document.querySelector('ol img')?.naturalWidth === 128);
  await screenshot(ada, 'light');
  await screenshot(bob, 'dark');
}

async function attachments({ ada, bob }) {
  await ada.getByLabel('New team').fill('Growers');
  await ada.keyboard.press('Enter');
  await ada.getByLabel('Add a member').selectOption({ label: 'Bob' });
  await bob.getByRole('link', { name: 'Growers' }).click();
  await ada.getByLabel('Attach files').setInputFiles([
    { name: 'page.png', mimeType: 'image/png', buffer: await ada.screenshot() },
    { name: 'plan.txt', mimeType: 'text/plain', buffer: Buffer.from('Water on Monday.') },
  ]);
  await bob.waitForFunction(() => document.querySelector('.attachments img')?.naturalWidth > 0);
  const link = await bob.getByRole('link', { name: 'plan.txt' }).getAttribute('href');
  // The browser keeps what it has downloaded for five minutes.
  const download = () =>
    bob.evaluate(url => fetch(url, { cache: 'no-store' }).then(it => (it.ok ? it.text() : it.status)), link);
  assert.equal(await download(), 'Water on Monday.');
  await screenshot(ada, 'team');

  const [removal] = await Promise.all([
    ada.waitForResponse(response => response.request().postData()?.includes('deleteMember')),
    button(ada, 'Remove Bob').click(),
  ]);
  assert.ok(removal.ok());
  assert.equal(await download(), 404);
  await bob.getByText('You are not in this team.').waitFor();
  assert.equal(await bob.locator('.attachments img').count(), 0);
  for (const page of [ada, bob]) await page.getByRole('link', { name: '# general' }).click();
}

async function asking({ ada, bob }) {
  await send(ada, '@gecko What do you eat?');
  await bob.getByRole('blockquote').filter({ hasText: 'vivarium/config.toml' }).waitFor();
  await screenshot(bob, 'answer');
}

async function refusals({ ada, bob }) {
  const create = name =>
    ada
      .getByLabel('New channel')
      .fill(name)
      .then(() => ada.keyboard.press('Enter'));
  await create('Big Ferns');
  await alert(ada, 'small letters');
  await create('ferns');
  await ada.getByRole('heading', { name: '# ferns' }).waitFor();
  await bob.getByRole('link', { name: '# ferns' }).click();
  const tooLong = 'fern '.repeat(401).trim();
  await send(ada, 'before', tooLong);
  await alert(ada, '2,000 characters');
  assert.equal(await composer(ada).inputValue(), tooLong);
  await screenshot(ada, 'refused');
  await button(ada, 'Close').click();
  await send(ada, 'after');
  for (const page of [ada, bob]) await shows(page, ['before', 'after']);
}

async function paging(chat) {
  const { project, ada, bob } = chat;
  await enter({ project, pages: [ada, bob] }, 'pages', numbered(0, 65));
  await button(ada, 'Show older').click();
  await shows(ada, numbered(5, 65));
  await send(bob, ...numbered(65, 68));
  await shows(ada, numbered(5, 68));
  await button(ada, 'Show older').click();
  // More than a page can hold.
  await store(project, 'pages', numbered(68, 100));
  await shows(ada, numbered(0, 100));
  assert.equal(await button(ada, 'Show older').count(), 0);
  await send(ada, 'm100');
  await shows(ada, numbered(0, 101));
  assert.equal(await ada.locator('.history').evaluate(history => history.scrollTop), 0);
  await ada.setViewportSize({ width: 390, height: 720 });
  await screenshot(ada, 'phone');
  await ada.setViewportSize(bob.viewportSize());
}

async function offline(chat, name, meanwhile) {
  const { project, ada, bob, pages } = chat;
  await enter(chat, name, ['start']);
  await ada.context().setOffline(true);
  await status(ada, 'offline');
  await send(ada, 'one', 'two', 'three');
  await send(bob, 'meanwhile');
  await shows(bob, ['start', 'meanwhile']);
  await meanwhile();
  await status(ada, 'offline, 3 waiting');
  await shows(ada, ['start', 'one…', 'two…', 'three…']);
  await screenshot(ada, name);
  await ada.context().setOffline(false);
  for (const page of pages) await shows(page, ['start', 'meanwhile', 'one', 'two', 'three']);
  assert.deepEqual(await stored(project, name), ['Bob: start', 'Bob: meanwhile', 'Ada: one', 'Ada: two', 'Ada: three']);
  await status(ada, 'online');
  await online(bob, 'Ada').waitFor();
}

async function closingWarns(page) {
  const asked = page.waitForEvent('dialog');
  await page.close({ runBeforeUnload: true });
  await (await asked).dismiss();
}

async function lostResponse(chat) {
  const { project, ada } = chat;
  await enter(chat, 'lost');
  let attempts = 0;
  await ada.route('**/graphql', async route => {
    if (!route.request().postData().includes('"once"') || ++attempts > 1) return route.continue();
    await route.fetch();
    await route.abort();
  });
  await send(ada, 'once', 'next');
  await shows(ada, ['once', 'next']);
  await ada.unrouteAll();
  assert.deepEqual([attempts, await stored(project, 'lost')], [2, ['Ada: once', 'Ada: next']]);
}

async function restarting(chat) {
  const { ada, pages } = chat;
  await enter(chat, 'restart', ['start']);
  await chat.restart(async () => {
    for (const page of pages) await status(page, 'offline');
    await send(ada, 'one', 'two');
    await status(ada, 'offline, 2 waiting');
  });
  for (const page of pages) await shows(page, ['start', 'one', 'two']);
  for (const page of pages) await status(page, 'online');
}

async function manyQueries(chat) {
  const { ada, tab, pages } = chat;
  await enter(chat, 'many');
  for (const page of [ada, tab]) {
    await page.evaluate(() => {
      const query = index => `subscription { channel(by: { name: "many" }) { q${index}: messages { totalCount } } }`;
      window.stores = Array.from({ length: 50 }, (_, index) => window.db.live(query(index)));
      window.stops = window.stores.map(store => store.subscribe(() => {}));
    });
  }
  const allCount = total =>
    window.stores.every((store, index) => store.get().data?.channel[`q${index}`].totalCount === total);
  for (const page of [ada, tab]) await page.waitForFunction(allCount, 0);
  await send(tab, 'served');
  for (const page of pages) await shows(page, ['served']);
  for (const page of [ada, tab]) await page.waitForFunction(allCount, 1);
  for (const page of [ada, tab]) await page.evaluate(() => window.stops.map(stop => stop()));
}

async function anotherUser(chat) {
  const { project, ada, tab, bob } = chat;
  await enter(chat, 'switch', ['start']);
  // Only this tab's writes fail, so that the other can sign in.
  await ada.route('**/graphql', route => route.abort());
  await send(ada, 'of Ada', 'also of Ada');
  await shows(ada, ['start', 'of Ada…', 'also of Ada…']);
  await button(tab, 'Sign out').click();
  await submit(tab, 'Sign in', 'Bob');
  await ada.getByText(emailOf('Bob')).waitFor();
  await ada.unrouteAll();
  await ada.getByRole('alert').waitFor();
  await screenshot(ada, 'another-user');
  await button(ada, 'Close').click();
  await send(ada, 'of Bob');
  for (const page of [ada, bob]) await shows(page, ['start', 'of Bob']);
  assert.deepEqual(await stored(project, 'switch'), ['Bob: start', 'Bob: of Bob']);
}

async function revoked({ project, ada, tab, bob }) {
  const token = await ada.evaluate(() => JSON.parse(Object.values(localStorage)[0]).token);
  assert.deepEqual(await project.post('/auth/sign-out', {}, token), {});
  for (const page of [ada, tab]) await button(page, 'Sign in').waitFor();
  assert.equal(await ada.evaluate(() => localStorage.length), 0);
  await submit(ada, 'Sign in', 'Ada', 'not the password');
  await alert(ada, /password/);
  await screenshot(ada, 'sign-in');
  await button(ada, 'Use a mailed code').click();
  await ada.getByLabel('Email').fill(emailOf('Ada'));
  await button(ada, 'Send a code').click();
  await ada.getByLabel('Code').fill((await mailed('SIGN_IN', emailOf('Ada'))).code);
  await button(ada, 'Sign in').click();
  await tab.getByText(emailOf('Ada')).waitFor();
  await bob.reload();
  await send(tab, 'back');
  await shows(bob, ['start', 'of Bob', 'back']);
}

test('the chat', async t => {
  const chat = await deploy(t);
  await t.test('two users sign up, see each other and talk, and a second tab follows', () => signingUp(chat));
  await t.test('any picture is made small enough, and reaches the other user', () => pictures(chat));
  await t.test("a removed member loses a team's attachment at once", () => attachments(chat));
  await t.test('Gecko says that it has no model', () => asking(chat));
  await t.test('a refused write fails alone, and its text returns', () => refusals(chat));
  await t.test('a list of several pages loses no message to new ones', () => paging(chat));
  await t.test('writes made offline commit in order', () => offline(chat, 'offline', () => closingWarns(chat.ada)));
  await t.test('a write whose response is lost commits once', () => lostResponse(chat));
  await t.test('pages and writes outlast a restart of the server', () => restarting(chat));
  await t.test('two tabs with 50 live queries each stay served', () => manyQueries(chat));
  if (process.env.LONG_TESTS) {
    const aMinute = () =>
      setTimeout(OFFLINE_MS_LONG).then(() => online(chat.bob, 'Ada').waitFor({ state: 'detached' }));
    await t.test('writes outlast a minute offline, and presence does not', () => offline(chat, 'minute', aMinute));
  }
  await t.test('waiting writes never go out under another user', () => anotherUser(chat));
  await t.test('a revoked session ends in both tabs, and in no other browser', () => revoked(chat));
});

test('a page that was built without the URL of the database names the variable', async t => {
  const config = { root: new Project(t).folder, logLevel: 'warn' };
  await build({ ...config, define: { 'import.meta.env.VITE_VIVARIUM_URL': 'undefined' } });
  const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } });
  t.after(() => site.close());
  // `launch` would count the page's exception as a failure.
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(site.resolvedUrls.local[0]);
  assert.match(await page.textContent('body'), /VITE_VIVARIUM_URL is not set/);
});
