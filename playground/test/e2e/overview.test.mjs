//! The Overview and Databases pages, the palette and the navigation, on one server below a path prefix.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { browser, closePages } from './browser.mjs';
import { BINARY, IS_LONG, open, SCHEMES, Server, shot, shows } from './stage.mjs';

const PREFIX = '/apis/shop';
const ROWS = 'type Row @collection { id: ID! text: String! }';

/** Texts that do not repeat, so that a regular expression cannot cache its states. */
function texts(count, length) {
  let state = 1;
  const letter = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state >>> 31 ? 'a' : 'b';
  };
  return Array.from({ length: count }, () => ({ text: Array.from({ length }, letter).join('') }));
}

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const card = (page, name) => page.locator(`section.card[aria-label="${name}"]`);

describe('overview, databases and palette', () => {
  let server;
  let watched;
  let page;
  let dialog;
  const outside = [];
  const files = [];
  const names = async () =>
    (await server.admin('{ databases { name droppedMicros } }')).databases
      .filter(one => !one.droppedMicros)
      .map(one => one.name)
      .sort();
  const find = async (text, name) => {
    await page.keyboard.press('Control+k');
    await dialog.getByRole('combobox').fill(text);
    await dialog.getByRole('option', { name, selected: true }).waitFor();
  };

  before(async () => {
    server = new Server(ROWS);
    const config = join(server.folder, 'config.toml');
    writeFileSync(config, '[limits]\naliases_max = 300\nroot_fields_max = 300\n');
    server.options = ['--path-prefix', PREFIX, '--config', config];
    await server.start();
    await server.data('mutation ($data: [RowCreate!]!) { createRows(data: $data) { affectedCount } }', {
      data: texts(40, 500),
    });
    await server.createKey('root', 'admin');
    const context = await (await browser()).newContext({ colorScheme: 'dark', viewport: { width: 1440, height: 900 } });
    context.on('request', request => {
      const { protocol, pathname } = new URL(request.url());
      if (protocol === 'http:' && (!pathname.startsWith(`${PREFIX}/`) || pathname.startsWith(PREFIX + PREFIX)))
        outside.push(pathname);
    });
    context.on('response', response => /\.(js|css)$/.test(response.url()) && files.push(response));
    watched = await open(await browser(), server, { prefix: PREFIX, hash: `#key=${server.key}`, context });
    page = watched.page;
    dialog = page.getByRole('dialog');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('the first load is within its budget', async () => {
    await shows(page, 'Operation', 'nodes');
    const bodies = await Promise.all(files.map(response => response.body()));
    const bytes = bodies.reduce((sum, body) => sum + gzipSync(body, { level: 9 }).length, 0);
    assert.ok(bytes > 100_000 && bytes <= 350_000, `${bytes} bytes`);
  });

  test('a backup is downloaded, and the overview then names its time', async () => {
    await find('backup', /^Backups/);
    await page.keyboard.press('Enter');
    await page.locator('#overview-backups:focus').waitFor();
    await card(page, 'Backups').getByText('none since it started').waitFor();
    await button(page, 'Download a backup').click();
    const [download] = await Promise.all([page.waitForEvent('download'), button(dialog, 'Download').click()]);
    execFileSync(BINARY, ['backup', 'verify', await download.path()], { stdio: 'pipe' });
    await card(page, 'Backups')
      .getByText(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/)
      .waitFor();
    await card(page, 'Collections').getByText('40', { exact: true }).waitFor();
    assert.match(await card(page, 'Disk').innerText(), /Free\s+[\d.]+ [GM]B/);
  });

  test('a running operation is cancelled, and is then counted as slow and as an error', async () => {
    const field = 'rows(where: { text: { regex: "a.{30}z" } }) { totalCount }';
    const query = `query Report { ${Array.from({ length: 300 }, (_, at) => `a${at}: ${field}`).join(' ')} }`;
    const answer = server.send('/graphql', { query }, server.key);
    await button(page, 'Cancel Report').press('Enter');
    await dialog.getByText('key:root').waitFor();
    await button(dialog, 'Stop it').press('Enter');
    assert.equal((await (await answer).json()).errors[0].extensions.code, 'CANCELLED');
    await card(page, 'Slow operations').getByRole('cell', { name: 'Report' }).waitFor();
    await page.locator('.figures .card', { hasText: 'Errors' }).getByText('1', { exact: true }).waitFor();
    await watched.accessible('overview');
    await shot(page, 'overview');
  });

  test('a database is created and limited, and refusals keep what was typed', async () => {
    await find('create database', /^New database/);
    await page.keyboard.press('Enter');
    await dialog.getByLabel('Name').fill('<b>Blog');
    await page.keyboard.press('Enter');
    await dialog.getByRole('alert').waitFor();
    assert.equal(await dialog.getByLabel('Name').inputValue(), '<b>Blog');
    await dialog.getByLabel('Name').fill('blog');
    await page.keyboard.press('Enter');
    await button(page, 'Quotas of blog').press('Enter');
    await dialog.getByLabel('Size').fill('2 GB');
    await dialog.getByLabel('Requests a second').fill('1,000');
    await page.keyboard.press('Enter');
    await dialog.getByText('without separators').waitFor();
    await watched.accessible('quotas');
    await dialog.getByLabel('Requests a second').fill('1000');
    await dialog.getByLabel('SQL sessions').fill('20');
    await page.keyboard.press('Enter');
    await card(page, 'blog').getByText('2.0 GB').waitFor();
    const { databases } = await server.admin('{ databases { name quotas { bytes requestsPerSecond cost sessions } } }');
    assert.deepEqual(databases.find(one => one.name === 'blog').quotas, {
      bytes: '2000000000',
      sessions: 20,
      requestsPerSecond: 1000,
      cost: null,
    });
  });

  test('the selected database is dropped only by its name, comes back, and is purged', async () => {
    await page.getByRole('link', { name: 'Open blog' }).click();
    await button(page, 'Database: blog. Switch database').waitFor();
    await page.getByRole('link', { name: 'Databases', exact: true }).click();
    assert.equal(await button(page, 'Drop main').count(), 0);
    await button(page, 'Drop blog').click();
    await dialog.getByText('It has 0 records in 0 collections').waitFor();
    await dialog.getByLabel('Type blog to confirm').fill('main');
    await page.keyboard.press('Enter');
    await dialog.getByText('Nothing was changed.').waitFor();
    assert.deepEqual(await names(), ['blog', 'main']);
    await dialog.getByLabel('Type blog to confirm').fill('blog');
    await page.keyboard.press('Enter');
    await button(page, 'Undrop blog').waitFor();
    assert.deepEqual(await names(), ['main']);
    await watched.accessible('databases');
    await shot(page, 'databases');
    await button(page, 'Undrop blog').click();
    await button(dialog, 'Undrop blog').click();
    await button(page, 'Drop blog').click();
    await dialog.getByLabel('Type blog to confirm').fill('blog');
    await page.keyboard.press('Enter');
    await button(page, 'Purge blog').click();
    await dialog.getByLabel('Type blog to confirm').fill('blog');
    await page.keyboard.press('Enter');
    await button(page, 'Undrop blog').waitFor({ state: 'detached' });
    const { databases } = await server.admin('{ databases { purgeMicros } }');
    assert.ok(databases.every(one => one.purgeMicros === null));
  });

  test('every page is reached on a phone', async () => {
    await page.setViewportSize({ width: 390, height: 800 });
    const links = page.getByRole('navigation', { name: 'Pages' }).getByRole('link');
    assert.deepEqual(await links.allInnerTexts(), ['Overview', 'Query', 'Data', 'Schema', 'Databases']);
    await button(page, 'More pages').press('Enter');
    await links.getByText('Indexes').waitFor();
    assert.equal(await links.count(), await page.locator('.rail a').count());
    await links.getByText('Indexes').click();
    await button(page, 'More pages').waitFor();
    await page.setViewportSize({ width: 1440, height: 900 });
  });

  test('no request and no link leaves the path prefix', async () => {
    await button(page, 'Keys and about').click();
    const links = await page
      .locator('[href]:not([href^="data:"])')
      .evaluateAll(all => all.map(one => new URL(one.href).pathname));
    assert.ok(links.includes(`${PREFIX}/playground/LICENSES.md`));
    assert.deepEqual([...outside, ...links.filter(path => !path.startsWith(`${PREFIX}/`))], []);
    await page.keyboard.press('Escape');
    // The selected database was dropped while its page was open.
    await watched.clean('status of 404');
  });

  test('the palette finds things by other words than their names', async () => {
    for (const [text, name] of [
      ['bucket', /^Buckets/],
      ['sql', /^SQL/],
      ['swagger', /OpenAPI/],
      ['rest', /OpenAPI|my app/],
      ['Row', /^Row records/],
    ]) {
      await find(text, name);
      await page.keyboard.press('Escape');
      await dialog.waitFor({ state: 'detached' });
    }
  });

  test('the palette opens again in the frame in which it was closed', async () => {
    await find('sql', /^SQL/);
    await dialog.evaluate(async element => {
      const closed = new Promise(resolve => element.addEventListener('close', resolve));
      element.dispatchEvent(new Event('cancel'));
      element.close();
      await Promise.resolve();
      document.body.dispatchEvent(new KeyboardEvent('keydown', { key: 'k', ctrlKey: true, bubbles: true }));
      await closed;
    });
    await dialog.getByRole('combobox').fill('');
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
  });

  test('any of hundreds of databases is found on the page and in the switcher', async () => {
    for (let number = 269; number >= 0; number--) {
      await server.admin(`mutation { createDatabase(name: "t-${number}") { name } }`);
    }
    await page.goto(`${server.url}${PREFIX}/#/databases`);
    await page.getByText('Find the other 251 databases by name.').waitFor();
    await page.getByLabel('Find a database').fill('T-1');
    await card(page, 't-1').waitFor();
    await button(page, 'Database: main. Switch database').click();
    await dialog.getByText('Type to find the other 251 databases.').waitFor();
    assert.equal(await dialog.getByRole('listitem').count(), 20);
    await dialog.getByLabel('Name').fill('-0');
    await button(dialog, 't-0').click();
    await button(page, 'Database: t-0. Switch database').waitFor();
  });

  if (IS_LONG) {
    test("long: a database's admin and a monitor see what their keys open", async () => {
      const signIn = async (roles, cluster) => {
        const made = `createKey(name: "${roles}-key", roles: ["${roles}"], cluster: ${cluster}) { token }`;
        await page.goto(`${server.url}${PREFIX}/#key=${(await server.admin(`mutation { ${made} }`)).createKey.token}`);
        await button(page, `Signed in as ${roles}-key`).waitFor();
        await page.getByRole('link', { name: 'Overview' }).click();
      };
      await signIn('admin', false);
      await card(page, 'Slow operations').getByRole('cell', { name: 'Report' }).waitFor();
      assert.equal(await card(page, 'Requests').count(), 0);
      await page.getByRole('link', { name: 'Databases', exact: true }).click();
      await page.getByRole('heading', { name: 'The Databases page needs a cluster admin key' }).waitFor();
      await signIn('monitor', true);
      await card(page, 'Disk').getByText('Free', { exact: true }).waitFor();
      assert.equal(await page.getByRole('main').getByRole('button').count(), 0);
      await watched.clean('status of 404');
    });

    test('long: the pages fit every width in both themes', async () => {
      await page.goto(`${server.url}${PREFIX}/#key=${server.key}`);
      await button(page, 'Signed in as root').waitFor();
      for (const [name, ready] of [
        ['Overview', 'Backups'],
        ['Databases', 'main'],
        ['Cluster', 'Nodes'],
      ]) {
        await page.goto(`${server.url}${PREFIX}/#/${name.toLowerCase()}`);
        await page.getByRole('heading', { name: ready, exact: true }).waitFor();
        for (const colorScheme of SCHEMES) {
          await page.emulateMedia({ colorScheme });
          for (const width of [1440, 1024, 390, 320]) {
            await page.setViewportSize({ width, height: 900 });
            await page.waitForFunction(() =>
              [...document.querySelectorAll('.sheet, .card, .top')].every(one => one.scrollWidth <= one.clientWidth),
            );
            await watched.accessible(`${name}, ${colorScheme}, ${width}`);
          }
        }
      }
    });
  }
});
