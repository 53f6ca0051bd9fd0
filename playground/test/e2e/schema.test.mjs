//! The Schema page in a real browser against the real server: from an empty database to a changed schema.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages, handOver, takeOver } from './browser.mjs';
import { open, SCHEMES, Server, shot, shows, textOf, write } from './stage.mjs';

const TEXT = '#/schema?view=text';
const NOTE = 'type Note @collection {\n  id: ID!\n  text: String!\n}\n';

describe('schema', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server().start();
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('an empty database leads to a first collection, which can be queried without a reload', async () => {
    const watched = await open(chrome, server);
    const { page } = watched;
    await page.getByRole('link', { name: 'Start from the example' }).click();
    await page.getByRole('option', { name: 'Artist, history, new, change: safe, related to Album' }).waitFor();
    await page.getByRole('button', { name: 'Dry run' }).click();
    await page.getByText('This can be applied.').waitFor();
    await shot(page, 'schema-first-dark');
    await page.getByRole('button', { name: /Apply v1/ }).click();
    await page.getByText('Version 1 is live.').first().waitFor();
    await watched.accessible('next steps');
    await page.getByRole('region', { name: 'Next steps' }).getByRole('link', { name: 'Run a query' }).click();
    await write(page, 'Operation', 'mutation { createArtist(data: { name: "Nina" }) { artist { nam');
    await page.keyboard.press('Control+Space');
    await page.locator('.cm-tooltip-autocomplete li', { hasText: 'nameString!' }).first().waitFor();
    await write(
      page,
      'Operation',
      'mutation { createArtist(data: { name: "Nina", albums: { create: [{ title: "Silk" }] } }) { artist { id } } }',
    );
    await page.keyboard.press('Control+Enter');
    await page.locator('.status .ok').waitFor();
    assert.equal((await server.data('{ albums { totalCount } }')).albums.totalCount, 1);
    await watched.clean();
    await watched.context.close();
  });

  test('changes are marked by what they cost, errors stand in the text, and breaking ones need a word more', async () => {
    const watched = await takeOver(server, TEXT);
    const { page } = watched;
    await shows(page, 'Schema', 'Artist');
    const sdl = await textOf(page, 'Schema');
    await write(page, 'Schema', `${sdl}\ntype Broken @collection {\n  id: ID!\n  x: Nope\n}\n`);
    await page.locator('.errors li').first().waitFor();
    await page.locator('.cm-content[aria-label="Schema"] .cm-lintRange-error').first().waitFor();
    await page.reload();
    await page.locator('.cm-content[aria-label="Schema"] .cm-lintRange-error').first().waitFor();
    assert.ok(await page.getByRole('button', { name: 'Dry run' }).isDisabled());

    await write(page, 'Schema', sdl.replace('composer: String\n', 'composer: String @index\n  bpm: Int\n'));
    await page.getByText('in background').waitFor();
    await page.getByText('✓ safe').first().waitFor();
    await page.getByRole('tab', { name: 'Compare' }).click();
    await shows(page, 'Changes in the text', 'bpm');
    await shot(page, 'schema-compare-dark');
    await page.getByRole('tab', { name: 'Text' }).click();
    await page.getByRole('button', { name: /Apply v2/ }).click();
    await page.getByText('Version 2 is live.').first().waitFor();

    await write(page, 'Schema', sdl.replace('  composer: String\n', ''));
    await page.getByText('✗ breaking').first().waitFor();
    assert.ok(await page.getByRole('button', { name: /Apply v3/ }).isDisabled());
    await page.reload();
    await page.getByText('● not applied').waitFor();
    assert.ok(!(await textOf(page, 'Schema')).includes('composer'), 'a draft outlives a reload');
    await page.getByRole('button', { name: 'Discard' }).click();
    await page.getByText('No changes.').waitFor();
    await page.getByRole('tab', { name: 'Versions' }).click();
    await page.getByRole('button', { name: /^Version 1/ }).click();
    await page.getByText('✗ breaking').first().waitFor();
    await page.getByRole('button', { name: 'Discard' }).click();
    await handOver(watched);
  });

  test('what is written and not applied stays beside an index that is added, and comes back after it was discarded', async () => {
    const watched = await takeOver(server, TEXT);
    const { page } = watched;
    await shows(page, 'Schema', 'Artist');
    await write(page, 'Schema', `${await textOf(page, 'Schema')}\n${NOTE}`);
    const where = encodeURIComponent('{ milliseconds: { gte: 1 } }');
    await page.evaluate(filter => {
      location.hash = `#/data/Track?where=${filter}`;
    }, where);
    await page.getByRole('button', { name: 'Add index on milliseconds' }).click();
    await page.getByRole('option', { name: /^Track.*change: in background/ }).waitFor();
    await page.getByRole('tab', { name: 'Text' }).click();
    await shows(page, 'Schema', 'gte: 0 }) @index');
    const written = await textOf(page, 'Schema');
    assert.ok(written.includes('type Note'), written);
    await page.getByRole('button', { name: 'Discard' }).click();
    await page.getByText('No changes.').waitFor();
    await page.getByRole('button', { name: 'Undo' }).click();
    await shows(page, 'Schema', 'type Note');
    assert.equal(await textOf(page, 'Schema'), written);
    await page.getByRole('button', { name: 'Discard' }).click();
    await page.getByText('No changes.').waitFor();
    await handOver(watched);
  });

  test('breaking changes are accepted one by one, and what has only another name keeps its data', async () => {
    const watched = await takeOver(server, TEXT);
    const { page } = watched;
    await shows(page, 'Schema', 'Artist');
    const sdl = await textOf(page, 'Schema');
    const next = sdl
      .replace('title: String! @index', 'label: String! @index')
      .replace('milliseconds: Int!', 'length: Int!');
    await write(page, 'Schema', next);
    const change = name => page.locator('.change', { has: page.getByText(name, { exact: true }) });
    await change('Album.title').getByRole('button', { name: 'Renamed to label: keep the data' }).click();
    await shows(page, 'Schema', '@rename(from: "title")');
    await change('Album.title').waitFor({ state: 'detached' });
    const apply = page.getByRole('button', { name: /^Apply v/ });
    assert.ok(await apply.isDisabled());
    await watched.accessible('breaking changes');
    await shot(page, 'schema-accept-dark');
    for (const box of await page.getByLabel('Accept', { exact: true }).all()) {
      assert.ok(await apply.isDisabled());
      await box.check();
    }
    await apply.click();
    await page
      .getByText(/^Version \d+ is live/)
      .first()
      .waitFor();
    const { albums } = await server.data('{ albums { nodes { label } } }');
    assert.deepEqual(albums.nodes, [{ label: 'Silk' }]);
    await server.apply(sdl.replace('title: String!', 'title: String! @rename(from: "label")'), { force: true });
    await watched.clean();
    await watched.context.close();
  });

  test('directives and types are completed', async () => {
    const watched = await takeOver(server, TEXT);
    const { page } = watched;
    await shows(page, 'Schema', 'Artist');
    await write(page, 'Schema', 'type Note @coll');
    await page.keyboard.press('Control+Space');
    await page.locator('.cm-tooltip-autocomplete li', { hasText: '@collection' }).click();
    await page.keyboard.insertText(' {\n  id: ID!\n  text: Str');
    await page.keyboard.press('Control+Space');
    await page.locator('.cm-tooltip-autocomplete li', { hasText: 'String' }).click();
    assert.match(await textOf(page, 'Schema'), /type Note @collection \{\n {2}id: ID!\n {2}text: String/);
    await page.getByRole('button', { name: 'Discard' }).click();
    await shows(page, 'Schema', 'Artist');
    await handOver(watched);
  });

  for (const scheme of SCHEMES) {
    test(`axe finds nothing, ${scheme}`, async () => {
      const watched = await (scheme === 'dark' ? takeOver(server, TEXT) : open(chrome, server, { hash: TEXT, scheme }));
      const { page } = watched;
      await shows(page, 'Schema', 'Artist');
      await write(page, 'Schema', NOTE);
      await page.getByText('✗ breaking').first().waitFor();
      await watched.accessible('changes');
      await shot(page, `schema-${scheme}`);
      await page.getByRole('tab', { name: 'Compare' }).click();
      await shows(page, 'Changes in the text', 'Note');
      await watched.accessible('compare');
      await page.getByRole('tab', { name: 'Map' }).click();
      await page.getByRole('option', { name: /^Album.*removed, change: breaking/ }).click();
      await shot(page, `schema-removed-${scheme}`);
      await watched.accessible('removed collections on the map');
      await page.getByRole('tab', { name: 'Versions' }).click();
      await watched.accessible('versions');
      await watched.clean();
      await watched.context.close();
    });
  }

  /** Indexes so many new records, and returns whether the page showed how far that was before it was done. */
  async function showsProgress(t, rows) {
    const large = await new Server(NOTE).start();
    t.after(() => large.remove());
    const create = 'mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }';
    for (let from = 0; from < rows; from += 1000)
      await large.data(create, { data: Array.from({ length: 1000 }, (_, at) => ({ text: `note ${from + at}` })) });
    const watched = await open(chrome, large, { hash: TEXT });
    const { page } = watched;
    await shows(page, 'Schema', 'Note');
    await write(page, 'Schema', NOTE.replace('text: String!', 'text: String! @index'));
    await page.getByText('in background').waitFor();
    await page.locator('.foot').evaluate(foot => {
      window.told = '';
      new MutationObserver(() => {
        window.told += `${foot.textContent}\n`;
      }).observe(foot, { subtree: true, childList: true, characterData: true });
    });
    await page.getByRole('button', { name: /Apply v2/ }).click();
    const all = rows.toLocaleString('en');
    await page.getByText(`Version 2 is live. Indexed ${all} records.`).waitFor({ timeout: 120_000 });
    await page.getByText(`of ${all} written`).waitFor({ state: 'detached' });
    const told = await page.evaluate(() => window.told);
    await watched.clean();
    await watched.context.close();
    return new RegExp(`Note: [\\d,]+ of ${all} written`).test(told);
  }

  test('who applies an index to many records is told how far it is', async t => {
    // A release build indexes the first number before the page asks.
    assert.ok((await showsProgress(t, 10_000)) || (await showsProgress(t, 90_000)));
  });

  test('at 390 pixels it is usable', async () => {
    const watched = await open(chrome, server, { hash: TEXT, width: 390, height: 844 });
    const { page } = watched;
    await shows(page, 'Schema', 'Artist');
    await page.getByRole('tab', { name: 'Design' }).click();
    await page.getByText('No changes.').waitFor();
    assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 390);
    await shot(page, 'schema-narrow');
    await watched.accessible('narrow');
    await watched.context.close();
  });
});

