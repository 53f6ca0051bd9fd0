//! Copies of a database in a real browser: one from the Databases page, and the rehearsal of a schema change.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { closePages, handOver, takeOver } from './browser.mjs';
import { Server, shot, shows, write } from './stage.mjs';

const NOTES = 'type Note @collection {\n  id: ID!\n  text: String!\n  old: Int\n}\n';

describe('copies', () => {
  let server;
  const button = (scope, name) => scope.getByRole('button', { name, exact: true });
  const notesOf = async (name, field) => {
    const answer = await server.send(`/db/${name}/graphql`, { query: `{ notes { nodes { ${field} } } }` });
    return (await answer.json()).data?.notes.nodes.map(note => note[field]);
  };
  before(async () => {
    server = await new Server().start();
    await server.apply(NOTES);
    await server.data('mutation { createNotes(data: [{ text: "a", old: 1 }, { text: "a", old: 2 }]) { __typename } }');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('a copy shows its progress, and then has a card of its own', async () => {
    const watched = await takeOver(server, '#/databases');
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    await button(page, 'Copy main').click();
    await dialog.getByLabel('as of').fill('2020-01-01T00:00');
    await button(dialog, 'Copy').click();
    await dialog.getByText('no schema at that moment').waitFor();
    await shot(page, 'copy-dialog');
    await dialog.getByLabel('as of').fill('');
    // The server is done before the page can ask, so its answers are set back for a while.
    let isSetBack = true;
    await page.route('**/admin/graphql', async route => {
      if (!isSetBack) return route.fallback();
      const json = await (await route.fetch()).json();
      const progress = { copiedBytes: '1000000', totalBytes: '4000000' };
      for (const { copy } of [json.data?.active, json.data?.inactive].flatMap(some => some?.databases ?? []))
        if (copy) Object.assign(copy, { state: 'UNFINISHED', progress });
      await route.fulfill({ json });
    });
    await button(dialog, 'Copy').click();
    await page.getByText('Copying main: 1.0 MB of 4.0 MB').waitFor();
    assert.equal(await button(page, 'Quotas of main-copy').count(), 0);
    await shot(page, 'copy-progress');
    isSetBack = false;
    await button(page, 'Quotas of main-copy').waitFor();
    assert.deepEqual(await notesOf('main-copy', 'old'), [1, 2]);
    await button(page, 'Open to users').click();
    await button(dialog, 'Open to users').click();
    await page.getByText('It serves only admins and its own keys.').waitFor({ state: 'hidden' });
    await handOver(watched);
  });

  test('a rehearsal changes only its copy, and tells what the data refuses', async () => {
    const watched = await takeOver(server, '#/schema?view=text');
    const { page } = watched;
    const dialog = page.getByRole('dialog');
    const rehearse = async (sdl, cost) => {
      await write(page, 'Schema', sdl);
      await page.getByText(cost).first().waitFor();
      await button(page, 'Rehearse').click();
      await button(dialog, 'Copy and apply').click();
    };
    await shows(page, 'Schema', 'old');
    await rehearse(NOTES.replace('String!', 'String! @unique'), 'in background');
    await dialog.getByText('does not fit the schema').waitFor();
    await button(dialog, 'Delete the copy').click();
    await dialog.waitFor({ state: 'hidden' });

    await rehearse(NOTES.replace('old: Int', 'done: Boolean! @default(value: true)'), '✗ breaking');
    await dialog.getByText('rewrote or indexed 2 records').waitFor();
    await watched.accessible('rehearsal');
    await shot(page, 'copy-rehearsal');
    assert.deepEqual(await notesOf('main-rehearsal', 'done'), [true, true]);
    assert.deepEqual(await notesOf('main', 'old'), [1, 2]);
    await watched.clean();
    await watched.context.close();
  });
});
