//! The grid of the Data page: live rows, cells, chips, the selection, the clipboard and columns. One page serves all
//! tests, in their order.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { IS_LONG, open, Server, shot, textOf } from './stage.mjs';

const SCHEMA = `
type Plant @collection {
  id: ID!
  name: String! @unique
  note: String
  stock: Int! @check(expr: { gte: 0 }, message: "Stock cannot be negative.")
  light: Light
  tags: [String!]
  pot: Pot
  sown: Date
  bed: Bed @relation
}
type Bed @collection { id: ID! name: String! }
type Pot { litres: Float! colour: String }
enum Light { SUN SHADE }`;

/** axe takes a second for each state: `make long` looks at the others. */
const ALWAYS_INSPECTED = ['conflict', 'embedded', 'menu', 'set'];

const nameAt = at => `plant ${String(at).padStart(3, '0')}`;

describe('grid', () => {
  let server;
  let watched;
  let page;
  before(async () => {
    server = await new Server(SCHEMA).start();
    const data = Array.from({ length: 120 }, (_, at) => ({
      name: nameAt(at),
      stock: at,
      light: at % 2 ? 'SUN' : 'SHADE',
    }));
    await server.data(
      'mutation ($data: [PlantCreate!]!) { createPlants(data: $data) { affectedCount } createBed(data: { name: "North" }) { __typename } }',
      { data },
    );
    watched = await open(await browser(), server, { hash: '#/data/Plant?orderBy=name', scheme: 'light' });
    page = watched.page;
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const COLUMNS = ['id', 'name', 'note', 'stock', 'light', 'tags', 'pot', 'sown', 'bed'];
  const row = at => page.locator('.records tbody tr', { hasText: nameAt(at) });
  const cell = (at, name) => row(at).locator(`[aria-colindex="${COLUMNS.indexOf(name) + 1}"]`);
  const button = name => page.getByRole('button', { name, exact: true });
  const item = name => page.getByRole('menuitem', { name, exact: true });
  const status = text => page.locator('.status').getByText(text, { exact: true }).waitFor();
  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  const write = fields => server.data(`mutation { ${fields} { __typename } }`);
  const update = (at, data) => write(`updatePlant(by: { name: "${nameAt(at)}" }, data: ${data})`);
  const stored = async (at, fields) =>
    (await server.data(`{ plant(by: { name: "${nameAt(at)}" }) { ${fields} } }`)).plant;
  const countOf = async where => (await server.data(`{ plants(where: ${where}) { totalCount } }`)).plants.totalCount;
  const commit = async () => {
    await press('Control+Shift+s');
    await page.locator('.pending').waitFor({ state: 'detached' });
    await page.locator('.status').getByText('reading').waitFor({ state: 'detached' });
  };
  const paste = async text => {
    await page.evaluate(copied => navigator.clipboard.writeText(copied), text);
    await press('Control+v');
  };
  const inspect = async name => {
    await shot(page, `grid-${name}`);
    if (IS_LONG || ALWAYS_INSPECTED.includes(name)) await watched.accessible(name);
    if (!IS_LONG) return;
    await page.emulateMedia({ colorScheme: 'dark' });
    for (const width of [1024, 390]) {
      await page.setViewportSize({ width, height: 844 });
      await shot(page, `grid-${name}-${width}`);
      assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= width);
      await watched.accessible(`${name} at ${width}`);
    }
    await page.setViewportSize({ width: 1440, height: 900 });
    await page.emulateMedia({ colorScheme: 'light' });
  };

  test('rows follow the writes of others, and the edit, the selection and the scroll position stay', async () => {
    await status('120 in total');
    await page.locator('.gridbox').evaluate(box => box.scrollTo(0, 280));
    await page.getByLabel('Select row 16', { exact: true }).check();
    const topOf = async () => (await row(15).boundingBox()).y;
    const top = await topOf();
    await write('createPlant(data: { name: "a newcomer", stock: 0 })');
    await button('Plant').getByText('121').waitFor();
    assert.equal(await topOf(), top);
    assert.equal(await row(15).getByRole('checkbox').isChecked(), true);

    await cell(16, 'note').click();
    await page.keyboard.type('Wat');
    await write('deletePlant(by: { name: "a newcomer" })');
    await update(16, '{ stock: 916 }');
    await cell(16, 'stock').getByText('916').waitFor();
    await page.keyboard.type('er');
    await inspect('live');
    await press('Enter');
    await button('Plant').getByText('120').waitFor();
    assert.equal(await cell(16, 'note').textContent(), 'Water');
    await cell(17, 'note').and(page.locator(':focus')).waitFor();
    assert.deepEqual(await stored(16, 'note'), { note: null }, 'a cell waits for the commit');
    await press('Control+Shift+s');
    await button('Undo').click();
    assert.deepEqual(await stored(16, 'note stock'), { note: 'Water', stock: 916 });
    await page.locator('.pending').getByText('note Water → null').waitFor();
    await button('Discard all').click();
    await button('Clear the selection').click();
  });

  test('a cell keeps what is no value, over a reload too, and says what the server or others hold against it', async () => {
    // The link and the head are there before the rows, and without rows Control+Home stays in the head.
    await status('120 in total');
    await page.getByRole('link', { name: 'Skip to the grid' }).focus();
    await press('Enter', 'Control+Home', 'ArrowDown', 'ArrowRight', 'ArrowRight', 'ArrowRight');
    await page.keyboard.type('1,200');
    await press('Enter');
    await page.locator('.cell').getByRole('alert').getByText('stock must be a number').waitFor();
    await press('Control+Shift+s');
    await page.getByText('Nothing was saved. Correct stock first.').waitFor();
    await page.reload();
    await cell(1, 'stock').getByText('1,200').dblclick();
    await page.keyboard.type('-1');
    await press('Enter', 'Control+Shift+s');
    await page.locator('.pending').getByText('Stock cannot be negative.').waitFor();
    await press('ArrowUp', '5', 'Enter');
    await update(1, '{ stock: 77 }');
    await page.locator('.conflict').getByText('stock 1 → 77').waitFor();
    await inspect('conflict');
    await button('Keep mine').click();
    await commit();
    assert.deepEqual(await stored(1, 'stock'), { stock: 5 });
  });

  test('each type has its editor, and null is told from an empty string', async () => {
    await cell(2, 'note').dblclick();
    await button('Set note to null').click();
    await button('Done').click();
    await cell(2, 'note').getByText('""').waitFor();
    await cell(2, 'tags').dblclick();
    await press('Enter');
    await page.keyboard.type('a, b');
    await button('Add to tags').click();
    await page.keyboard.type('שלום!');
    await press('Enter', 'ArrowUp', 'ArrowRight', 'Enter', 'Enter');
    await page.keyboard.type('1,5');
    await press('Enter');
    await page.locator('.cell').getByText('pot.litres must be a number').waitFor();
    await inspect('embedded');
    await page.getByLabel('pot.litres').fill('1.50');
    await press('Enter', 'ArrowUp', 'ArrowRight', 'Enter');
    await page.locator('.cell input[type=date]').fill('2026-03-01', { force: true });
    await button('Done').click();
    await cell(2, 'light').press('Delete');
    await cell(2, 'stock').press('9');
    await press('Enter', 'Control+z');
    await commit();
    assert.deepEqual(await stored(2, 'note tags pot { litres colour } sown light stock'), {
      note: '',
      tags: ['a, b', 'שלום!'],
      pot: { litres: 1.5, colour: null },
      sown: '2026-03-01',
      light: null,
      stock: 2,
    });
    assert.equal(
      await cell(2, 'tags')
        .locator('bdi')
        .evaluate(text => getComputedStyle(text).direction),
      'rtl',
    );
  });

  test('cells are copied, and pasted cells are checked before any is written', async () => {
    await cell(3, 'stock').click();
    await press('Shift+ArrowDown', 'Shift+ArrowRight', 'Control+c');
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), '3\tSUN\n4\tSHADE');
    await paste(Array.from({ length: 60 }, (_, at) => `${500 + at}\t${at === 5 ? 'DUSK' : 'shade'}`).join('\r\n'));
    await page.getByText('Pending: 60 changed records. Correct 1 invalid value').waitFor();
    await press('Control+Shift+s');
    await page.getByText('Nothing was saved. Correct light first.').waitFor();
    await inspect('paste');
    await cell(8, 'light').getByText('DUSK').dblclick();
    await page.locator('.cell select').selectOption('SHADE');
    await press('Enter');
    // One refusal by the server stops all of them.
    await cell(9, 'stock').click();
    await paste('-1');
    await page.locator('.pending').getByText('stock 9 → -1').waitFor();
    await press('Control+Shift+s');
    await page.locator('.pending').getByText('Stock cannot be negative.').waitFor();
    assert.equal(await countOf('{ stock: { gte: 500, lt: 600 } }'), 0);
    await press('Control+z');
    await commit();
    assert.equal(await countOf('{ stock: { gte: 500, lt: 600 }, light: { eq: SHADE } }'), 60);

    // Records come back from a spreadsheet by their ids; a line without one is new.
    await cell(0, 'name').click();
    await press('Space', 'Control+c', 'Space');
    const copied = await page.evaluate(() => navigator.clipboard.readText());
    await paste(`${copied}North\n\t${nameAt(120)}\t\t1\n`);
    await page.getByText('Pending: 1 changed record and 1 new record.').waitFor();
    await commit();
    assert.deepEqual(
      [await stored(0, 'bed { name }'), await stored(120, 'stock')],
      [{ bed: { name: 'North' } }, { stock: 1 }],
    );
  });

  test('chips and the search make the where, and all that it finds is changed and deleted together', async () => {
    await cell(3, 'light').click({ button: 'right' });
    await inspect('menu');
    await item('Filter: light is SHADE').click();
    await page.getByRole('columnheader', { name: 'stock' }).press('Enter');
    await item('Filter by stock…').click();
    await page.getByLabel('Operator').selectOption('≥');
    await page.getByLabel('Value').fill('many');
    await press('Enter');
    await page.getByRole('alert').getByText('stock must be a number').waitFor();
    await inspect('condition');
    await page.getByLabel('Value').fill('500');
    await press('Enter');
    await page.waitForFunction(() => document.querySelector('.where').textContent.includes('500'));
    await button('Count all').click();
    await status('60 in total');
    assert.equal(await textOf(page, 'Filter'), '{ light: { eq: SHADE }, stock: { gte: 500 } }');

    await page.getByLabel('Select the listed records').check();
    await button('Select all 60').click();
    await page.getByText('60 selected').waitFor();
    await button('Set a field…').click();
    await page.getByLabel('Field', { exact: true }).selectOption('note');
    await page.getByLabel('Value').fill('Sold out');
    await inspect('set');
    await press('Enter');
    await page.getByText('60 pending changes').waitFor();
    await commit();
    assert.equal(await countOf('{ note: { eq: "Sold out" } }'), 60);

    await page.getByLabel('Search the records').fill('PLANT 01');
    await status('10 records');
    await page.waitForFunction(() => document.querySelector('.where').textContent.includes('"PLANT 01"'));
    await cell(10, 'name').press('Control+a');
    await button('Delete…').click();
    await page.getByRole('heading', { name: 'Delete 10 plants?' }).waitFor();
    await button('Delete on next commit').click();
    await inspect('deleted');
    await commit();
    await status('0 records');
    assert.equal(await countOf('{ note: { eq: "Sold out" } }'), 50);
    await button('Remove the condition on light').click();
    assert.equal(new URLSearchParams(page.url().split('?')[1]).get('where'), '{ stock: { gte: 500 } }');
    await button('Clear').click();
  });

  /** Types without waiting for anything; a tab and a line break are the keys Tab and Enter. */
  const typeOn = async text => {
    for (const part of text.split(/([\t\n])/)) await (part === '\t' ? press('Tab') : page.keyboard.type(part));
  };
  const isAt = (at, name) => cell(at, name).and(page.locator(':focus')).waitFor();

  test('Tab and Enter take the value of every kind of editor, and go right and down', async () => {
    await page.getByLabel('Search the records').fill('plant 10');
    await status('10 records');
    await cell(104, 'note').click();
    await typeOn('a b\t44\tSU\tfern\t2.5\tsea green\t2026-03-01\tNorth\t\tnext row\t10\n20\n30');
    await press('Shift+Enter');
    await isAt(106, 'stock');
    await press('2', '1', 'Shift+Tab');
    await isAt(106, 'note');
    await cell(105, 'bed').press('N');
    await typeOn('orth\nSouth\n');
    await isAt(107, 'bed');
    // A name that leads to no record, and a text that is no value, stay in their cells.
    await cell(106, 'bed').and(page.getByTitle('Choose from existing beds')).getByText('South').waitFor();
    await typeOn('\t\t\tmany\tSU\t');
    await cell(108, 'stock').and(page.getByTitle('must be a number')).getByText('many').waitFor();
    await press('Control+z', 'Control+z');
    await cell(106, 'bed').press('F2');
    assert.equal(await page.locator('.cell input').inputValue(), 'South');
    await press('Backspace', 'Tab');
    await commit();
    assert.deepEqual(await stored(104, 'note stock light tags pot { litres colour } sown bed { name }'), {
      note: 'a b',
      stock: 44,
      light: 'SUN',
      tags: ['fern'],
      pot: { litres: 2.5, colour: 'sea green' },
      sown: '2026-03-01',
      bed: { name: 'North' },
    });
    assert.deepEqual(await Promise.all([105, 106, 107, 108].map(at => stored(at, 'note stock bed { name }'))), [
      { note: 'next row', stock: 10, bed: { name: 'North' } },
      { note: null, stock: 21, bed: null },
      { note: null, stock: 30, bed: null },
      { note: null, stock: 108, bed: null },
    ]);
    await press('Escape', 'Tab');
    assert.equal(await page.locator('.grid :focus').count(), 0, 'Escape gives Tab back to the page');
  });

  test('null is reached by F2 and undone alone, and an input method keeps its keys', async () => {
    const editor = page.locator('.cell textarea');
    await cell(107, 'note').click();
    await typeOn('One');
    await press('Shift+Enter');
    const browser = await watched.context.newCDPSession(page);
    await browser.send('Input.imeSetComposition', { text: 'に', selectionStart: 1, selectionEnd: 1 });
    for (const key of ['Enter', 'Tab', 'Escape'])
      await browser.send('Input.dispatchKeyEvent', { type: 'rawKeyDown', key, windowsVirtualKeyCode: 229 });
    await page.keyboard.insertText('二');
    await press('F2', 'Space');
    await page.locator('.pending').waitFor({ state: 'detached' });
    await shot(page, 'grid-null');
    await press('Control+z');
    assert.equal(await editor.inputValue(), 'One\n二');
    await press('Space', 'Space');
    assert.equal(await editor.inputValue(), 'One\n二', 'a second press brings the text back');
    await press('Escape', 'Control+z');
    await commit();
    assert.deepEqual(await stored(107, 'note'), { note: 'One\n二' });
    await button('Clear').click();
  });

  test('columns are hidden, moved and sized, and are so again after a reload', async () => {
    const head = name => page.getByRole('columnheader', { name });
    await row(0).waitFor();
    await head('note').click({ button: 'right' });
    await item('Hide column').click();
    await head('stock').locator('.head').dragTo(head('name'));
    const { x, y, width } = await head('light').boundingBox();
    await page.mouse.move(x + width - 4, y + 10);
    await page.mouse.down();
    await page.mouse.move(x + width + 96, y + 10);
    await page.mouse.up();
    await page.reload();
    await row(0).waitFor();
    const names = await page.getByRole('columnheader').allTextContents();
    assert.deepEqual(names.slice(0, 4), ['id', 'stock', 'name ↑', 'light']);
    assert.equal((await head('light').boundingBox()).width, width + 100);
    await button('Columns (1 hidden)').click();
    await inspect('columns');
    await button('Reset').click();
    await button('Done').click();
    await head('note').waitFor();
    await watched.clean();
  });

  test('where a live query is refused, the rows are polled', async () => {
    const refusal = { errors: [{ message: 'Too large.', extensions: { code: 'QUERY_TOO_COMPLEX' } }] };
    await page.route('**/graphql', route =>
      route.request().postData().includes('"subscription') ? route.fulfill({ json: refusal }) : route.fallback(),
    );
    await button('Live updates').click();
    await update(0, '{ note: "Polled" }');
    await button('Paused updates').click();
    await button('Polling updates').waitFor();
    await cell(0, 'note').getByText('Polled').waitFor();
    await watched.clean();
  });
});
