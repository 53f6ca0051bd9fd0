//! The map and its forms with 200 related collections, one of 500 fields; and on a phone.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, SHOP, shot, TASK_MS_MAX, watchTasks } from './stage.mjs';

/** How long the page may work at a stretch while somebody types or scrolls. */
const WORK_MS_MAX = 100;
const COLLECTIONS = 200;

/** With its id and two references, Item7 has as many fields as a collection can have. */
const fieldsOf = at => Array.from({ length: at === 7 ? 497 : 6 }, (_, field) => `  value${field}: Int\n`).join('');
/** A tree, and a reference across it from every second collection. */
const SCHEMA = Array.from(
  { length: COLLECTIONS },
  (_, at) =>
    `type Item${at} @collection {\n  id: ID!\n${fieldsOf(at)}  parent: Item${at >> 2}\n${at % 2 ? `  other: Item${(at * 37) % COLLECTIONS}\n` : ''}}\n`,
).join('\n');

describe('large and small maps', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SCHEMA).start();
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('200 collections are laid out, moved, found and changed without a long task', async t => {
    const longestOpening = await watchTasks(chrome);
    const watched = await open(chrome, server, { hash: '#/schema' });
    const { page } = watched;
    // A build for tests on a busy machine takes long to count and to compare 200 collections.
    page.setDefaultTimeout(120_000);
    const map = page.getByRole('listbox', { name: 'Map of the schema' });
    await page.locator('.map-card', { hasText: /^Item199, 0 records/ }).waitFor();
    assert.equal(await page.locator('.map-card').count(), COLLECTIONS);
    const opening = await longestOpening();
    await shot(page, 'large-map');
    await watched.accessible('200 collections');
    await page.getByLabel('Fields', { exact: true }).check();
    await page.locator('#map-Item7', { hasText: '484 more fields' }).waitFor();

    // Selectors by role take long in a large page, and would be measured too.
    const find = await page.getByRole('searchbox').elementHandle();
    const frame = await map.elementHandle();
    const longestMoving = await watchTasks(chrome);
    await page.mouse.move(500, 400);
    for (let step = 0; step < 8; step++) await page.mouse.wheel(0, -100);
    await page.mouse.down();
    await page.mouse.move(200, 200, { steps: 10 });
    await page.mouse.up();
    for (const key of ['Home', 'ArrowRight', 'ArrowDown', 'ArrowRight']) await frame.press(key);
    await find.focus();
    await page.keyboard.type('value496');
    await page.keyboard.press('Enter');
    await page.locator('#map-Item7[aria-selected=true]').waitFor();
    const moving = await longestMoving();
    await shot(page, 'large-map-near');

    await page.locator('.design-list button', { hasText: 'value496' }).click();
    await page.locator('dialog input:focus').selectText();
    const longestTyping = await watchTasks(chrome);
    await page.keyboard.type('nickname');
    await page.locator('.sdl-consequences', { hasText: 'nickname' }).waitFor();
    const typing = await longestTyping();
    await page.keyboard.press('Enter');
    await page.locator('#map-Item7 [data-field=nickname][data-tone]').waitFor();
    t.diagnostic(`longest task: opening ${opening} ms, moving ${moving} ms, typing ${typing} ms`);
    assert.ok(opening < TASK_MS_MAX, `the page stood still for ${opening} ms when it opened`);
    assert.ok(Math.max(moving, typing) < WORK_MS_MAX, `moving took ${moving} ms, and typing ${typing} ms`);
    await watched.clean();
  });

  test('at 390 pixels a field is added by its form, and applied', async () => {
    await server.apply(SHOP, { force: true });
    const watched = await open(chrome, server, { hash: '#/schema', width: 390, height: 844, scheme: 'light' });
    const { page } = watched;
    await page.getByRole('option', { name: /^Review/ }).click();
    await shot(page, 'map-narrow');
    await watched.accessible('a narrow map');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Add a field' }).click();
    await page.getByLabel('Name', { exact: true }).fill('reply');
    await page.getByRole('list', { name: 'Consequences' }).waitFor();
    await shot(page, 'map-narrow-form');
    await watched.accessible('a narrow form');
    await page.keyboard.press('Enter');
    await page.getByRole('tab', { name: 'Schema' }).click();
    await page.getByRole('button', { name: 'Review 1 change' }).click();
    await shot(page, 'map-narrow-changes');
    await page.getByRole('button', { name: 'Apply v3' }).click();
    await page.getByText('Version 3 is live.').first().waitFor();
    await watched.clean();
  });
});
