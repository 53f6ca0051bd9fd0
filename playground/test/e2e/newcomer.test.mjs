//! What somebody does who sees the page for the first time, beside a shop that is served already: nothing but what is
//! to be seen on it.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, SHOP, shot, shows } from './stage.mjs';

const MUSIC = `
type Album @collection {
  id: ID!
  albumId: Int! @unique
  title: String! @index
  tracks: [Track!]! @relation(inverse: "album")
}

type Track @collection {
  id: ID!
  trackId: Int! @unique
  name: String! @index
  composer: String
  milliseconds: Int
  album: Album @relation(inverse: "tracks")
}
`;

/** As other databases export them: a row names the row that it belongs to by its number. */
const ALBUMS = [1, 2].map(at => ({ album_id: at, title: `Album ${at}` }));
const TRACKS = Array.from({ length: 150 }, (_, at) => ({
  track_id: at + 1,
  name: `Track ${at + 1}`,
  album_id: (at % 2) + 1,
  genre_id: 1,
  composer: at % 3 ? 'Somebody' : null,
  milliseconds: 200_000 + at,
}));

describe('a newcomer', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('declares collections, imports tracks, asks for them with their albums, sees the plan, and edits one', async () => {
    const watched = await open(chrome, server, { scheme: 'light', width: 1280, height: 800 });
    const { page } = watched;
    const button = name => page.getByRole('button', { name, exact: true });
    await shows(page, 'Operation', 'nodes');

    await page.getByRole('link', { name: 'Schema' }).click();
    await page.getByRole('tab', { name: 'Text' }).click();
    await shows(page, 'Schema', 'Customer');
    await page.locator('.cm-content[aria-label="Schema"]').click();
    await page.keyboard.press('Control+End');
    await page.keyboard.insertText(MUSIC);
    await page.getByText('✓ safe').first().waitFor();
    await page.getByRole('button', { name: /^Apply v2/ }).click();
    await page.getByText('Version 2 is live.').first().waitFor();
    await page.locator(':focus', { hasText: /^Apply v3/ }).waitFor();

    await page.getByRole('link', { name: 'Data', exact: true }).click();
    for (const [name, rows] of Object.entries({ Album: ALBUMS, Track: TRACKS })) {
      await button(name).click();
      await page.getByText(`No ${name.toLowerCase()}s yet.`).waitFor();
      await watched.accessible(`${name} without records`);
      await button('Import a file').click();
      const buffer = Buffer.from(rows.map(row => JSON.stringify(row)).join('\n'));
      await page.locator('input[type=file]').setInputFiles({ name: 'a.jsonl', mimeType: 'application/json', buffer });
      await page.getByRole('heading', { name: 'Preview' }).waitFor();
      await shot(page, `newcomer-import-${name}`);
      if (name === 'Track') {
        await page.getByText('Choose a field of Track for genre_id, or skip it.').waitFor();
        await button('Skip 1 column').click();
      }
      await page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).click();
      await page.getByText(`${rows.length} new records`).waitFor();
      await button('Close').click();
    }

    await page.getByRole('link', { name: 'Query' }).click();
    await button('New tab').click();
    await page.locator('[role=tab][aria-selected=true]', { hasText: 'untitled' }).waitFor();
    await page.locator('.cm-content[aria-label="Operation"]').click();
    await page.keyboard.insertText(
      '{ tracks(first: 3, where: { name: { eq: "Track 7" } }) { nodes { name album { title } } } }',
    );
    await page.keyboard.press('Control+Enter');
    await shows(page, 'Result', '"Album 1"');
    await page.getByRole('tab', { name: 'Plan' }).click();
    await page.locator('table[aria-label="Plan"]').getByText('index name on Track').waitFor();
    await shot(page, 'newcomer-plan');

    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await button('Track').click();
    await page.getByRole('gridcell', { name: 'Track 7', exact: true }).dblclick();
    await page.locator('.cell textarea').waitFor();
    await page.keyboard.press('Control+a');
    await page.keyboard.type('My song');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Committed 1 change.').waitFor();
    const { track } = await server.data('{ track(by: { trackId: 7 }) { name album { albumId } } }');
    assert.deepEqual(track, { name: 'My song', album: { albumId: 1 } });
    await page.getByRole('link', { name: 'Live' }).click();
    await page.getByText('No subscription yet').waitFor();
    // Sooner than the message goes by itself.
    await button('Undo').waitFor({ state: 'detached', timeout: 5_000 });
    await watched.clean();
    await watched.context.close();
  });

  test('begins with an empty database, and adds the first album together with its artist', async () => {
    const empty = await new Server().start();
    try {
      const watched = await open(chrome, empty, { width: 1024, height: 720 });
      const { page } = watched;
      const button = name => page.getByRole('button', { name, exact: true });
      await page.getByRole('link', { name: 'Start from the example' }).click();
      await page.getByRole('button', { name: /^Apply v1/ }).click();
      await page.getByRole('link', { name: 'Add records' }).click();
      await button('Album').click();
      await button('Add a record').click();
      await page.getByLabel('title String!').fill('Baltimore');
      await page.getByRole('combobox', { name: 'artist' }).fill('Nina Simone');
      await page.getByRole('option', { name: 'Create Nina Simone' }).waitFor();
      await watched.accessible('a record that is to be');
      await shot(page, 'newcomer-related');
      await page.keyboard.press('Enter');
      await button('Add to pending changes').click();
      await page.getByRole('button', { name: /^Commit/ }).click();
      await page.getByRole('link', { name: 'Nina Simone' }).waitFor();
      const { albums } = await empty.data('{ albums { nodes { title artist { name } } } }');
      assert.deepEqual(albums.nodes, [{ title: 'Baltimore', artist: { name: 'Nina Simone' } }]);
      await watched.clean();
      await watched.context.close();
    } finally {
      await empty.remove();
    }
  });
});
