// The built app of `vivarium init` without a network, in a browser that is closed and killed. Each test builds on those
// before it. With LONG_TESTS, the browser is killed 200 times, and the time to a stored result is measured.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { freeAddress, stopAll, until } from '../../../tools/harness/process.mjs';
import { MockHost } from './mock-host.js';
import { add, askForMail, click, enterCode, lists, screenshot, shows } from './page.js';
import { Profile } from './profile.js';
import { Site } from './site.js';

/** @typedef {import('playwright-core').Page} Page */

const IS_LONG = Boolean(process.env.LONG_TESTS);
const folder = mkdtempSync(join(tmpdir(), 'vivarium-offline-'));
const site = new Site(folder, process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh'));
const profile = new Profile(join(folder, 'profile'));

after(async () => {
  await profile.kill();
  await site.stop();
  await stopAll();
  rmSync(folder, { recursive: true, maxRetries: 3 });
  assert.deepEqual(profile.exceptions, []);
});

/** @type {(page: Page, email: string, earlier?: number) => Promise<void>} */
async function signIn(page, email, earlier) {
  await askForMail(page, email);
  await enterCode(page, await site.codeOf(email, earlier));
  await page.getByText(email).waitFor();
}

/** The texts of all tasks at the server, the oldest first. @returns {Promise<string[]>} */
async function committed() {
  const { tasks } = await site.admin('{ tasks(orderBy: { createdAt: ASC }, first: 1000) { nodes { text } } }');
  return tasks.nodes.map((/** @type {{ text: string }} */ task) => task.text);
}

const deleteAll = () => site.admin('mutation { deleteTasks(where: { id: { isNull: false } }) { affectedCount } }');

/** All that IndexedDB has, as text. */
function stored(/** @type {Page} */ page) {
  return page.evaluate(async () => {
    /** @type {<T>(request: IDBRequest<T>) => Promise<T>} */
    const settled = request =>
      new Promise(resolve => request.addEventListener('success', () => resolve(request.result)));
    const database = await settled(indexedDB.open('vivarium'));
    const names = Array.from(database.objectStoreNames);
    const rows = await Promise.all(names.map(name => settled(database.transaction(name).objectStore(name).getAll())));
    database.close();
    return JSON.stringify(rows.flat(), (_, value) => (typeof value === 'bigint' ? `${value}` : value));
  });
}

/** @type {Page} */
let page;

test('three tasks that are added without a server outlast the browser, and commit once', async () => {
  await site.install();
  await site.run('npm run build');
  await site.start();
  page = await profile.visit(site.url);
  await signIn(page, 'ada@example.com');
  await add(page, 'Water the fern');
  await shows(page, ['Water the fern']);
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  await until('the stored result', async () => /"text":"[^"]*\\"tasks.*fern/.test(await stored(page)));

  await site.stop();
  for (const text of ['Buy moss', 'Mist the orchid', 'Repot the ivy']) await add(page, text);
  await page.getByLabel('Water the fern').click();
  await page.getByText('4 changes wait').waitFor();
  await profile.quit();

  page = await profile.visit(`${site.url}any/path`);
  const all = ['Repot the ivy', 'Mist the orchid', 'Buy moss', 'Water the fern'];
  await lists(page, all);
  for (const text of ['4 changes wait', 'Offline', 'ada@example.com']) await page.getByText(text).waitFor();
  assert.ok(await page.getByLabel('Water the fern').isChecked());
  await screenshot(page, 'offline');

  await site.start();
  await shows(page, all);
  await page.getByText(/changes? waits?/).waitFor({ state: 'detached' });
  assert.deepEqual(await committed(), all.toReversed());
});

test('a write that is refused later shows in every tab, also after a reload, until it is dismissed', async () => {
  await deleteAll();
  await shows(page, []);
  await site.stop();
  await page.getByLabel('New task').evaluate(input => input.removeAttribute('maxlength'));
  await add(page, 'x'.repeat(201));
  await add(page, 'After the refused one');
  const second = await profile.visit(site.url);
  await second.getByText('2 changes wait').waitFor();
  await page.close();
  page = second;

  await site.start();
  await shows(page, ['After the refused one']);
  await page.reload();
  const third = await profile.visit(site.url);
  for (const tab of [page, third]) await tab.getByText('A task has 1 to 200 characters.').waitFor();
  await click(third, 'Dismiss');
  // A tab that closes before its transaction commits has dismissed nothing.
  for (const tab of [third, page]) await tab.getByRole('alert').waitFor({ state: 'detached' });
  await third.close();
});

test('a write that fails after it has done a part of its work is not called unsaved', async () => {
  const extensions = { code: 'FUNCTION_FAILED', retryable: false, outcome: 'PARTIAL' };
  const failure = JSON.stringify({ data: null, errors: [{ message: 'The second call has failed.', extensions }] });
  site.intercept = async (body, forward) => {
    const reply = await forward();
    if (!body.includes('Half done')) return reply;
    const headers = { ...reply.headers, 'content-length': String(failure.length) };
    return { ...reply, headers, body: Buffer.from(failure) };
  };
  await add(page, 'Half done');
  await page.getByText('Perhaps partly saved: Add “Half done”').waitFor();
  await click(page, 'Dismiss');
  await page.getByRole('alert').waitFor({ state: 'detached' });
  await site.admin('mutation { deleteTasks(where: { text: { eq: "Half done" } }) { affectedCount } }');
});

test('a sign-out asks about a waiting write, and leaves nothing for the next user', async () => {
  // A page that has just had an answer would send the write without asking the server first.
  await page.reload();
  await shows(page, ['After the refused one']);
  site.intercept = (body, forward) => (body.includes('__typename') ? Promise.reject(new Error('down')) : forward());
  await add(page, 'A secret');
  await page.getByText('1 change waits').waitFor();
  const answer = (/** @type {'accept' | 'dismiss'} */ choice) =>
    Promise.all([page.waitForEvent('dialog').then(dialog => dialog[choice]()), click(page, 'Sign out')]);
  await answer('dismiss');
  assert.match(await stored(page), /A secret/);
  await answer('accept');
  await page.getByLabel('Email').waitFor();
  assert.equal(await stored(page), '[]');

  site.intercept = undefined;
  await signIn(page, 'bob@example.com');
  await add(page, 'Of Bob');
  await shows(page, ['Of Bob']);
  assert.deepEqual(await committed(), ['After the refused one', 'Of Bob']);
});

test('a deploy reaches an open page once it is complete, and the new version opens offline', async () => {
  const path = join(site.app, 'src/Header.tsx');
  writeFileSync(path, readFileSync(path, 'utf8').replace('<h1>Tasks', '<h1>Chores'));
  await site.run('npx vite build --outDir next');
  const deploy = (/** @type {string} */ name) => renameSync(join(site.app, 'next', name), join(site.app, 'dist', name));
  for (const name of ['index.html', 'service-worker.js']) deploy(name);
  const state = await page.evaluate(async () => {
    const registration = await navigator.serviceWorker.ready;
    return new Promise(resolve => {
      registration.addEventListener('updatefound', () => {
        const worker = registration.installing;
        worker?.addEventListener('statechange', () => resolve(worker.state));
      });
      registration.update();
    });
  });
  assert.equal(state, 'redundant');

  rmSync(join(site.app, 'dist/assets'), { recursive: true });
  deploy('assets');
  await page.evaluate(() => dispatchEvent(new Event('online')));
  await page.getByText('A new version is ready.').waitFor();
  await screenshot(page, 'update');

  await site.stop();
  await click(page, 'Reload');
  await page.getByRole('heading', { name: 'Chores' }).waitFor();
  await lists(page, ['Of Bob']);
  await site.start();
});

/** The steps of a write after which the browser is killed. */
const STEPS = ['called', 'stored', 'marked', 'sent', 'committed', 'answered'];

/** Adds a task, and kills the browser at a step. */
async function addAndKill(/** @type {string} */ text, /** @type {string} */ step) {
  let isReached = false;
  /** @type {(() => Promise<unknown>) | undefined} */
  let late;
  site.intercept = async (body, forward) => {
    if (!body.includes(text) && !(step === 'stored' && body.includes('__typename'))) return forward();
    const reply = step === 'committed' || step === 'answered' ? await forward() : undefined;
    if (step === 'sent') late = forward;
    isReached = true;
    return step === 'answered' && reply ? reply : new Promise(() => {});
  };

  // A new page asks the server before it marks its first write as sent.
  if (step === 'stored') await page.reload();
  await add(page, text);
  if (step === 'stored') await lists(page, [text]);
  else if (step !== 'called') await until(`the step ${step}`, () => isReached);
  await profile.kill();
  site.intercept = undefined;
  await late?.();
}

test('no write is lost or doubled when the browser is killed at any of its steps', async t => {
  await deleteAll();
  // Chromium writes `localStorage`, which has the session, only after some seconds or when it ends.
  await profile.quit();
  page = await profile.visit(site.url);
  const kills = IS_LONG ? 200 : STEPS.length;
  let unstored = 0;
  for (let kill = 0; kill < kills; kill++) {
    const step = STEPS[kill % STEPS.length];
    const text = `Task ${kill}, ${step}`;
    await addAndKill(text, step);

    page = await profile.visit(site.url);
    // Writes commit in order, so the first has its outcome when this one has.
    await add(page, 'The next');
    const texts = await until('the next write', async () => {
      const texts = await committed();
      return texts.includes('The next') ? texts : undefined;
    });
    if (step === 'called' && texts.length === 1) unstored++;
    else assert.deepEqual(texts, [text, 'The next']);
    await shows(page, texts.toReversed());
    assert.deepEqual(await page.getByRole('alert').allTextContents(), []);
    await deleteAll();
    await shows(page, []);
  }
  t.diagnostic(`${kills} kills, of which ${unstored} came before the write was stored`);
});

/** Builds bare.html, a page without the app, whose global `connect` is the client's. */
async function buildBarePage() {
  writeFileSync(
    join(site.app, 'bare.ts'),
    "import { connect } from '@vivarium-db/client'; Object.assign(window, { connect });",
  );
  await site.run('npx esbuild bare.ts --bundle --splitting --minify --format=esm --outdir=dist/bare');
  writeFileSync(join(site.app, 'dist/bare.html'), '<script type="module" src="/bare/bare.js"></script>');
}

const LIST = 'subscription { tasks(first: 1000) { nodes { id text done createdAt } } }';
const ADD = 'mutation ($text: String!) { addTask(text: $text) { id } }';

test("a write beyond the browser's quota is refused at once, and later ones go on", async () => {
  await buildBarePage();
  const { origin } = new URL(site.url);
  // A new browser has not yet reserved any space under the earlier quota.
  await profile.quit();
  page = await profile.visit(`${site.url}bare.html`);
  const session = await page.context().newCDPSession(page);
  const { usage } = await session.send('Storage.getUsageAndQuota', { origin });
  await session.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: usage + 1_000_000 });

  const outcomes = await page.evaluate(
    async ([url, mutation]) => {
      const add = Reflect.get(window, 'connect')({ url, session: localStorage, offline: true }).write('add', mutation);
      // The browser compresses what it stores.
      const bytes = new Uint8Array(5_000_000).map(() => Math.random() * 256);
      const large = add({ text: 'Too large', file: new Blob([bytes]) });
      const refusal = await large.then(String, (/** @type {Error} */ error) => error.name);
      return [refusal, Object.keys(await (await add({ text: 'Small' })).result())];
    },
    [site.databaseUrl, ADD],
  );
  assert.deepEqual(outcomes, ['StorageError', ['addTask']]);
  assert.deepEqual(await committed(), ['Small']);
  await session.send('Storage.overrideQuotaForOrigin', { origin });
});

