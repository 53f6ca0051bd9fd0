//! Scrubbing through commits and undoing one, against a real server. One page serves all tests.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { holdResponse, IS_LONG, loseResponse, open, row, Server, shot, watchTasks } from './stage.mjs';

const NOTES = `
type Note @collection @history {
  id: ID!
  title: String! @unique
  stock: Int! @default(value: 0)
  updatedAt: DateTime! @updatedAt
  comments: [Comment!]! @relation(inverse: "note", onDelete: CASCADE)
  tags: [Tag!]! @relation
}
type Comment @collection @history { id: ID! text: String! @unique note: Note! @relation(inverse: "comments") }
type Pin @collection @history { id: ID! name: String! @unique note: Note @relation(onDelete: SET_NULL) }
type Tag @collection @history { id: ID! name: String! @unique }
type Visit @collection { id: ID! name: String! @unique note: Note! @relation(onDelete: CASCADE) }
type Bed @collection {
  id: ID!
  name: String! @unique
  price: Decimal
  size: Size
  extra: JSON
  note: Note @relation(onDelete: SET_NULL)
  tags: [Tag!]! @relation
}
type Size { width: Int! depth: Int }
type Shed @collection { id: ID! name: String! @unique code: String @hidden }`;

const EVERYTHING = `{
  notes(first: 100) { nodes { id title stock tags { nodes { name } } } }
  comments { nodes { id text note { id } } }
  pins { nodes { id name note { id } } }
  tags { nodes { id name } }
  visits { nodes { id } }
  beds { nodes { name price size { width depth } extra note { id } tags { nodes { name } } } }
}`;

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const note = title => `{ connect: { title: "${title}" } }`;

