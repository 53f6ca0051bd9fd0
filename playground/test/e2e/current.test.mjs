//! Pages act on what the server has now, and hand over what they show: bulk edits, exports, downloads, entries and plans.
//! The tab has no key, as in the demo. One page serves all tests, in their order.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { downloadOf, holdResponse, intercept, open, Server, shot, shows, textOf, write } from './stage.mjs';

const SCHEMA = `
type Ticket @collection @history @access(to: [READ], role: "user") {
  id: ID!
  number: Int! @unique
  state: String @search
  price: Decimal @precision(digits: 6, scale: 2)
  due: DateTime
  owner: Person @relation(inverse: "tickets")
  secret: String @hidden
  notes: [Note!]! @relation(inverse: "ticket", onDelete: CASCADE)
}
type Note @collection { id: ID! ticket: Ticket! @relation(inverse: "notes") }
type Person @collection @account(login: "email") {
  id: ID!
  badge: Int! @unique
  email: Email! @unique
  name: String
  tickets: [Ticket!]! @relation(inverse: "owner")
}`;

describe('current', () => {
  let server;
  let watched;
  let page;
  before(async () => {
    server = new Server(SCHEMA);
    server.options = ['--dev'];
    await server.start();
    const data = Array.from({ length: 200 }, (_, at) => ({
      number: at + 1,
      state: 'open',
      price: '88.50',
      secret: 'hush',
      owner: { connect: { badge: 1 + (at % 2) } },
    }));
    // Each name is the other's key, so a paste must not take a key for a name.
    const people = '[{ badge: 1, name: "2", email: "a@example.com" }, { badge: 2, name: "1", email: "b@example.com" }]';
    await server.data(
      `mutation ($data: [TicketCreate!]!) { createPeople(data: ${people}) { affectedCount } createTickets(data: $data) { affectedCount } }`,
      { data },
    );
    watched = await open(await browser(), server, {
      hash: '#/data/Ticket?orderBy=number',
      timezoneId: 'Europe/Berlin',
    });
    page = watched.page;
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const button = name => page.getByRole('button', { name, exact: true });
  const cell = (row, column) => page.locator(`.records [aria-rowindex="${row + 1}"] > [aria-colindex="${column}"]`);
  const go = hash => page.evaluate(to => location.assign(to), hash);
  const update = (number, data) =>
    server.data(`mutation { updateTicket(by: { number: ${number} }, data: ${data}) { __typename } }`);
  const stateOf = async number => (await server.data(`{ ticket(by: { number: ${number} }) { state } }`)).ticket.state;
  const commit = async () => {
    await page.keyboard.press('Control+Shift+s');
    await page.locator('.pending').waitFor({ state: 'detached' });
    await page.locator('.status').getByText('reading').waitFor({ state: 'detached' });
  };
  /** Returns what the page says about it. */
  const paste = async text => {
    await page.evaluate(copied => {
      for (const dismiss of document.querySelectorAll('.toast [aria-label="Dismiss"]')) dismiss.click();
      return navigator.clipboard.writeText(copied);
    }, text);
    await page.keyboard.press('Control+v');
    return page.locator('.toast .grow').innerText();
  };

  test('bulk actions use the present values of rows that are out of sight', async () => {
    await page.getByLabel('Select row 1', { exact: true }).check();
    await button('Select all 200').click();
    await page.getByText('200 selected').waitFor();
    await update(151, '{ state: "closed" }');
    await cell(1, 3).click();
    await page.keyboard.press('Control+c');
    await page.getByText('Copied 200 tickets.').waitFor();
    assert.match(await page.evaluate(() => navigator.clipboard.readText()), /\t151\tclosed\t/);

    await button('Set a field…').click();
    await page.getByLabel('Value', { exact: true }).fill('open');
    await button('Add to pending changes').click();
    await page.getByText('1 pending change').waitFor();
    await commit();
    assert.equal(await stateOf(151), 'open');
    await button('Clear the selection').click();

    await update(152, '{ state: "closed" }');
    await cell(1, 3).click();
    assert.equal(await paste('open\n'.repeat(200)), 'Pending: 1 changed record.');
    await commit();
    assert.equal(await stateOf(152), 'open');
  });

  test('a paste into a paused grid does not skip a row that only seems to have the value', async () => {
    await page.locator('.liveness').click();
    await update(1, '{ state: "closed" }');
    await cell(1, 3).click();
    assert.equal(await paste('open'), 'Pending: 1 changed record.');
    await commit();
    assert.equal(await stateOf(1), 'open');
    await page.locator('.liveness').click();
  });

  const setField = async (number, value) => {
    await page.getByLabel(`Select row ${number}`, { exact: true }).check();
    await button('Set a field…').click();
    await page.getByLabel('Field', { exact: true }).selectOption('state');
    await page.getByLabel('Value', { exact: true }).fill(value);
    await button('Add to pending changes').click();
  };

  test('a bulk edit to the stored value takes a pending change back, and says so', async () => {
    await cell(2, 3).click();
    await paste('closed');
    assert.equal(await paste('open'), 'Reverted the pending changes of 1 record.');

    await paste('closed');
    await setField(2, 'open');
    await page.locator('.pending').waitFor({ state: 'detached' });

    await button('Delete…').click();
    await button('Delete on next commit').click();
    await setField(2, 'new');
    await page.getByRole('dialog').getByText('This record is to be deleted').waitFor();
    await button('Cancel').click();
    await button('Discard all').click();
    await button('Clear the selection').click();
  });

  test('a bulk edit writes the value at which a pending change began, if someone has replaced it', async () => {
    const setBack = () => setField(3, 'open').then(() => button('Clear the selection').click());
    for (const edit of [() => paste('open'), setBack]) {
      await cell(3, 3).click();
      await paste('mine');
      await update(3, '{ state: "theirs" }');
      await page.getByText('Someone else changed this record').waitFor();
      await edit();
      await commit();
      assert.equal(await stateOf(3), 'open');
    }
  });

  test('a grid that resumes is not taken for current before its first result', async () => {
    await page.locator('.liveness').click();
    await update(4, '{ state: "closed" }');
    const released = Promise.withResolvers();
    await intercept(page, '/graphql', /subscription/, route => released.promise.then(() => route.fallback()));
    await page.locator('.liveness').click();
    await cell(4, 3).click();
    const told = await paste('open').finally(released.resolve);
    assert.equal(told, 'Pending: 1 changed record.');
    await commit();
    assert.equal(await stateOf(4), 'open');
  });

  test('another spelling of a decimal is no change, and a time that the clocks skip is no value', async () => {
    await cell(1, 4).click();
    assert.equal(await paste('88.5'), 'Nothing changed.');
    await cell(1, 5).click();
    assert.match(await paste('2026-03-29 02:30'), /Correct 1 invalid value/);
    await page.locator('.pending').getByText('the clocks skip this one').waitFor();
    await button('Discard all').click();
  });

  test('a double click discards one change, and its Undo brings back only that one', async () => {
    await cell(1, 3).click();
    await paste('one\ntwo\nthree');
    await page.getByLabel('Discard this change').first().dblclick();
    await page.getByText('2 pending changes').waitFor();
    await cell(2, 3).click();
    await page.keyboard.type('later');
    await page.keyboard.press('Enter');
    await button('Undo').last().click();
    await page.getByText('3 pending changes').waitFor();
    await commit();
    assert.deepEqual(await Promise.all([1, 2, 3].map(stateOf)), ['one', 'later', 'three']);
  });

  test('an export has the rows, the order and the columns of the grid, and pastes back', async () => {
    const exported = async () => {
      await button('Export').click();
      const file = await downloadOf(page, () =>
        page.getByRole('dialog').getByRole('button', { name: 'Export' }).click(),
      );
      await button('Close').click();
      return file;
    };
    const numbersIn = file =>
      file
        .trim()
        .split('\r\n')
        .slice(1)
        .map(line => Number(line.split(',')[1]));
    await go('#/data/Ticket?orderBy=-number');
    await cell(1, 2).getByText('200').waitFor();
    await cell(0, 5).click({ button: 'right' });
    await page.getByRole('menuitem', { name: 'Hide column' }).click();
    await cell(1, 3).click();
    await paste('pending');
    await button('Export').click();
    await page.getByText('without your 1 pending change').waitFor();
    await shot(page, 'data-export');
    await button('Close').click();
    await button('Discard all').click();

    const file = await exported();
    assert.equal(file.split('\r\n')[0], '\ufeffid,number,state,price,owner.badge');
    assert.deepEqual(
      numbersIn(file),
      Array.from({ length: 200 }, (_, at) => 200 - at),
    );
    await cell(1, 3).click();
    assert.equal(await paste(file), 'Nothing changed.');
    assert.equal(
      await paste(file.replace(',200,open,88.50,2', ',200,open,88.50,1').replaceAll(',', '\t')),
      'Pending: 1 changed record.',
    );
    await commit();
    assert.equal((await server.data('{ ticket(by: { number: 200 }) { owner { badge } } }')).ticket.owner.badge, 1);

    await update(3, '{ state: "urgent, but with many other words around it" }');
    await update(9, '{ state: "urgent" }');
    await go('#/data/Ticket?search=urgent');
    await page.locator('.status').getByText('2 records').waitFor();
    assert.deepEqual(numbersIn(await exported()), [9, 3]);
  });

  test('a delete says what cannot be restored', async () => {
    await server.data('mutation { createNote(data: { ticket: { connect: { number: 9 } } }) { __typename } }');
    await cell(1, 2).click({ button: 'right' });
    await page.getByRole('menuitem', { name: 'Delete the record…' }).click();
    await page.getByText('This cannot be undone: deleted notes cannot be restored without @history.').waitFor();
    await shot(page, 'data-final-delete');
    await button('Cancel').click();
  });

  test('a pending value of a field that another admin has renamed is shown, and can be discarded alone', async () => {
    await go('#/data/Ticket?orderBy=number');
    await cell(1, 2).getByText('1', { exact: true }).waitFor();
    await cell(1, 3).click();
    await paste('done\t12.5');
    await server.apply(SCHEMA.replace('price: Decimal', 'cost: Decimal @rename(from: "price")'), { force: true });
    await page.reload();
    await page.getByText('price cannot be written any more. Your value: 12.5').waitFor();
    await shot(page, 'data-stranded');
    await button('Discard price').click();
    await commit();
    assert.equal(await stateOf(1), 'done');
  });

  test('a running import is locked, and reports its result although its dialog was closed', async () => {
    const dialog = page.getByRole('dialog');
    await button('Import').click();
    const file = { name: 'more.csv', mimeType: 'text/csv', buffer: Buffer.from('number,state\n901,new\n1,other\n') };
    await dialog.locator('input[type=file]').setInputFiles(file);
    await dialog.getByRole('cell', { name: '901' }).waitFor();
    const held = await holdResponse(page, '/admin/import/file?*', /^/);
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await held.arrived;
    assert.ok(await dialog.getByLabel('Field for state').isDisabled());
    await dialog.getByText('It cannot be stopped, and goes on if you close this.').waitFor();
    await button('Close').click();
    held.release();
    await page.getByText('more.csv: 1 new record, 1 rejected. Import it again to see why.').waitFor();
  });

  test('downloads are whole although the tab has no key', async () => {
    await go('#/data/Person');
    await button('Export').click();
    await page.getByLabel('Format').selectOption('jsonl');
    await page.getByLabel('All fields').check();
    const dialog = page.getByRole('dialog');
    assert.match(
      await downloadOf(page, () => dialog.getByRole('button', { name: 'Export' }).click()),
      /a@example\.com/,
    );
    await button('Close').click();

    await button('Use in my app').click();
    assert.match(await downloadOf(page, () => dialog.getByRole('button', { name: /^Schema/ }).click()), /createTicket/);
    await dialog.getByRole('tab', { name: 'REST' }).click();
    assert.match(await downloadOf(page, () => dialog.getByRole('button', { name: /^OpenAPI/ }).click()), /\/tickets/);
    await page.keyboard.press('Escape');

    await go('#/overview');
    await button('Download a backup').click();
    assert.ok((await downloadOf(page, () => button('Download').click())).length > 1_000);
    await dialog.waitFor({ state: 'detached' });
    await page.keyboard.press('?');
    assert.match(await downloadOf(page, () => button('metrics').click()), /^vivarium_/m);
    await page.keyboard.press('Escape');
  });

  test('an open entry of a bucket follows other clients, and an overwrite keeps their expiry', async () => {
    const put = rest => server.data(`mutation { putKv(bucket: "carts", key: "ada", ${rest}) { __typename } }`);
    await put('value: "first"');
    await go('#/buckets/carts');
    await button('ada').click();
    await shows(page, 'Value', 'first');
    await put('value: "second"');
    await shows(page, 'Value', 'second');

    await write(page, 'Value', '"mine"');
    await put('value: "third", ttl: "PT1H"');
    await page.getByText('Someone else has changed this entry').waitFor();
    assert.equal(await textOf(page, 'Value'), '"mine"');
    await button('Save').click();
    await page.getByText('Overwriting keeps that.').waitFor();
    await shot(page, 'buckets-overwrite');
    await button('Overwrite it').click();
    await page.getByText('Saved ada.').waitFor();
    const { kv } = await server.data('{ kv(bucket: "carts", key: "ada") { value expiresAt } }');
    assert.equal(kv.value, 'mine');
    assert.ok(Math.abs(Date.parse(kv.expiresAt) - Date.now() - 3_600_000) < 60_000, kv.expiresAt);
  });

  test('what is typed into an entry while it is saved stays, and can be saved next', async () => {
    await button('ada').click();
    await write(page, 'Value', '"sent"');
    const held = await holdResponse(page, '/graphql', /putKv/);
    await button('Save').click();
    await held.arrived;
    await write(page, 'Value', '"later"');
    held.release();
    await page.getByText('What you typed since is not saved yet.').waitFor();
    await button('Save').click();
    await button('Save').waitFor({ state: 'detached' });
    assert.equal((await server.data('{ kv(bucket: "carts", key: "ada") { value } }')).kv.value, 'later');
  });

  test('a sample on the Live page offers back the subscription that it has replaced', async () => {
    const own = 'subscription { tickets(first: 1) { totalCount } }';
    await go('#/live');
    await write(page, 'Subscription', own);
    await button('Live query').click();
    await button('Stop').click();
    await page.locator('.toast', { hasText: 'was replaced' }).getByRole('button', { name: 'Undo' }).click();
    assert.equal(await textOf(page, 'Subscription'), own);
  });

  test('the Plan tab shows the plan of the operation in the editor', async () => {
    const tab = name => page.getByRole('tab', { name, exact: true });
    const plan = page.getByRole('table', { name: 'Plan' });
    await go('#/query');
    await write(page, 'Operation', '{ tickets(first: 1) { nodes { id } } }');
    await tab('Plan').click();
    await plan.getByText('tickets').first().waitFor();
    await write(page, 'Operation', '{ people(first: 1) { nodes { id } } }');
    await tab('Result').click();
    await tab('Plan').click();
    await plan.getByText('people').first().waitFor();
    await tab('Result').click();
  });

  test('a header that a browser cannot send is named, and the server does not count as gone', async () => {
    await page.getByRole('tab', { name: 'Headers' }).click();
    await page.getByLabel('Headers, one on a line').fill('X-Name: Ольга');
    await page.keyboard.press('Control+Enter');
    await page.getByText('A browser cannot send the value of X-Name.').first().waitFor();
    await page.getByLabel('Headers, one on a line').fill('');
  });

  test('Compare counts the rows of a rule only once it knows which rules admit them', async () => {
    const held = await holdResponse(page, '/admin/access', /"ids":\["/);
    await go('#/compare/Ticket?left=user:b@example.com&right=role:public');
    await held.arrived;
    const rules = page.getByRole('region', { name: 'Rules for b@example.com' });
    assert.doesNotMatch((await rules.allInnerTexts()).join(), /\d rows?/);
    held.release();
    await rules.getByText('100 rows').waitFor();
  });

  test('Compare shows no records for a blocked user', async () => {
    await server.admin('mutation { blockUser(user: "a@example.com") }');
    await go('#/compare/Ticket?left=user:a@example.com&right=user:b@example.com');
    await page.getByText('a@example.com is blocked').waitFor();
    await page.getByLabel('Ticket as b@example.com').first().waitFor();
    assert.equal(await page.getByLabel('Ticket as a@example.com').count(), 0);
    await watched.clean();
  });

  test('a plan shows commands as code', async () => {
    await go('#/schema?view=text');
    await shows(page, 'Schema', 'Ticket');
    await write(page, 'Schema', (await textOf(page, 'Schema')).replace('secret: String @hidden', ''));
    const changes = page.getByRole('list', { name: 'Changes' });
    await changes.getByText('The bytes stay').waitFor();
    assert.doesNotMatch(await changes.innerText(), /`/);
    await page.getByRole('button', { name: 'Discard', exact: true }).click();
  });

  test("a field's form keeps the line breaks of a default", async () => {
    const withDefault = text =>
      SCHEMA.trim().replace('name: String', `name: String @default(value: ${JSON.stringify(text)})`);
    await go('#/schema?view=text');
    await shows(page, 'Schema', 'Ticket');
    await write(page, 'Schema', withDefault('Hi,\r\nBye'));
    await page.getByRole('tab', { name: 'Map' }).click();
    await page.getByRole('option', { name: /^Person,/ }).click({ position: { x: 30, y: 10 } });
    await page.getByRole('button', { name: /^name / }).click();
    await page.getByRole('dialog').getByLabel('Default').press('Control+End');
    await page.keyboard.type('!');
    await button('Write to the draft').click();
    await page.getByRole('tab', { name: 'Text' }).click();
    await shows(page, 'Schema', '!")');
    assert.equal(await textOf(page, 'Schema'), withDefault('Hi,\r\nBye!'));
    await button('Discard').click();
  });

  test('the query builder shows the line breaks of a value', async () => {
    await go('#/query');
    await write(page, 'Operation', '{ tickets(where: { state: { eq: "a\\nb" } }) { nodes { state } } }');
    await page.getByRole('tab', { name: 'Docs' }).click();
    await page.getByLabel('Operator for state').waitFor();
    assert.equal(await page.getByRole('region', { name: 'Documentation' }).getByText('"a\\nb"').count(), 1);
  });

  test('Compare follows a role that another client gives to a user', async t => {
    const club = await new Server(`
      type Member @collection @account(login: "email", role: "role") { id: ID! email: Email! @unique role: String }
      type Memo @collection @access(to: [READ], role: "editor") { id: ID! text: String }`).start();
    t.after(() => club.remove());
    await club.data('mutation { createMember(data: { email: "a@example.com" }) { __typename } }');
    await club.data('mutation { createMemo(data: { text: "For editors" }) { __typename } }');
    const hash = '#/compare/Memo?left=user:a@example.com&right=role:public';
    const other = await open(await browser(), club, { hash });
    await other.page.getByText('No rule lets a@example.com list Memo').waitFor();
    await club.data(
      'mutation { updateMember(by: { email: "a@example.com" }, data: { role: "editor" }) { __typename } }',
    );
    await other.page.getByText('For editors').waitFor({ timeout: 8_000 });
    await other.context.close();
  });
});
