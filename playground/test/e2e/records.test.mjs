//! The Data page writes only what was meant, and shows only what is true. Each test has collections of its own.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages, handOver, takeOver } from './browser.mjs';
import { open, row, Server, shot, write } from './stage.mjs';

const FIELDS = 'id: ID! title: String! @unique body: String price: Float stock: Int data: JSON tags: [String!]';
const SCHEMA = `
${['Note', 'Memo', 'Card', 'Shape', 'Item'].map(name => `type ${name} @collection @history { ${FIELDS} }`).join('\n')}
type Artist @collection { id: ID! name: String! city: String }
type Album @collection { id: ID! title: String! artist: Artist @relation }
type Player @collection { id: ID! name: String! @unique email: Email }
type Gig @collection { id: ID! number: BigInt! @unique player: Player @relation }
type Post @collection @history {
  id: ID!
  title: String! @unique
  comments: [Comment!]! @relation(inverse: "post", onDelete: CASCADE)
}
type Comment @collection @history { id: ID! text: String! @unique post: Post! @relation(inverse: "comments") }
type Like @collection @history { id: ID! comment: Comment! @relation(onDelete: CASCADE) }
type Visit @collection { id: ID! post: Post! @relation(onDelete: CASCADE) }
type Member @collection @history { id: ID! name: String! @unique }
type Letter @collection { id: ID! text: String! @unique member: Member! @relation(onDelete: CASCADE) }
type Stamp @collection { id: ID! letter: Letter! @relation(onDelete: CASCADE) }
type Fee @collection { id: ID! member: Member! @relation(onDelete: RESTRICT) }
type Link @collection { id: ID! post: Post @relation(onDelete: SET_NULL) }`;

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const commit = page => page.getByRole('button', { name: /^Commit/ }).click();
const committed = async page => {
  await commit(page);
  await page.getByRole('region', { name: 'Pending changes' }).waitFor({ state: 'detached' });
};
const openRecord = (page, text) => row(page, text).locator('button.link').click();
const status = (page, text) => page.locator('.status').getByText(text, { exact: true }).waitFor();
const column = (page, number) => page.locator(`.grid tbody td:nth-child(${number})`).allTextContents();

async function filter(page, text) {
  await write(page, 'Filter', text);
  await page.keyboard.press('Escape');
  await button(page, 'Filter').click();
}

/** Checks a state at the width of a phone too. */
async function narrow(page, name) {
  await shot(page, name);
  await page.setViewportSize({ width: 390, height: 844 });
  assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 390);
  await shot(page, `${name}-narrow`);
  await page.setViewportSize({ width: 1440, height: 900 });
}