test('a file outlasts the browser, as it was when it was picked', async () => {
  const path = join(site.app, 'vivarium/schema.graphql');
  const type = 'type Scan @collection @access(to: [CREATE, READ], role: "user") { id: ID! file: File! }';
  await site.stop();
  writeFileSync(path, readFileSync(path, 'utf8') + type);
  const picked = join(folder, 'scan.txt');
  writeFileSync(picked, 'picked');
  await page.evaluate(() => document.body.append(Object.assign(document.createElement('input'), { type: 'file' })));
  await page.locator('input').setInputFiles(picked);
  await page.evaluate(async url => {
    const db = Reflect.get(window, 'connect')({ url, session: localStorage, offline: true });
    const upload = db.write('scan', 'mutation ($file: Upload!) { createScan(data: { file: $file }) { scan { id } } }');
    await upload({ file: document.querySelector('input')?.files?.[0] });
  }, site.databaseUrl);
  await profile.kill();
  rmSync(picked);

  await site.start();
  page = await profile.visit(site.url);
  const scans = async () => (await site.admin('{ scans(first: 9) { nodes { file { name size } } } }')).scans.nodes;
  await until('the upload', async () => (await scans()).length > 0);
  assert.deepEqual(await scans(), [{ file: { name: 'scan.txt', size: 6 } }]);
});