describe('commits', () => {
  let server;
  let watched;
  let page;
  let dialog;
  before(async () => {
    server = await new Server(NOTES).start();
    await commit('createNotes(data: [{ title: "Fern" }, { title: "Moss" }, { title: "<b>Ivy</b>" }])');
    watched = await open(await browser(), server, { hash: '#/data/Note' });
    page = watched.page;
    dialog = page.getByRole('dialog');
  });
  after(async () => {
    await closePages();
    await server.remove();
  });

  /** Runs the fields in one mutation, and returns its version. */
  async function commit(...fields) {
    const roots = fields.map((field, at) => `f${at}: ${field} { commit { version } }`);
    return (await server.data(`mutation { ${roots.join(' ')} }`)).f0.commit.version;
  }
  const update = (title, data) => commit(`updateNote(by: { title: "${title}" }, data: ${data})`);
  const noteRow = text => row(page.getByRole('grid', { name: 'Note' }), text);
  const marked = (hasText, title) =>
    noteRow(hasText)
      .and(page.getByTitle(title, { exact: true }))
      .waitFor();
  const chosen = version =>
    page.getByRole('region', { name: 'Time travel' }).getByTitle(`version ${version}`).waitFor();

  async function inspect(name) {
    await shot(page, `past-${name}`);
    await watched.accessible(name);
    if (!IS_LONG) return;
    for (const [width, colorScheme] of [
      [1024, 'light'],
      [390, 'light'],
      [1440, 'dark'],
    ]) {
      await page.setViewportSize({ width, height: 900 });
      await page.emulateMedia({ colorScheme });
      await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
      await shot(page, `past-${name}-${width}`);
      await watched.accessible(`${name}, ${width}`);
    }
  }

  async function beginUndo(version) {
    if (await dialog.count()) await page.keyboard.press('Escape');
    if (!(await page.getByLabel('As of').count())) await button(page, 'Time travel').click();
    await page.getByLabel('As of').fill(version);
    await page.keyboard.press('Enter');
    await chosen(version);
    await button(page, 'Undo this commit…').click();
  }
  async function confirmUndo() {
    await dialog.getByText('One new commit writes the following.').waitFor();
    await button(dialog, 'Undo').click();
    await page.getByLabel('As of').waitFor({ state: 'detached' });
  }
  async function refused(text) {
    await dialog.getByRole('alert').filter({ hasText: text }).waitFor();
    assert.equal(await button(dialog, 'Undo').getAttribute('aria-disabled'), 'true');
  }

  test('the slider steps through commits, and the grid marks what differs', async () => {
    const changed = await update('Fern', '{ stock: 7 }');
    const deleted = await commit('deleteNote(by: { title: "Moss" })');
    await button(page, 'Time travel').click();
    await chosen(deleted);
    const slider = page.getByRole('slider', { name: 'Moment' });
    assert.match(await slider.getAttribute('aria-valuetext'), /: 1 deleted$/);
    await page.keyboard.press('ArrowLeft');
    await chosen(changed);
    await page.getByText('Fern stock 0 → 7').waitFor();
    await slider.press('ArrowLeft');
    await marked('Moss', 'Deleted since');
    await noteRow('Fern').getByTitle('Now: 7').waitFor();
    assert.equal(await noteRow('<b>Ivy</b>').getAttribute('data-mark'), null);
    await inspect('now');
    await page.setViewportSize({ width: 390, height: 900 });
    const cell = await page.getByTitle('Now: 7').elementHandle();
    await page.locator('.gridbox').evaluate(box => box.scrollTo(box.scrollWidth, 0));
    assert.ok((await cell.boundingBox()).x < 0);
    await button(page, '1 changed').press('Enter');
    await page.waitForFunction(shown => shown.getBoundingClientRect().left >= 0, cell);
    await page.setViewportSize({ width: 1440, height: 900 });

    await page.getByLabel('Compare with').selectOption('before');
    await marked('<b>Ivy</b>', 'Created by this commit');
    await slider.press('End');
    await marked('Moss', 'Deleted by this commit');
    const later = await update('Fern', '{ stock: 8 }');
    await page.locator('input[type=range][max="4"]').waitFor();
    await button(page, 'Later').click();
    await chosen(later);
    await noteRow('Fern').getByTitle('Before: 7').waitFor();

    await page.getByLabel('As of').fill('yesterday');
    await page.keyboard.press('Enter');
    await page.getByRole('alert').filter({ hasText: 'Enter a time' }).waitFor();
    assert.equal(await page.getByLabel('As of').inputValue(), 'yesterday');
    await button(page, 'Back to now').click();
    await page.locator('tr[data-mark]').waitFor({ state: 'detached' });
    await page.locator('[role=grid] :focus').waitFor();
  });

  test('other pages say that time travel is on, and end it', async () => {
    await button(page, 'Time travel').click();
    await page.getByLabel('As of').waitFor();
    await page.getByRole('link', { name: 'Buckets' }).click();
    await page.getByText('This page shows the present, and cannot write.').waitFor();
    await page.getByText('No buckets yet').waitFor();
    assert.equal(await button(page, 'New bucket').count(), 0);
    await inspect('banner');
    await button(page, 'Back to now').click();
    await button(page, 'New bucket').first().waitFor();
    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await button(page, 'Time travel').waitFor();
  });

  test('an undo brings back cascades, cleared references and links, and removes what was created', async () => {
    await commit(
      'createTags(data: [{ name: "green" }, { name: "rare" }])',
      'createNote(data: { title: "Oak", comments: { create: [{ text: "tall" }, { text: "old" }] }, tags: { connect: [{ name: "green" }] } })',
      `createPin(data: { name: "top", note: ${note('Oak')} })`,
      'updateNote(by: { title: "Fern" }, data: { tags: { connect: [{ name: "green" }] } })',
    );
    const earlier = await server.data(EVERYTHING);
    const version = await commit(
      'deleteNote(by: { title: "Oak" })',
      'createNote(data: { title: "Oak", comments: { create: [{ text: "young" }] } })',
      'updateNote(by: { title: "Fern" }, data: { stock: 1, tags: { set: [{ name: "rare" }] } })',
    );
    await beginUndo(version);
    const lines = {
      Note: /revertFernstock 1 → 8tags \+ green rare/,
      Comment: /restoretall/,
      Pin: /note null → Oak/,
    };
    for (const [name, hasText] of Object.entries(lines))
      await dialog.getByRole('region', { name, exact: true }).getByRole('listitem').filter({ hasText }).waitFor();
    await inspect('undo');
    await confirmUndo();
    assert.deepEqual(await server.data(EVERYTHING), earlier);
  });

  test('an undo is refused until the later write is undone, and if it cannot be exact', async () => {
    const earlier = await server.data(EVERYTHING);
    const first = await update('Fern', '{ stock: 20 }');
    await beginUndo(first);
    await dialog.getByText('stock 20 → 8').waitFor();
    const second = await update('Fern', '{ stock: 21 }');
    await button(dialog, 'Undo').click();
    await refused('Note Fern was changed later: stock.');
    await inspect('refused');
    await dialog.getByRole('button', { name: /^Go to/ }).click();
    await chosen(second);
    await button(page, 'Undo this commit…').click();
    await confirmUndo();
    await beginUndo(first);
    await confirmUndo();
    assert.deepEqual(await server.data(EVERYTHING), earlier);

    const created = await commit('createNote(data: { title: "Elm" })');
    await commit(`createVisit(data: { name: "Monday", note: ${note('Elm')} })`);
    const deleted = await commit('deleteNote(by: { title: "Elm" })');
    await beginUndo(deleted);
    await refused('Visit has no @history');
    await beginUndo(created);
    await refused('Note Elm was deleted later.');
    await watched.clean();
  });

  test('after an undo whose response is lost, a retry does not claim that nothing was undone', async () => {
    await commit('createNote(data: { title: "Yew" })');
    for (const isClosed of [false, true]) {
      await beginUndo(await update('Yew', '{ stock: 5 }'));
      await dialog.getByText('One new commit writes the following.').waitFor();
      await loseResponse(page, '/graphql', /ifPreview/);
      await button(dialog, 'Undo').click();
      await dialog.getByText('may or may not have been made').waitFor();
      assert.equal((await server.data('{ note(by: { title: "Yew" }) { stock } }')).note.stock, 0);

      // The list of commits also reads rows, of the past.
      const held = await holdResponse(page, '/graphql', /query Rows(?!.*@asOf)/);
      await button(dialog, 'Undo').click();
      await held.arrived;
      if (isClosed) await button(dialog, 'Close').click();
      if (isClosed) await dialog.waitFor({ state: 'detached' });
      held.release();
      await (isClosed ? page.locator('.toast') : dialog).getByText('Your earlier attempt may have succeeded').waitFor();
    }
    await button(page, 'Back to now').click();
    await watched.clean('ERR_FAILED');
    watched.wrong = [];
  });

  test('without @history, an update is undone from the recent past, unless a field is hidden', async () => {
    await commit(
      `createBed(data: { name: "north", price: "1.50", size: { width: 2 }, extra: { a: 1 }, note: ${note('Fern')}, tags: { connect: [{ name: "green" }] } })`,
      'createShed(data: { name: "old" })',
    );
    const earlier = await server.data(EVERYTHING);
    const hidden = await commit(
      'updateShed(by: { name: "old" }, data: { name: "new" })',
      'createNote(data: { title: "Box" })',
    );
    await beginUndo(hidden);
    await refused('Shed has no @history, and the old values of its hidden fields cannot be read.');
    await commit('deleteNote(by: { title: "Box" })');
    await beginUndo(
      await commit(
        'updateBed(by: { name: "north" }, data: { price: null, size: { width: 3, depth: 4 }, extra: { b: 2 }, note: { create: { title: "Bay" } }, tags: { set: [{ name: "rare" }] } })',
      ),
    );
    await confirmUndo();
    assert.deepEqual(await server.data(EVERYTHING), earlier);
  });

  /** Lets another client write after the page has checked, and before its mutation arrives. */
  async function raced(version, write) {
    await beginUndo(version);
    await dialog.getByText('One new commit writes the following.').waitFor();
    let expected;
    const intercept = async route => {
      if (route.request().postData().includes('UndoCommit')) {
        await write();
        expected = await server.data(EVERYTHING);
      }
      await route.fallback();
    };
    await page.route('**/graphql', intercept);
    await button(dialog, 'Undo').click();
    await dialog.getByText('A record was written at the same moment.').waitFor();
    await page.unroute('**/graphql', intercept);
    assert.deepEqual(await server.data(EVERYTHING), expected);
  }

  test('an undo that is rejected after its dialog has closed says so', async () => {
    await beginUndo(await update('Fern', '{ stock: 41 }'));
    await dialog.getByText('One new commit writes the following.').waitFor();
    const interrupt = async route => {
      if (route.request().postData()?.includes('ifPreview')) {
        await button(dialog, 'Close').click();
        await update('Fern', '{ stock: 42 }');
      }
      await route.fallback();
    };
    await page.route('**/graphql', interrupt);
    await button(dialog, 'Undo').click();
    await page.locator('.toast').getByText('Nothing was undone').waitFor();
    await page.unroute('**/graphql', interrupt);
    assert.equal((await server.data('{ note(by: { title: "Fern" }) { stock } }')).note.stock, 42);
    await button(page, 'Back to now').first().click();
  });

  test('a write between the check and the undo fails the whole undo', async () => {
    const created = await commit('createNote(data: { title: "Ash" })');
    await raced(created, () => commit(`createComment(data: { text: "late", note: ${note('Ash')} })`));
    await button(dialog, 'Undo').click();
    await refused('Comment late refers to Note Ash, which the undo would delete.');
    if (!IS_LONG) return;
    await raced(await update('Ash', '{ stock: 2 }'), () => update('Ash', '{ stock: 3 }'));
    const { id } = (await server.data('{ note(by: { title: "Ash" }) { id } }')).note;
    const deleted = await commit('deleteNote(by: { title: "Ash" })');
    await raced(deleted, () => commit(`createNote(data: { id: "${id}", title: "Ash again" })`));
  });

  if (!IS_LONG) return;

  test('long: later changes of links, and targets that are gone, stand in the way', async () => {
    await commit('createNote(data: { title: "Yew", tags: { create: [{ name: "dark" }, { name: "toxic" }] } })');
    const unlinked = await update('Yew', '{ tags: { disconnect: [{ name: "dark" }] } }');
    await commit('deleteTag(by: { name: "dark" })');
    await beginUndo(unlinked);
    await refused('Note Yew referred to dark, which was deleted later.');
    const renamed = await commit(
      'updateTag(by: { name: "toxic" }, data: { name: "poisonous" })',
      'createNote(data: { title: "Fir" })',
    );
    await update('Yew', '{ tags: { set: [] } }');
    await beginUndo(renamed);
    await refused('was unlinked from Tag poisonous later.');
  });

  test('long: a change of 300 records is undone in one commit', async () => {
    const data = Array.from({ length: 300 }, (_, at) => `{ title: "bulk ${at}", stock: ${at} }`);
    await commit(`createNotes(data: [${data}])`);
    const sum = async () => (await server.data('{ notes { aggregate { stock { sum } } } }')).notes.aggregate;
    const earlier = await sum();
    await beginUndo(await commit('updateNotes(where: { title: { startsWith: "bulk" } }, data: { stock: -1 })'));
    await confirmUndo();
    assert.deepEqual(await sum(), earlier);
  });

  test('long: of many commits the slider lists the newest, leads to earlier ones, and stalls no task', async () => {
    const versions = [];
    for (let stock = 0; stock < 500; stock += 1) versions.push(await update('Fern', `{ stock: ${stock} }`));
    await button(page, 'Time travel').click();
    await chosen(versions.at(-1));
    await shot(page, 'past-many');
    const slider = page.getByRole('slider', { name: 'Moment' });
    const longestTask = await watchTasks(await browser());
    for (let step = 2; step < 20; step += 1) {
      await slider.press('ArrowLeft');
      await chosen(versions.at(-step));
    }
    const millis = await longestTask();
    assert.ok(millis < 100, `a task took ${millis} ms`);
    await slider.press('Home');
    await page.getByText('There are earlier commits').waitFor();
    await button(page, 'Earlier').click();
    await chosen(versions.at(-201));
    await slider.press('End');
    await chosen(versions.at(-151));
    await button(page, 'Later').click();
    await chosen(versions.at(-150));
  });
});
