//! On the Schema page, a consent belongs to one plan, and a draft to one version of one database.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { holdResponse, open, Server, shot, shows, textOf, write } from './stage.mjs';

const TEXT = '#/schema?view=text';
const RULE = '  @access(to: [READ], role: "user")\n';
const SCHEMA = `type Review
  @collection
${RULE}{
  id: ID!
  stars: Int
  text: String
  title: String
  weight: String
  remark: String
}
`;

describe('drafts', () => {
  let server;
  let watched;
  let page;
  before(async () => {
    server = new Server(SCHEMA);
    server.options = ['--dev'];
    await server.start();
    await server.data(`mutation { createReviews(data: [
      { stars: 5, text: "Good", title: "A", weight: "1.10" }, { stars: 5, text: "Fine", title: "B" }]) { affectedCount } }`);
    watched = await open(await browser(), server, { hash: TEXT });
    page = watched.page;
    await shows(page, 'Schema', 'Review');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const button = name => page.getByRole('button', { name });
  const apply = () => button(/^Apply v/);
  const accept = () => page.getByLabel('Accept', { exact: true });
  const force = () => page.getByLabel(/unconvertible|data may be lost/);
  const rejection = () => page.locator('.bad-note[role="alert"]');
  const applied = async () => (await server.admin('{ schema { sdl version } }')).schema;
  const valuesOf = async field =>
    (await server.data(`{ reviews { nodes { ${field} } } }`)).reviews.nodes.map(one => one[field]).sort();
  const edit = async (from, to) => write(page, 'Schema', (await textOf(page, 'Schema')).replace(from, to));
  const planned = coordinate => page.locator('.change', { hasText: coordinate }).first().waitFor();
  const discard = async () => {
    await button('Discard').click();
    await page.getByText('No changes.').waitFor();
  };
  /** The page looks at the server when it gets the focus. */
  const applyAsOther = async (from, to) => {
    await server.apply((await applied()).sdl.replace(from, to));
    await page.evaluate(() => dispatchEvent(new Event('focus')));
  };

  test('on a second visit, the editor keeps its focus and its cursor while the schema is read again', async () => {
    await page.evaluate(() => location.assign('#/live'));
    await page.getByText('No subscription yet').waitFor();
    const held = await holdResponse(page, '/admin/graphql', /createdMicros/);
    await page.evaluate(hash => location.assign(hash), TEXT);
    await held.arrived;
    await page.locator('.cm-content[aria-label="Schema"]').click();
    await page.keyboard.press('Control+End');

    const compared = page.waitForResponse(response => /diffSchema/.test(response.request().postData() ?? ''));
    held.release();
    await compared;
    await page.keyboard.type('# typed');
    assert.equal(await textOf(page, 'Schema'), `${SCHEMA}# typed`);
    await discard();
  });

  test('force is offered only where it helps, with its count, and for one plan', async () => {
    await edit('stars: Int', 'stars: Int @unique');
    await planned('Review');
    await apply().click();
    await rejection().waitFor();
    assert.equal(await force().count(), 0, 'force removes no duplicates');
    await discard();

    await edit('text: String', 'text: Int');
    await accept().check();
    assert.doesNotMatch(await page.locator('.schema-changes').innerText(), /No data is lost/);
    await apply().click();
    await page.getByLabel('Set 2 unconvertible values to null').check();
    await server.data('mutation { createReview(data: { text: "Late" }) { __typename } }');
    await apply().click();
    await page.getByLabel('Set 3 unconvertible values to null').check();
    assert.deepEqual(await valuesOf('text'), ['Fine', 'Good', 'Late']);
    await shot(page, 'schema-force');
    await apply().click();
    await page.getByText(/^Version 2 is live\..* Set 3 values to null\.$/).waitFor();

    await edit('title: String', 'title: Int');
    await planned('Review.title');
    assert.ok(await apply().isDisabled());
    await accept().check();
    await apply().click();
    await force().check();
    await discard();
    await edit('title: String', 'title: Int');
    await planned('Review.title');
    assert.equal(await accept().isChecked(), false);
    await accept().check();
    await apply().click();
    await rejection().waitFor();
    assert.deepEqual(await valuesOf('title'), ['A', 'B', null]);
    await discard();
  });

  test('a plan that alters values, or has come to delete some, is not taken for harmless', async () => {
    await edit('weight: String', 'weight: Float');
    await page.getByText('Alters stored values').waitFor();
    assert.doesNotMatch(await page.locator('.schema-changes').innerText(), /No data is lost|for clients/);
    await discard();

    await edit('  remark: String\n', '');
    await accept().check();
    await server.data('mutation { createReview(data: { remark: "New" }) { __typename } }');
    await apply().click();
    await page.getByText('the records have changed since the plan was made').waitFor();
    assert.equal(await accept().isChecked(), false);
    assert.ok((await valuesOf('remark')).includes('New'));
    await discard();
  });

  test('the Undo of a discard ends with the next edit, which it would replace', async () => {
    await edit('stars: Int', 'stars: Int @index');
    await discard();
    await button('Undo').waitFor();
    await edit('title: String', 'title: String @index');
    await button('Undo').waitFor({ state: 'detached', timeout: 3_000 });
    await discard();
  });

  test('an edit that is made during Apply stays in the draft', async () => {
    await edit('  stars: Int\n', '  stars: Int\n  votes: Int\n');
    await planned('Review.votes');
    const held = await holdResponse(page, '/admin/graphql', /applySchema/);
    await apply().click();
    await held.arrived;
    await edit(RULE, '');
    held.release();

    await page.getByText(`version ${(await applied()).version} is live`, { exact: true }).waitFor();
    await page.locator('.change', { hasText: '⚠ access' }).waitFor();
    await page.reload();
    await page.getByText('● not applied').waitFor();
    await shows(page, 'Schema', 'votes');
    assert.doesNotMatch(await textOf(page, 'Schema'), /@access/);
    assert.match((await applied()).sdl, /@access/);
    await discard();
  });

  test('an older draft is merged with what another admin has applied, and does not revert it', async () => {
    await edit('  votes: Int\n', '  votes: Int\n  mine: Int\n');
    await planned('Review.mine');
    await applyAsOther(RULE, '');
    await page.getByText('was applied after you started editing').waitFor();
    assert.equal(await page.locator('.change').count(), 0);
    assert.ok(await apply().isDisabled());
    await shot(page, 'schema-behind');
    await button(/^Merge version/).click();
    await planned('Review.mine');
    await apply().click();
    await page.getByRole('alert').getByText('is live').waitFor();
    assert.match((await applied()).sdl, /mine/);
    assert.doesNotMatch((await applied()).sdl, /@access/);

    await edit('mine: Int', 'mine: Int @index');
    await applyAsOther('mine: Int', 'mine: Int @default(value: 1)');
    await button(/^Merge version/).click();
    await page.getByText('The merge has 1 conflict.').waitFor();
    await page.getByRole('list', { name: 'Errors' }).waitFor();
    assert.match(await textOf(page, 'Schema'), /<<<<<<< your draft\n.*@index\n=======\n.*@default.*\n>>>>>>> version/);
    await discard();
  });

  test('each tab has its own drafts, and a new tab begins with the newest', async () => {
    const tab = async hash => (await open(await browser(), server, { hash, context: watched.context })).page;
    const other = await tab(TEXT);
    await shows(other, 'Schema', 'Review');
    await edit('type Review', '# first\ntype Review');
    await page.waitForResponse(response => response.request().postData()?.includes('# first'));
    await applyAsOther('type Review', '"Theirs."\ntype Review');
    await other.evaluate(() => dispatchEvent(new Event('focus')));
    await shows(other, 'Schema', 'Theirs');
    await write(other, 'Schema', '# second');
    await other.reload();
    await shows(other, 'Schema', '# second');
    await page.reload();
    await shows(page, 'Schema', '# first');

    await other.close();
    await button('Discard').click();
    const later = await tab(TEXT);
    await shows(later, 'Schema', '# second');
    await later.getByRole('button', { name: 'Discard' }).click();

    for (const [one, sql] of [
      [later, 'SELECT 1'],
      [page, 'SELECT 2'],
    ]) {
      await one.evaluate(() => location.assign('#/sql'));
      await write(one, 'SQL', sql);
    }
    await later.reload();
    await shows(later, 'SQL', 'SELECT 1');
    await later.close();
    await page.evaluate(to => location.assign(to), TEXT);
    await page.getByText('No changes.').waitFor();
  });

  test('a form that was open while another admin applied writes only its own change', async () => {
    await page.getByRole('button', { name: /^Review/ }).click();
    await page.getByRole('button', { name: /votes/ }).click();
    const form = page.getByRole('dialog');
    await form.getByLabel('Index', { exact: true }).check();
    await form.getByLabel('Unique').check();
    await applyAsOther('votes: Int', 'votes: Int @default(value: 7)');
    await page
      .getByRole('banner')
      .getByText(`v${(await applied()).version}`)
      .waitFor();
    await form.getByRole('button', { name: 'Write to the draft' }).click();
    await button(/^Merge version/).click();
    await shows(page, 'Schema', '<<<<<<<');
    assert.match(await textOf(page, 'Schema'), /votes: Int @unique\n=======\n {2}votes: Int @default\(value: 7\)/);
    await discard();
  });

  test('the columns of a file that have no name are named or skipped, and text that stays text says why', async () => {
    const buffer = Buffer.from(',Q1,sown,\nNorth,1,03/04/45,remark\nSouth,2,03/04/24,\n');
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button('From a file').click()]);
    await chooser.setFiles({ name: 'sales.csv', mimeType: 'text/csv', buffer });
    await page.getByLabel('Name of the column').fill('remark');
    await button('Use this name').click();
    await page.getByText('(no name) #1').waitFor();
    await page.getByLabel('Name of the column').fill('region');
    await shot(page, 'schema-unnamed');
    await button('Use this name').click();
    await page.getByText('sown stays text. Dates with a year that fits two centuries.').waitFor();
    await button(/^Apply v\d+ and import/).click();
    await page.getByText('Imported 2 new records.').waitFor();
    const { sales } = await server.data('{ sales(orderBy: { q1: ASC }) { nodes { region remark } } }');
    assert.deepEqual(sales.nodes, [
      { region: 'North', remark: 'remark' },
      { region: 'South', remark: null },
    ]);
  });

  test('the draft of a dropped database does not appear in a new one of its name', async () => {
    const change = name => server.admin(`mutation { ${name}Database(name: "shop") { name } }`);
    await change('create');
    await page.goto(`${server.url}/?db=shop${TEXT}`);
    await shows(page, 'Schema', 'Artist');
    await write(page, 'Schema', SCHEMA);
    await page.reload();
    await shows(page, 'Schema', 'Review');
    await watched.clean();

    await page.goto('about:blank');
    for (const name of ['drop', 'purge', 'create']) await change(name);
    await page.goto(`${server.url}/?db=shop${TEXT}`);
    await shows(page, 'Schema', 'Artist');
  });

  test('a rehearsal of the first rule warns of the key that it creates, and the tab uses it', async t => {
    const fresh = await new Server(SCHEMA.replace(RULE, '')).start();
    t.after(() => fresh.remove());
    const { page } = await open(await browser(), fresh, { hash: TEXT });
    await shows(page, 'Schema', 'Review');
    await write(page, 'Schema', SCHEMA);
    await page.getByRole('button', { name: 'Rehearse' }).click();
    await page.getByText('creates its first admin key').waitFor();
    await page.getByRole('button', { name: 'Copy and apply' }).click();
    await page.getByRole('alert').getByText('This tab uses it.').waitFor();
    await page.reload();
    await page.getByRole('banner').getByText('first-admin').waitFor();
  });

  test('the tab that applies the first rule stays an admin, with the key that the server creates', async t => {
    const fresh = await new Server().start();
    t.after(() => fresh.remove());
    const { page } = await open(await browser(), fresh, { hash: TEXT });
    await shows(page, 'Schema', 'Artist');
    await write(page, 'Schema', SCHEMA);
    await page.locator('.change', { hasText: 'Review' }).first().waitFor();
    await page.getByRole('button', { name: 'Apply v1' }).click();
    await page.getByText(/the server created an admin key.*admin-key/).waitFor();
    await page.reload();
    await page.getByText('version 1 is live', { exact: true }).waitFor();
    await page.getByRole('banner').getByText('first-admin').waitFor();
  });
});