if (IS_LONG) {
  test('a stored result of 1,000 records shows within 100 ms', async t => {
    await deleteAll();
    const task = '{ text: "Water the fern on the balcony", owner: { connect: { email: "bob@example.com" } } }';
    await site.admin(`mutation { createTasks(data: [${Array(1000).fill(task)}]) { affectedCount } }`);
    /** The time from `connect` to the first result of a new page. @returns {Promise<{ ms: number, stale?: boolean }>} */
    const measure = async () => {
      await page.reload();
      return page.evaluate(
        ([url, query]) =>
          new Promise(resolve => {
            const began = performance.now();
            const db = Reflect.get(window, 'connect')({ url, session: localStorage, offline: true });
            db.live(query).subscribe((/** @type {{ data?: { tasks: { nodes: [] } }, stale?: boolean }} */ state) => {
              if (Number(state.data?.tasks.nodes.length) === 1000)
                resolve({ ms: performance.now() - began, stale: state.stale });
            });
          }),
        [site.databaseUrl, LIST],
      );
    };
    await page.goto(`${site.url}bare.html`);
    await measure();
    await until('the stored result', async () => (await stored(page)).includes('balcony'));

    const timesMs = [];
    for (let round = 0; round < 9; round++) {
      const { ms, stale } = await measure();
      assert.ok(stale);
      timesMs.push(Math.round(ms));
    }
    timesMs.sort((a, b) => a - b);
    t.diagnostic(`from connect to the stored result: ${timesMs.join(', ')} ms`);
    assert.ok(timesMs[4] < 100, `the median is ${timesMs[4]} ms`);
  });
}

