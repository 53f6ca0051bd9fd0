//! Fields of the type `File` on the Data page, in a real browser against the real server.

import assert from 'node:assert/strict';
import { readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, shot } from './stage.mjs';

const PAGE = '<svg xmlns="http://www.w3.org/2000/svg"><script>localStorage.ran = true</script></svg>';

/** Drops a picture that the page draws. */
async function dropPicture(page, cell) {
  const dataTransfer = await page.evaluateHandle(async () => {
    const context = new OffscreenCanvas(600, 400).getContext('2d');
    context.fillStyle = 'seagreen';
    context.fillRect(0, 0, 600, 400);
    const transfer = new DataTransfer();
    transfer.items.add(new File([await context.canvas.convertToBlob()], 'fern.png', { type: 'image/png' }));
    return transfer;
  });
  await cell.dispatchEvent('drop', { dataTransfer });
}

describe('uploads', () => {
  let server;
  before(async () => {
    server = await new Server('type Plant @collection @history { id: ID! name: String! photo: File }').start();
    await server.data('mutation { createPlant(data: { name: "Fern" }) { __typename } }');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('a cell takes a dropped picture and shows it, and an uploaded page is only ever saved', async () => {
    const watched = await open(await browser(), server, { hash: '#/data/Plant' });
    const { page } = watched;
    const cell = page.locator('.records tbody [aria-colindex="3"]');
    const stored = async () => (await server.data('{ plants { nodes { photo { url name } } } }')).plants.nodes[0].photo;
    const commit = async () => {
      await page.getByRole('button', { name: /^Commit/ }).click();
      await page.locator('.pending').waitFor({ state: 'hidden' });
    };
    await dropPicture(page, cell);
    await page
      .locator('.pending')
      .getByText(/^fern\.png \(/)
      .waitFor();
    assert.equal(await stored(), null);
    await commit();
    assert.equal((await stored()).name, 'fern.png');
    await page.waitForFunction(() => document.querySelector('.records .file img')?.naturalWidth === 192);

    await page.locator('.records .lead button').last().click();
    const form = page.getByRole('group', { name: /^photo/ });
    await form.locator('img').waitFor();
    await shot(page, 'uploads');
    await watched.accessible('a file');
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), form.getByText('Choose…').click()]);
    await chooser.setFiles({ name: 'page.svg', mimeType: 'image/svg+xml', buffer: Buffer.from(PAGE) });
    await commit();
    // The pending change goes before the records are read again.
    await page.locator('.file', { hasText: 'fern.png' }).first().waitFor({ state: 'detached' });
    for (const ask of [
      () => cell.getByText('page.svg').click(),
      async () => page.evaluate(url => location.assign(url), (await stored()).url),
    ]) {
      const [download] = await Promise.all([page.waitForEvent('download'), ask()]);
      assert.deepEqual([download.suggestedFilename(), readFileSync(await download.path(), 'utf8')], ['page.svg', PAGE]);
    }
    assert.equal(await page.locator('.file img').count(), 0);
    assert.equal(await page.evaluate(() => localStorage.ran), undefined);
    await watched.clean();
  });

  /** Writes a file, and returns it with the function that saves it again, as an editor would. */
  function editable(name, text) {
    const path = join(server.folder, name);
    writeFileSync(path, text);
    utimesSync(path, 1e9, 1e9);
    return { path, edit: more => writeFileSync(path, text + more) };
  }

  test('a file that has changed since it was chosen is not taken for a lost response', async () => {
    const watched = await open(await browser(), server, { hash: '#/data/Plant' });
    const { page } = watched;
    const pending = page.getByRole('region', { name: 'Pending changes' });
    const changed = 'notes.txt has changed or moved since you chose it.';
    const { path, edit } = editable('notes.txt', 'Water');
    const choose = async () => {
      const [chooser] = await Promise.all([page.waitForEvent('filechooser'), page.getByText('Choose…').click()]);
      await chooser.setFiles(path);
    };
    await page.locator('.records tbody .lead button').last().click();
    await choose();
    await pending.getByText('Preview: 1 record').waitFor();
    edit(' weekly');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await pending.getByText(changed).waitFor();

    await page.getByRole('button', { name: 'Show mutation' }).click();
    await page.getByRole('button', { name: /^Run mutation/ }).click();
    await page.locator('.note').getByText(changed).waitFor();
    await page.evaluate(() => location.assign('#/data/Plant'));
    await page.locator('.records tbody .lead button').last().click();
    assert.equal(await pending.getByText('may be saved already').count(), 0);

    await choose();
    await page.getByRole('button', { name: /^Commit/ }).click();
    await pending.waitFor({ state: 'hidden' });
    assert.equal((await server.data('{ plants { nodes { photo { size } } } }')).plants.nodes[0].photo.size, 12);
    await watched.clean();
  });

  test('an import of a file that has changed since its preview asks for the file again', async () => {
    const watched = await open(await browser(), server, { hash: '#/data/Plant' });
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    const { path, edit } = editable('plants.csv', 'name\nMoss\n');
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    await dialog.locator('input[type=file]').setInputFiles(path);
    await dialog.getByRole('button', { name: 'It is not a renamed copy' }).click();
    edit('Ivy\n');
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await dialog.getByText(/^plants\.csv has changed or moved since you chose it\. Choose it again\.$/).waitFor();

    await dialog.locator('input[type=file]').setInputFiles(path);
    await dialog.getByText('Ivy').waitFor();
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await dialog.getByText('2 new records').waitFor();
    await watched.clean();
  });
});