describe('records', () => {
  let server;
  before(async () => {
    server = await new Server(SCHEMA).start();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const show = name => takeOver(server, `#/data/${name}`);
  const create = (name, data) =>
    server.data(`mutation ($data: [${name}Create!]!) { create${name}s(data: $data) { affectedCount } }`, { data });
  const all = async (plural, fields) => (await server.data(`{ ${plural} { nodes { ${fields} } } }`))[plural].nodes;

  test('an erasure shows all that it takes along, or what prevents it', async () => {
    await create('Member', [{ name: 'Ann' }, { name: 'Bob' }]);
    await create('Letter', [{ text: 'hello', member: { connect: { name: 'Ann' } } }]);
    await create('Stamp', Array(2).fill({ letter: { connect: { text: 'hello' } } }));
    await create('Fee', [{ member: { connect: { name: 'Bob' } } }]);
    const [ann] = await all('members', 'id');
    const watched = await show('Member');
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    await openRecord(page, 'Bob');
    await button(page, 'Erase…').click();
    await dialog.getByRole('alert').getByText('Fee').waitFor();
    assert.ok(await button(dialog, 'Erase permanently').isDisabled());
    await button(dialog, 'Cancel').click();
    await openRecord(page, 'Ann');
    await button(page, 'Erase…').click();
    await dialog.getByText('This cannot be undone.').waitFor();
    assert.deepEqual(await dialog.getByRole('listitem').allTextContents(), ['1 member', '1 letter', '2 stamps']);
    await shot(page, 'records-erase');
    await watched.accessible('what an erasure takes along');
    await create('Stamp', [{ letter: { connect: { text: 'hello' } } }]);
    await button(dialog, 'Erase permanently').click();
    await dialog.getByText('Nothing was erased').waitFor();
    await dialog.getByText('3 stamps').waitFor();
    await button(dialog, 'Erase permanently').click();
    await page.getByText('Erased 5 records.').waitFor();
    await status(page, '1 record');
    assert.deepEqual(await server.data(`{ memberHistory(by: { id: "${ann.id}" }) { kind } }`), { memberHistory: [] });
    await handOver(watched);
  });

  test('an open record follows the links that others write, and says when it is deleted', async () => {
    await create('Member', [{ name: 'Cy' }, { name: 'Di' }]);
    await create('Letter', [{ text: 'moving', member: { connect: { name: 'Cy' } } }]);
    const watched = await show('Letter');
    const { page } = watched;
    const record = page.locator('.record');
    const moveTo = async name => {
      const data = `{ member: { connect: { name: "${name}" } } }`;
      await server.data(`mutation { updateLetter(by: { text: "moving" }, data: ${data}) { __typename } }`);
      await record.getByText(name, { exact: true }).waitFor();
    };
    await openRecord(page, 'moving');
    await record.getByText('Cy', { exact: true }).waitFor();
    await moveTo('Di');
    await record.getByRole('tab', { name: 'Relations' }).click();
    await button(record, 'Di').waitFor();
    await moveTo('Cy');
    await server.data('mutation { deleteLetter(by: { text: "moving" }) { __typename } }');
    await record.getByText('This record no longer exists.').waitFor();
    await handOver(watched);
  });

  test('a form with an invalid field is not committed, says so at the field, and keeps all that is typed', async () => {
    await create('Note', [{ title: 'one', price: 1, stock: 1 }]);
    const watched = await open(await browser(), server, { hash: '#/data/Note', scheme: 'light' });
    const { page } = watched;
    const [price, stock, tags, body] = ['price', 'stock', 'tags', 'body'].map(name => page.locator(`#field-${name}`));
    await openRecord(page, 'one');
    await price.clear();
    await price.pressSequentially('19,99');
    await stock.fill('1.000');
    await button(page, 'Edit tags as JSON').click();
    await tags.fill('a, b');
    await body.fill('A paragraph.');
    await commit(page);
    await page.getByText('Nothing was saved. Correct price, stock, tags first.').waitFor();
    await button(page, 'Show mutation').click();
    assert.deepEqual(await all('notes', 'price stock body'), [{ price: 1, stock: 1, body: null }]);
    await page.locator('.form-row', { has: price }).getByRole('alert').getByText('must be a number').waitFor();
    assert.equal(await page.locator('[aria-invalid]').count(), 3);
    await narrow(page, 'records-invalid');
    await watched.accessible('invalid fields');

    await page.reload();
    await page.locator('.pending .change-link').click();
    assert.deepEqual([await price.inputValue(), await body.inputValue()], ['19,99', 'A paragraph.']);
    await price.fill('19.99');
    await stock.fill('1000');
    await tags.fill('["a", "b"]');
    await committed(page);
    assert.deepEqual(await all('notes', 'price stock body tags'), [
      { price: 19.99, stock: 1000, body: 'A paragraph.', tags: ['a', 'b'] },
    ]);

    // A new record that is opened again is committed as its form shows it, and once.
    await button(page, 'New').click();
    await price.fill('2');
    await button(page, 'Add to pending changes').click();
    await page.getByText('title is required.').waitFor();
    await page.locator('#field-title').fill('two');
    await button(page, 'Add to pending changes').click();
    await page.locator('.pending .change-link').click();
    await price.fill('3');
    await committed(page);
    await price.waitFor({ state: 'detached' });
    assert.deepEqual(await server.data('{ note(by: { title: "two" }) { price } }'), { note: { price: 3 } });
    await watched.clean();
    await watched.context.close();
  });

  test('a form sends the fields that were touched, and keeps what others wrote in the rest', async () => {
    await create('Memo', [{ title: 'one', body: 'old', stock: 1 }]);
    const watched = await show('Memo');
    const { page } = watched;
    await openRecord(page, 'one');
    await page.locator('#field-stock').fill('2');
    await server.data('mutation { updateMemo(by: { title: "one" }, data: { body: "theirs" }) { __typename } }');
    await page.waitForFunction(() => document.querySelector('#field-body').value === 'theirs');
    const [request] = await Promise.all([
      page.waitForRequest(one => one.postData()?.includes('mutation Edit')),
      committed(page),
    ]);
    assert.deepEqual(request.postDataJSON().variables.data0, { stock: 2 });
    assert.deepEqual(await all('memos', 'body stock'), [{ body: 'theirs', stock: 2 }]);

    // The form follows its record also when the grid does not list it any more.
    await filter(page, '{ stock: { eq: 2 } }');
    await page.locator('#field-stock').fill('4');
    await committed(page);
    await status(page, '0 records');
    await page.waitForFunction(() => document.querySelector('#field-stock').value === '4');
    assert.deepEqual(await all('memos', 'body stock'), [{ body: 'theirs', stock: 4 }]);
    await handOver(watched);
  });

  test('the picker links a whole name or a choice, tells namesakes apart, and shows what it linked', async () => {
    const queens = Array.from({ length: 20 }, (_, at) => ({ name: `Queens of the Stone Age ${at}` }));
    const namesakes = ['Seattle', 'London'].map(city => ({ name: 'Nirvana', city }));
    await create('Artist', [...queens, { name: 'Queen' }, { name: 'Joanna Newsom' }, ...namesakes]);
    const watched = await show('Album');
    const { page } = watched;
    const artist = page.locator('#field-artist');
    const add = () => button(page, 'Add to pending changes').click();
    await button(page, 'New').click();
    await page.locator('#field-title').fill('Jazz');
    await artist.fill('Ann');
    await page.getByRole('option', { name: 'Create Ann' }).waitFor();
    await page.keyboard.press('Enter');
    await page.getByText('Choose from existing artists, for example Joanna Newsom.').waitFor();
    await artist.fill('ann');
    await artist.blur();
    await page.getByText('Choose from existing artists').waitFor();
    await add();
    await artist.fill('Nirvana');
    await page.getByRole('option', { name: 'Nirvana London' }).waitFor();
    await page.keyboard.press('Enter');
    await page.getByText('Several artists are called Nirvana. Choose one.').waitFor();
    await narrow(page, 'records-namesakes');
    assert.equal(await page.locator('.chip, .pending').count(), 0);
    await artist.fill('Queen');
    await page.getByRole('option', { name: 'Queen', exact: true, selected: true }).waitFor();
    await page.keyboard.press('Enter');
    await add();
    await page.locator('.pending').getByText('Queen', { exact: true }).waitFor();
    await page.reload();
    await page.locator('.pending').getByText('Queen', { exact: true }).waitFor();
    await shot(page, 'records-pending');
    await committed(page);
    assert.deepEqual(await all('albums', 'artist { name }'), [{ artist: { name: 'Queen' } }]);

    // A commit does not leave out a name that is typed and not chosen.
    await page.getByText('Committed 1 change.').waitFor();
    await openRecord(page, 'Jazz');
    await page.locator('#field-title').fill('Ys');
    await artist.fill('Joanna');
    await page.keyboard.press('Control+Shift+s');
    await page.getByText('Nothing was saved. Choose the related record').waitFor();
    await artist.fill('joanna newsom');
    await page.keyboard.press('Control+Shift+s');
    await page.getByRole('link', { name: 'Joanna Newsom' }).waitFor();
    assert.deepEqual(await all('albums', 'title artist { name }'), [
      { title: 'Ys', artist: { name: 'Joanna Newsom' } },
    ]);
    await handOver(watched);
  });

  test('a string in a JSON field stays a string, in the form and in its cell', async () => {
    await create('Card', [{ title: 'one', data: '123' }]);
    const watched = await show('Card');
    const { page } = watched;
    await openRecord(page, 'one');
    await page.locator('#field-data').press('End');
    await page.keyboard.press('ArrowLeft');
    await page.keyboard.type('4');
    await page.locator('.pending').getByText('data "123" → "1234"').waitFor();
    await committed(page);
    assert.deepEqual(await all('cards', 'data'), [{ data: '1234' }]);
    await page.getByRole('gridcell', { name: '"1234"' }).dblclick();
    assert.equal(await page.locator('.cell textarea').inputValue(), '"1234"');
    await page.locator('.cell textarea').fill('1234');
    await page.keyboard.press('Enter');
    await committed(page);
    assert.deepEqual(await all('cards', 'data'), [{ data: 1234 }]);
    await page.getByRole('tab', { name: 'Versions' }).click();
    await page.getByRole('article').getByText('data "1234" → 1234').waitFor();
    await handOver(watched);
  });

  test('JSON is shown as JSON and a list by its elements, in the grid and in the table of Query, which omits no field', async () => {
    const values = [
      { name: 'Ann', role: 'admin' },
      { id: 7, x: true },
      { totalCount: 99 },
      [1, null, 2],
      [{ a: 1 }],
      '',
    ];
    const lists = [['a, b'], ['a', 'b'], [], [''], ['c'], ['d']];
    await create(
      'Shape',
      values.map((data, at) => ({ title: `s${at}`, body: '', price: 10, data, tags: lists[at] })),
    );
    const watched = await show('Shape?orderBy=title');
    const { page } = watched;
    const asJson = list => list.map(one => JSON.stringify(one));
    await status(page, '6 records');
    assert.deepEqual(await column(page, 6), asJson(values));
    const elements = await page
      .locator('.grid tbody td:nth-child(7)')
      .evaluateAll(cells => cells.map(cell => [...cell.querySelectorAll('.pill')].map(pill => pill.textContent)));
    assert.deepEqual(elements, lists.with(3, ['""']));
    assert.equal((await column(page, 7))[2], '[]');
    assert.equal((await column(page, 3))[0], '""');
    assert.equal(await page.locator('.grid .reference').count(), 0, 'nothing looks like a link');
    await narrow(page, 'records-json');

    await page.getByRole('link', { name: 'Query' }).click();
    await page.locator('.cm-content[aria-label="Operation"]', { hasText: 'nodes' }).waitFor();
    const list = 'shapes(orderBy: [{ title: ASC }]) { nodes { ...F } }';
    const singles = 'one: shape(by: { title: "s4" }) { title data } none: shape(by: { title: "?" }) { title }';
    await write(page, 'Operation', `{ ${list} ${singles} } fragment F on Shape { value: data }`);
    await page.keyboard.press('Control+Enter');
    await page.getByRole('tab', { name: 'Table' }).click();
    const tabs = page.getByRole('tablist', { name: 'Lists' }).getByRole('tab');
    await tabs.first().waitFor();
    assert.deepEqual(await tabs.allTextContents(), ['shapes.nodes', 'one', 'none']);
    assert.deepEqual(await column(page, 1), asJson(values));
    await tabs.nth(1).click();
    await page.getByRole('row', { name: 's4 [{"a":1}]' }).waitFor();
    await shot(page, 'records-table');
    await handOver(watched);
  });

  test('the count follows a commit, and rows go when their filter is refused', async () => {
    await create('Item', [{ title: 'one' }, { title: 'two' }]);
    const watched = await show('Item');
    const { page } = watched;
    await status(page, '2 records');
    await button(page, 'New').click();
    await page.locator('#field-title').fill('three');
    await page.keyboard.press('Enter');
    await committed(page);
    await status(page, '3 records');
    await button(page, 'Item').getByText('3').waitFor();
    for (const refused of ['{ nothing: { eq: 1 } }', '{ title: ']) {
      await filter(page, refused);
      await page.getByRole('alert').waitFor();
      await status(page, 'Not read');
      assert.deepEqual(await column(page, 1), []);
      await button(page, 'Clear').click();
      await status(page, '3 records');
    }
    await handOver(watched, 'status of 4');
  });

  test('a search reads all fields and means the same in a large collection, where it asks first', async () => {
    await create('Player', [{ name: 'Miles Davis', email: 'miles@example.org' }]);
    await create('Gig', [{ number: '7', player: { connect: { name: 'Miles Davis' } } }, { number: '8' }]);
    for (let part = 0; part < 6; part += 1)
      await create(
        'Player',
        Array.from({ length: 900 }, (_, at) => ({ name: `p${part}.${at}` })),
      );
    const watched = await show('Player');
    const { page } = watched;
    for (const word of ['davis', 'example.org']) {
      await filter(page, word);
      await page.getByText('Filtering cannot use an index and reads all players: more than 5,000 records.').waitFor();
      await shot(page, 'records-scan');
      await button(page, 'Filter anyway').click();
      await status(page, '1 record');
      assert.deepEqual(await column(page, 2), ['Miles Davis']);
    }
    await button(page, 'Gig').click();
    await status(page, '2 records');
    for (const [word, number] of Object.entries({ miles: '7', 8: '8' })) {
      await filter(page, word);
      await page.waitForFunction(
        wanted => document.querySelector('.grid tbody:has(> :only-child) td + td')?.textContent === wanted,
        number,
      );
    }

    await button(page, 'New').click();
    const player = page.locator('#field-player');
    await player.fill('p1.1');
    await page.getByRole('option', { name: 'p1.1', exact: true, selected: true }).waitFor();
    await player.fill('miles davis');
    await page.getByRole('option', { name: 'p1.1' }).waitFor({ state: 'detached' });
    assert.deepEqual(await page.getByRole('option').allTextContents(), ['Search all players more than 5,000']);
    await narrow(page, 'records-search-all');
    await page.getByRole('option').click();
    await page.getByRole('option', { name: 'Miles Davis', selected: true }).waitFor();
    assert.equal(await page.getByRole('option').count(), 1, 'it is not offered to create it again');
    await handOver(watched);
  });

  test('a restore counts what was deleted with the record, and restores that too on request', async () => {
    const post = title => ({ post: { connect: { title } } });
    await create('Post', [{ title: 'first' }, { title: 'second' }]);
    await create('Comment', [
      ...['a', 'b', 'moved'].map(text => ({ text, ...post('first') })),
      { text: 'c', ...post('second') },
    ]);
    await create('Like', [{ comment: { connect: { text: 'a' } } }]);
    await create('Link', [post('first')]);
    const { visit } = await server.data(
      'mutation { visit: createVisit(data: { post: { connect: { title: "first" } } }) { commit { version } } }',
    );
    await server.data(`mutation {
      createPost(data: { title: "third", comments: { connect: [{ text: "moved" }] } }) { __typename }
      deletePosts(where: { title: { ne: "third" } }) { affectedCount } }`);
    const watched = await show('Post');
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    const begin = async title => {
      await button(page, 'Time travel').click();
      await page.getByLabel('As of').fill(visit.commit.version);
      await page.keyboard.press('Enter');
      await page.getByRole('gridcell', { name: 'third', exact: true }).waitFor({ state: 'detached' });
      await openRecord(page, title);
      await button(page, 'Restore…').click();
    };
    const comments = async () =>
      (await all('comments', 'text post { title }')).map(one => `${one.text} ${one.post.title}`);
    await begin('first');
    for (const text of ['2 comments stay deleted.', '1 like stays deleted.', 'post stays null in 1 link.'])
      await dialog.getByText(text).waitFor();
    await narrow(page, 'records-restore');
    await dialog.getByLabel('Also restore what belonged to it: 2 comments, 1 like').check();
    await dialog.getByText('2 comments stay deleted.').waitFor({ state: 'detached' });
    await dialog.getByText('1 visit stays deleted: Visit has no @history.').waitFor();
    await watched.accessible('what a restore takes along');
    await button(dialog, 'Restore').click();
    await page.getByText('Restored first with 2 comments, 1 like. Still deleted: 1 visit.').waitFor();
    assert.deepEqual(await all('likes', 'comment { text }'), [{ comment: { text: 'a' } }]);

    await status(page, '2 records');
    await begin('second');
    await dialog.getByText('1 comment stays deleted.').waitFor();
    await button(dialog, 'Restore').click();
    await page.getByText('Restored second. Still deleted: 1 comment.').waitFor();
    assert.deepEqual((await comments()).sort(), ['a first', 'b first', 'moved third']);
    await watched.clean();
  });
});