test('a deploy stops if the server would reject a stored delete, and the outbox shows that once it is forced', {
  skip: !IS_LONG,
}, async t => {
  await profile.quit();
  await site.stop();
  const mailAddress = await freeAddress();
  let code = '';
  const mailService = createServer(async (request, response) => {
    code ||= /code is (\d+)/.exec(JSON.stringify(await json(request)))?.[1] ?? '';
    response.end('{}');
  });
  await once(mailService.listen(Number(mailAddress.split(':')[1]), '127.0.0.1').unref(), 'listening');
  const config = `http.origins = ["${new URL(site.url).origin}"]
    functions.env = { SITE = "${site.url}", MAIL_FROM = "app@example.com" }
    functions.destinations.mail.url = "http://${mailAddress}"`;
  const host = await MockHost.start(t, { config });
  host.app = site.app;
  await host.npmRun('deploy').ends();
  await site.startWith(host.env.ADDRESS ?? '');

  const device = new Profile(join(folder, 'device'));
  t.after(() => device.kill());
  page = await device.visit(site.url);
  await askForMail(page, 'cy@example.com');
  await enterCode(page, await until('the code', () => code));
  await add(page, 'Water the fern');
  await shows(page, ['Water the fern']);
  await until('the stored result', async () => /"text":"[^"]*\\"tasks.*fern/.test(await stored(page)));
  site.isReachable = false;
  // A client that has just had a response would send the delete, and not know its outcome.
  await page.reload();
  await click(page, 'Delete');
  await page.getByText('1 change waits').waitFor();

  const path = join(site.app, 'vivarium/schema.graphql');
  writeFileSync(path, readFileSync(path, 'utf8').replace('deletedAt: DateTime', '$& @access(to: [READ])'));
  const state = () =>
    Promise.all([host.admin('schema', 'print'), host.step('ls -lR --full-time $PAGES $STATE').ends()]);
  const before = await state();
  const printed = await host.npmRun('deploy').ends(1);
  assert.match(
    printed,
    /breaks 2 of the 7 operations.*src\/operations.ts:\d+, deployed on .*deletedAt.*--break-open-pages/s,
  );
  assert.deepEqual(await state(), before);

  await host.npmRun('deploy', '--break-open-pages').ends();
  site.isReachable = true;
  await page.getByText(/^Not saved: Delete/).waitFor();
  assert.deepEqual(device.exceptions, []);
});
