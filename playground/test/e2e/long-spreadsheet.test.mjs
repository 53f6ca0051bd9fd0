//! Files and clipboard tables that LibreOffice Calc really writes, on their way into the page and back.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { downloadOf, open, Server, shot } from './stage.mjs';

/** Returns the clipboard's text. `calc.py` describes the job. */
const calc = job =>
  execFileSync('/usr/bin/python3', [join(import.meta.dirname, 'calc.py')], {
    input: JSON.stringify(job),
    encoding: 'utf8',
  });

const TYPED = [
  ['', 'note', 'price', 'sown', 'hardy'],
  ['Fern', 'Two\nlines, and "quotes"', '88.25', '2026-03-04', 'TRUE'],
  ['Żurawka', '"Quoted" at first', '=3/2', '2026-12-31', 'FALSE'],
  ['Moss', '="=not a formula"', '-2', '', 'TRUE'],
];
const RECORDS = [
  { name: 'Fern', note: 'Two\nlines, and "quotes"', price: 88.25, sown: '2026-03-04', hardy: true },
  { name: 'Żurawka', note: '"Quoted" at first', price: 1.5, sown: '2026-12-31', hardy: false },
  { name: 'Moss', note: '=not a formula', price: -2, sown: null, hardy: true },
];
const cellsOf = rows =>
  Object.fromEntries(rows.flatMap((row, at) => row.map((typed, column) => [`${'ABCDE'[column]}${at + 1}`, typed])));

describe('long: LibreOffice', () => {
  let server;
  let watched;
  let page;
  before(async () => {
    server = await new Server().start();
    watched = await open(await browser(), server, { hash: '#/schema' });
    page = watched.page;
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const button = name => page.getByRole('button', { name, exact: true });
  const byName = (one, other) => one.name.localeCompare(other.name);
  const assertStored = async records => {
    const { plants } = await server.data('{ plants(first: 20) { nodes { name note price sown hardy } } }');
    const stored = plants.nodes.map(plant => ({ ...plant, price: Number(plant.price) }));
    assert.deepEqual(stored.toSorted(byName), records.toSorted(byName));
  };
  const pasteAndCommit = async (text, told) => {
    await page.locator('.records [aria-rowindex="2"] > [aria-colindex="2"]').click();
    await page.evaluate(copied => navigator.clipboard.writeText(copied), text);
    await page.keyboard.press('Control+v');
    await page.getByText(told, { exact: true }).waitFor();
    await page.keyboard.press('Control+Shift+s');
    await page.locator('.pending').waitFor({ state: 'detached' });
  };

  test('a saved sheet with an unnamed column becomes a collection', async () => {
    const save = join(server.folder, 'plants.csv');
    calc({ cells: cellsOf(TYPED), save });
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button('From a file').click()]);
    await chooser.setFiles(save);
    await page.getByLabel('Name of the column').fill('name');
    await shot(page, 'schema-unnamed-column');
    await button('Use this name').click();
    await page.getByText('3 rows → Plant').waitFor();
    await button('Apply v1 and import').click();
    await page.getByText('Imported 3 new records.').waitFor();
    await assertStored(RECORDS);
  });

  test('an export that is edited in Calc and copied changes only the edited cell', async () => {
    await button('Export').click();
    const file = join(server.folder, 'export.csv');
    const exported = await downloadOf(page, () =>
      page.getByRole('dialog').getByRole('button', { name: 'Export' }).click(),
    );
    writeFileSync(file, exported);
    await button('Close').click();

    const first = await page.locator('.records [aria-rowindex="2"] > [aria-colindex="2"]').innerText();
    await pasteAndCommit(calc({ open: file, cells: { D2: '7.75' } }), 'Pending: 1 changed record.');
    RECORDS.find(({ name }) => first.startsWith(name)).price = 7.75;
    await assertStored(RECORDS);
  });

  test('cells that are copied with a header become new records', async () => {
    const rows = [TYPED[0].with(0, 'name'), ['Ivy', '"Green"', '12', '2026-05-06', 'FALSE']];
    await pasteAndCommit(calc({ cells: cellsOf(rows) }), 'Pending: 1 new record.');
    await assertStored([...RECORDS, { name: 'Ivy', note: '"Green"', price: 12, sown: '2026-05-06', hardy: false }]);
    await watched.clean();
  });
});
