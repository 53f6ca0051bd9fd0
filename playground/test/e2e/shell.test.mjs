//! What holds on every page: dialogs belong to their place, the focus stays near, and the page follows its server.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, SHOP, shows } from './stage.mjs';

describe('shell', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
    await server.createCustomers([
      { email: 'a@example.com', name: 'Ada' },
      { email: 'g@example.com', name: 'Grace' },
    ]);
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const show = async () => {
    const watched = await open(chrome, server, { hash: '#/data/Customer' });
    await watched.page.getByRole('gridcell', { name: 'Ada', exact: true }).waitFor();
    return watched;
  };
  const focus = page =>
    page.evaluate(() => {
      const { id, tagName, textContent, ariaLabel } = document.activeElement;
      return ariaLabel ?? (id || textContent.trim() || tagName);
    });

  test('a dialog closes when the address leads to another place, and keys go on in the new page', async () => {
    const watched = await show();
    const { page } = watched;
    await page.locator('td button').first().click();
    await page.getByRole('button', { name: 'Delete', exact: true }).click();
    await page.getByRole('dialog').waitFor();
    await page.evaluate(() => {
      location.hash = '#/data/Product';
    });
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    await page.keyboard.press('Control+k');
    await page.getByRole('dialog').waitFor();
    await page.goBack();
    await page.getByRole('dialog').waitFor({ state: 'detached' });

    await page.getByRole('button', { name: /^Search or run/ }).press('Enter');
    await page.getByRole('dialog').getByRole('combobox').fill('SQL');
    await page.keyboard.press('Enter');
    await shows(page, 'SQL', 'SELECT');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    assert.equal(await focus(page), 'SQL', 'the editor is two keys from the palette');
    await watched.clean();
    await watched.context.close();
  });

  test('a record is opened, left by Escape, and made, with the focus where one goes on', async () => {
    const watched = await show();
    const { page } = watched;
    const cell = page.getByRole('gridcell').first();
    const id = await cell.innerText();
    await cell.focus();
    await page.keyboard.press('Enter');
    await page.getByLabel('name String').waitFor();
    await page.keyboard.press('Tab');
    assert.equal(await focus(page), 'Delete', 'Tab goes on in the record');
    await page.keyboard.press('Escape');
    await page.getByLabel('name String').waitFor({ state: 'detached' });
    assert.equal(await focus(page), id);

    await page.getByRole('button', { name: 'New', exact: true }).focus();
    await page.keyboard.press('Enter');
    await page.getByLabel('email Email!').waitFor();
    await page.keyboard.type('new@example.com');
    await page.keyboard.press('Escape');
    assert.equal(await focus(page), 'New');
    await page.keyboard.press('Enter');
    assert.equal(await page.getByLabel('email Email!').inputValue(), 'new@example.com', 'what was typed is kept');
    await page.getByLabel('name String!').fill('Newcomer');
    await page.keyboard.press('Enter');
    await page.getByText('1 pending change').waitFor();
    assert.equal(await focus(page), 'New');

    await page.reload();
    await page.getByText('1 pending change').waitFor();
    // What waits can be opened again, and is changed then, not made twice.
    await page.getByRole('button', { name: /Newcomer/ }).click();
    await page.getByLabel('name String!').fill('Second thought');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: /Second thought/ }).waitFor();
    await page.getByText('1 pending change').waitFor();
    await page.getByRole('button', { name: 'Discard this change' }).focus();
    await page.keyboard.press('Enter');
    await page.getByText('1 pending change').waitFor({ state: 'detached' });
    assert.notEqual(await focus(page), 'BODY');
    await watched.clean();
    await watched.context.close();
  });

  test('ordering and filtering leave the focus where it is', async () => {
    const watched = await show();
    const { page } = watched;
    await page.getByRole('button', { name: 'name', exact: true }).focus();
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'name ↑' }).waitFor();
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'name ↓' }).waitFor();
    assert.equal(await focus(page), 'name ↓');
    await page.locator('.cm-content[aria-label="Filter"]').click();
    await page.keyboard.insertText('{ name: { eq: "Ada" } }');
    await page.keyboard.press('Enter');
    await page.getByText('1 record', { exact: true }).waitFor();
    assert.equal(await focus(page), 'Filter');
    await page.getByRole('button', { name: 'Clear' }).focus();
    await page.keyboard.press('Enter');
    await page.getByText('2 records').waitFor();
    assert.notEqual(await focus(page), 'BODY');
    assert.equal(
      await page
        .locator('.cm-content[aria-label="Filter"] .cm-line')
        .innerText()
        .then(text => text.includes('Ada')),
      false,
    );
    await watched.clean();
    await watched.context.close();
  });

  test('pages that were opened while the server was away come when it is back', async () => {
    const watched = await open(chrome, server);
    const { page } = watched;
    await shows(page, 'Operation', 'nodes');
    // The page loads the tour last, and rightly reports it as missing if the server stops before that.
    await page.waitForFunction(() => {
      const loaded = performance.getEntriesByType('resource').map(entry => entry.name);
      return ['/Tour.js', '/Tour.css'].every(file => loaded.some(name => name.endsWith(file)));
    });
    await server.stop();
    for (const name of ['Data', 'Schema', 'Indexes']) {
      await page.getByRole('link', { name, exact: true }).click();
      await page
        .getByText(/could not be loaded|did not respond/)
        .first()
        .waitFor();
    }
    await server.start();
    await page.locator('table[aria-label="Indexes"] td').first().waitFor();
    await page.getByRole('link', { name: 'Schema', exact: true }).click();
    await page.getByRole('option', { name: /^Customer/ }).waitFor();
    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await page.getByRole('button', { name: 'Customer', exact: true }).click();
    await page.getByRole('gridcell', { name: 'Ada', exact: true }).waitFor();
    assert.equal(await page.getByText(/could not be loaded|did not respond/).count(), 0);
    await watched.clean('ERR_CONNECTION', 'ERR_EMPTY_RESPONSE', 'Failed to load resource', 'Failed to fetch');
    await watched.context.close();
  });
});