test('a form removes an extension, or its braces, with the last thing in it', async context => {
  const server = await new Server(`${NOTE}
extend type Note @history(retain: "P30D")

extend type Note @index(fields: ["text"]) {
  pinned: Boolean
}

extend type Note {
  tag: Tag
}

type Tag @collection {
  id: ID!
}
`).start();
  context.after(() => closePages().then(() => server.remove()));
  const { page } = await open(await browser(), server, { hash: '#/schema' });
  const button = name => page.getByRole('button', { name, exact: true });
  const choose = name => page.getByRole('option', { name }).click({ position: { x: 30, y: 10 } });
  const submit = async name => {
    await button(name).click();
    await page.getByRole('dialog').waitFor({ state: 'detached', timeout: 3_000 });
  };
  const remove = () =>
    button('Remove…')
      .click()
      .then(() => submit('Remove from the draft'));

  await choose(/^Note,/);
  await button('Edit Note').click();
  await page.getByLabel('Name', { exact: true }).fill('Memo');
  await page.getByLabel('History, for time travel and undo').selectOption('');
  await submit('Write to the draft');
  await page.getByRole('button', { name: /^pinned / }).click();
  await remove();
  await choose(/^Tag,/);
  await button('Edit Tag').click();
  await remove();

  await page.getByRole('tab', { name: 'Text' }).click();
  const memo = NOTE.replace('Note @collection', 'Memo @collection @rename(from: "Note")');
  assert.equal(await textOf(page, 'Schema'), `${memo}\nextend type Memo @index(fields: ["text"])\n`);
});
