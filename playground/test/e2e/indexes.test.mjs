//! The Indexes page in a real browser against the real server.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, SCHEMES, Server, SHOP, shot, shows, textOf, write } from './stage.mjs';

describe('indexes', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
    await server.createCustomers([
      { name: 'Ada', email: 'ada@example.org', country: 'GB' },
      { name: 'Alan', email: 'alan@example.org', country: 'GB' },
    ]);
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  for (const scheme of SCHEMES) {
    test(`indexes are listed, and what was slow is explained, ${scheme}`, async () => {
      const watched = await open(chrome, server, { scheme });
      const { page } = watched;
      await shows(page, 'Operation', 'nodes');
      await write(
        page,
        'Operation',
        'query Slow { customers(first: 2, where: { loyaltyPoints: { gte: 3 } }) { nodes { name } } }',
      );
      await page.keyboard.press('Control+Enter');
      await page.locator('.status .ok').waitFor();
      await page.getByRole('link', { name: 'Indexes' }).click();
      const index = page.locator('table[aria-label="Indexes"] tr', { hasText: 'country, createdAt' });
      await index.locator('td.number').first().getByText('2').waitFor();
      const reads = async () => Number(await index.locator('td.number').nth(2).innerText());
      const before = await reads();
      await server.data('{ customers(where: { country: { eq: "GB" } }) { nodes { name } } }');
      await index.getByRole('img', { name: new RegExp(`^${before + 1} reads? in the last hour$`) }).waitFor();
      assert.equal(await reads(), before + 1);
      const listed = page.locator('.slow', { hasText: 'Slow' });
      await listed.getByRole('button', { name: 'Explain' }).click();
      await page.locator('table[aria-label="Plan"] .warn').first().waitFor();
      await watched.accessible('explained');
      await shot(page, `indexes-${scheme}`);
      const variables = page.locator('.slow', { hasText: 'createCustomers' });
      await variables.getByRole('button', { name: 'Explain' }).click();
      await variables.getByText('This operation needs $data.').waitFor();
      await page.getByRole('tab', { name: 'This browser' }).click();
      await listed.getByRole('button', { name: 'Explain' }).click();
      await page.locator('table[aria-label="Plan"] .warn').first().waitFor();
      await page.getByRole('button', { name: 'Add index' }).click();
      await page.getByRole('list', { name: 'Changes' }).getByText('in background').waitFor();
      await page.getByRole('button', { name: 'Discard' }).click();
      await page.getByRole('link', { name: 'Indexes' }).click();
      await listed.getByRole('button', { name: 'Open' }).click();
      await shows(page, 'Operation', 'loyaltyPoints: { gte: 0 }');
      await watched.clean();
      await watched.context.close();
    });
  }

  test('the operations of one tab are counted and explained separately', async () => {
    const { page, context } = await open(chrome, server);
    await shows(page, 'Operation', 'nodes');
    await write(
      page,
      'Operation',
      'query One { one: __typename }\nquery Two { customers(first: 1) { nodes { name } } }',
    );
    await page.keyboard.press('Control+Enter');
    await shows(page, 'Result', 'Ada');
    await page.keyboard.press('Control+Home');
    await page.keyboard.press('Control+Enter');
    await shows(page, 'Result', '"one"');

    await page.getByRole('link', { name: 'Indexes' }).click();
    await page.getByRole('tab', { name: 'This browser' }).click();
    const listed = page.locator('.slow > .grow');
    await listed.first().waitFor();
    assert.deepEqual((await listed.allTextContents()).sort(), ['One 1 run', 'Two 1 run']);
    await page.locator('.slow', { hasText: 'Two' }).getByRole('button', { name: 'Explain' }).click();
    await page.getByRole('table', { name: 'Plan' }).waitFor();
    await context.close();
  });

  test('a listed run shows and opens only the operation that ran', async () => {
    const { page, context } = await open(chrome, server);
    const own = 'fragment Named on Customer { name }\n# Reads.\nquery Look { customers { nodes { ...Named } } }';
    await shows(page, 'Operation', 'nodes');
    await write(page, 'Operation', `mutation Wipe { deleteCustomers(where: {}) { affectedCount } }\n${own}`);
    await page.keyboard.press('Control+Enter');
    await shows(page, 'Result', 'Ada');
    const assertOpened = async () => {
      await page.getByRole('tab', { name: 'Look', selected: true }).waitFor({ timeout: 3_000 });
      await shows(page, 'Operation', 'query Look');
      assert.doesNotMatch(await textOf(page, 'Operation'), /Wipe/);
    };

    await page.getByRole('tab', { name: 'History' }).click();
    const entry = page.getByRole('list', { name: 'Recent runs' }).locator('.open');
    assert.doesNotMatch(await entry.textContent(), /deleteCustomers/);
    await entry.click();
    await assertOpened();
    assert.equal(await textOf(page, 'Operation'), own);

    for (const name of ['This browser', 'This server']) {
      await page.getByRole('button', { name: 'Close Look' }).click();
      await page.getByRole('link', { name: 'Indexes' }).click();
      await page.getByRole('tab', { name }).click();
      await page.locator('.slow', { hasText: /^Look/ }).getByRole('button', { name: 'Open' }).click();
      await assertOpened();
    }
    await context.close();
  });

  test("counts follow another client's writes, here and on the Databases page", async () => {
    const { page, context } = await open(chrome, server, { hash: '#/databases' });
    await page.clock.install();
    await page.reload();
    const follows = async (counter, before) => {
      await counter.getByText(String(before), { exact: true }).waitFor();
      await server.createCustomers([{ name: 'Grace', email: `grace${before}@example.org`, country: 'US' }]);
      await page.clock.fastForward('02:00');
      await counter.getByText(String(before + 1), { exact: true }).waitFor({ timeout: 5_000 });
    };
    await follows(page.locator('.database-parts'), 2);
    await page.getByRole('link', { name: 'Indexes' }).click();
    const index = page.locator('table[aria-label="Indexes"] tr', { hasText: 'country, createdAt' });
    await follows(index.locator('td.number').first(), 3);
    await context.close();
  });

  test('at 390 pixels it is usable', async () => {
    const watched = await open(chrome, server, { hash: '#/indexes', width: 390, height: 844 });
    const { page } = watched;
    await page.locator('table[aria-label="Indexes"] tbody tr').first().waitFor();
    await page.getByRole('tab', { name: 'Slow operations' }).click();
    await page.getByText('createCustomers').waitFor();
    await watched.accessible('of the server');
    await page.getByRole('tab', { name: 'This browser' }).click();
    await page.getByText('No runs in this browser yet').waitFor();
    assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 390);
    await watched.accessible('narrow');
    await watched.clean();
    await watched.context.close();
  });
});
