//! Subscriptions, time travel and restores, against a real server.

import assert from 'node:assert/strict';
import { afterEach, before, beforeEach, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, row, Server, shot, shows, textOf, write } from './stage.mjs';

const PLANTS = `
type Plant @collection @history(retain: "P30D")
  @access(to: [READ, SUBSCRIBE], role: "buyer", where: { stock: { gt: 0 } }) {
  id: ID!
  name: String! @unique
  stock: Int!
}`;

const TASKS = `
type Project @collection @history { id: ID! name: String! @unique }
type Task @collection @history {
  id: ID!
  title: String! @unique
  updatedAt: DateTime! @updatedAt
  project: Project @relation(onDelete: SET_NULL)
}
type Ticket @collection @history @ttl(field: "issuedAt", after: "PT1H") {
  id: ID!
  name: String! @unique
  issuedAt: DateTime
}`;

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const state = (page, hasText) => page.getByRole('status', { name: 'Subscription' }).filter({ hasText }).waitFor();
const visit = (page, name) => page.getByRole('link', { name, exact: true }).click();
const run = page => page.getByRole('button', { name: /^Run/ }).click();

async function inspect(watched, name) {
  await shot(watched.page, `live-${name}`);
  await watched.accessible(name);
}

async function travel(page, moment) {
  await page.getByLabel('As of').fill(moment);
  await page.keyboard.press('Enter');
}

describe('live data and the past', () => {
  let chrome;
  let server;
  before(async () => {
    chrome = await browser();
  });
  beforeEach(async () => {
    server = await new Server(PLANTS).start();
  });
  afterEach(async () => {
    await closePages();
    await server.remove();
  });

  async function post(path, query, variables) {
    const { data, errors } = await (
      await server.send(path, { query, variables }, server.key ?? server.firstAdminKey)
    ).json();
    assert.equal(errors, undefined);
    return data;
  }
  const commit = async (field, prefix = '') =>
    (await post(`${prefix}/graphql`, `mutation { done: ${field} { commit { version } } }`)).done.commit.version;
  const create = (name, stock, prefix) => commit(`createPlant(data: { name: "${name}", stock: ${stock} })`, prefix);
  const update = (name, stock) => commit(`updatePlant(by: { name: "${name}" }, data: { stock: ${stock} })`);
  const remove = name => commit(`deletePlant(by: { name: "${name}" })`);

  test('a stream shows every change once over a stop and a restart; a live query flashes changed rows', async () => {
    const watched = await open(chrome, server, { hash: '#/live', animates: true });
    const { page } = watched;
    await button(page, 'Changes').click();
    await state(page, 'connected');
    await create('Fern', 3);
    await row(page, 'CREATED').waitFor();
    await button(page, 'Stop').click();
    await update('Fern', 4);
    await button(page, 'Resume').click();
    await row(page, 'stock 3 → 4').waitFor();
    await server.stop();
    await state(page, 'reconnecting');
    await server.start();
    await create('Moss', 9);
    await remove('Fern');
    await row(page, 'DELETED').waitFor();
    assert.deepEqual(await page.locator('tbody b').allTextContents(), ['DELETED', 'CREATED', 'UPDATED', 'CREATED']);
    await inspect(watched, 'log');
    await page.setViewportSize({ width: 390, height: 844 });
    const { x, width } = await row(page, 'stock 3 → 4').locator('ins').first().boundingBox();
    assert.ok(x + width <= 390, 'a phone shows the new value');
    await page.setViewportSize({ width: 1440, height: 900 });

    await create('Ivy', 1);
    await button(page, 'Live query').click();
    await page.getByRole('button', { name: 'Live query', pressed: true }).waitFor();
    await row(page.getByRole('table', { name: 'Live result' }), 'Ivy').waitFor();
    await page.evaluate(() => {
      window.flashed = [];
      addEventListener(
        'animationstart',
        ({ target }) => target.cells && window.flashed.push(target.cells[1].textContent),
      );
    });
    for (const times of [1, 2]) {
      await update('Moss', times);
      await page.waitForFunction(count => window.flashed.length >= count, times);
    }
    assert.deepEqual(await page.evaluate(() => window.flashed), ['Moss', 'Moss']);
    await inspect(watched, 'table');
    await watched.clean('net::ERR_', '503');
  });

  test('the Query page subscribes with its key, database, view and variables', async () => {
    await server.createKey('root', 'admin');
    await server.admin('mutation { createDatabase(name: "nursery") { __typename } }');
    await post('/db/nursery/admin/graphql', 'mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename } }', {
      sdl: PLANTS,
    });
    const watched = await open(chrome, server, { hash: `?db=nursery#key=${server.key}`, scheme: 'light' });
    const { page } = watched;
    await shows(page, 'Operation', 'nodes');
    await button(page, 'View as').click();
    await button(page, 'buyer').click();
    await page.getByText('Viewing as role').waitFor();
    await write(page, 'Operation', 'subscription { nothing }');
    await run(page);
    await state(page, 'failed');
    await page.getByText('GRAPHQL_VALIDATION_FAILED').waitFor();
    await write(
      page,
      'Operation',
      'subscription ($kinds: [ChangeKind!]!) { plantChanges(kinds: $kinds) { kind plant { name } } }',
    );
    await write(page, 'Variables', '{ "kinds": ["CREATED"] }');
    await run(page);
    await state(page, 'connected');
    await create('Elsewhere', 1);
    await create('Sold out', 0, '/db/nursery');
    await create('Fern', 3, '/db/nursery');
    await row(page, 'Fern').waitFor();
    assert.equal(await row(page, 'CREATED').count(), 1);
    await inspect(watched, 'query');
    await watched.clean();
  });

  test('time travel reads an older schema, refuses writes, and brings back a deleted record', async () => {
    const first = await create('Fern', 3);
    await remove('Fern');
    await server.apply(PLANTS.replace('stock: Int!', 'stock: Int! colour: String'));
    await create('Moss', 9);
    const watched = await open(chrome, server);
    const { page } = watched;
    await shows(page, 'Operation', 'nodes');
    await write(page, 'Operation', '{ plants { nodes { name } } }');
    await button(page, 'Time travel').click();
    await page.getByLabel('As of').waitFor();
    await run(page);
    await shows(page, 'Result', 'Moss');
    await travel(page, first);
    await shows(page, 'Result', 'Fern');
    assert.doesNotMatch(await textOf(page, 'Result'), /Moss/);
    await write(page, 'Operation', 'mutation { deletePlant(by: { name: "Moss" }) { deletedId } }');
    await run(page);
    await page.getByText('The past is read-only').waitFor();

    await visit(page, 'Data');
    await row(page, 'Fern').waitFor();
    await travel(page, '2200-01-01');
    await page.getByRole('alert').filter({ hasText: 'future' }).waitFor();
    assert.equal(await row(page, 'Fern').count(), 0);
    await travel(page, first);
    await row(page, 'not in the schema then').getByRole('button').click();
    for (const name of ['New', 'Delete', 'Export']) assert.equal(await button(page, name).count(), 0);
    await inspect(watched, 'past');
    await button(page, 'Restore…').click();
    await page.getByText('The record was deleted.').waitFor();
    await button(page, 'Restore').click();
    await row(page, 'Moss').waitFor();
    assert.deepEqual((await server.data('{ plant(by: { name: "Fern" }) { stock } }')).plant, { stock: 3 });
    await watched.clean('status of 4');
  });

  test('a restore shows its diff first, and again if the record changes meanwhile', async () => {
    await create('Fern', 3);
    for (let stock = 24; stock >= 4; stock -= 1) await update('Fern', stock);
    const watched = await open(chrome, server, { hash: '#/data/Plant', scheme: 'light' });
    const { page } = watched;
    await row(page, 'Fern').getByRole('button').click();
    await page.getByRole('tab', { name: 'Versions' }).click();
    await button(page, 'Show older').click();
    await button(page.getByRole('article').filter({ hasText: 'CREATED' }), 'Restore…').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('row', { name: 'stock 4 3' }).waitFor();
    await inspect(watched, 'restore');
    await update('Fern', 5);
    await button(dialog, 'Restore').click();
    await dialog.getByRole('row', { name: 'stock 5 3' }).waitFor();
    await button(dialog, 'Restore').click();
    await page.getByRole('article').first().filter({ hasText: 'stock 5 → 3' }).waitFor();
    await page.setViewportSize({ width: 390, height: 844 });
    await inspect(watched, 'versions');
    await button(page.getByRole('article').filter({ hasText: 'stock 5 → 4' }), 'View as of then').click();
    await row(page.getByRole('region', { name: 'Record', exact: true }).first(), 'stock4').waitFor();
    await shot(page, 'live-narrow');
    await watched.clean();
  });

  async function openVersions(page, name) {
    await row(page, name).getByRole('button').first().click();
    await page.getByRole('tab', { name: 'Versions' }).click();
  }
  const version = (page, hasText) => page.getByRole('article').filter({ hasText });

  test('a relation is shown by name, before the stamp; a displayed time leads to its version', async () => {
    await server.apply(PLANTS + TASKS);
    await commit('createProjects(data: [{ name: "home" }, { name: "work" }])');
    await commit('createTask(data: { title: "milk", project: { connect: { name: "home" } } })');
    const watched = await open(chrome, server, { hash: '#/live' });
    const { page } = watched;
    await page.getByLabel('Collection').selectOption('Task');
    await state(page, 'connected');
    await commit('updateTask(by: { title: "milk" }, data: { project: { connect: { name: "work" } } })');
    assert.match(await row(page, 'UPDATED').getByRole('cell').last().textContent(), /^project home → workupdatedAt /);
    await button(page, 'Show change 1').click();
    await page.getByRole('dialog').getByText('project home → work').waitFor();
    await inspect(watched, 'change');
    await page.keyboard.press('Escape');

    await page.evaluate(() => location.assign('#/data/Task'));
    await openVersions(page, 'milk');
    await button(version(page, 'CREATED'), 'Restore…').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('row', { name: 'project work home' }).waitFor();
    await row(dialog, /^updatedAt.*set by the commit$/).waitFor();
    await inspect(watched, 'relation');
    await button(dialog, 'Cancel').click();
    await commit('deleteProject(by: { name: "home" })');
    await button(version(page, 'CREATED'), 'Restore…').click();
    await dialog.getByRole('row', { name: 'project work null (home is gone)' }).waitFor();
    await button(dialog, 'Cancel').click();

    const timeOf = async kind => (await version(page, kind).locator('time').getAttribute('title')).split(',')[0];
    const times = { home: await timeOf('CREATED'), work: await timeOf(/^UPDATED/) };
    await button(page, 'Time travel').click();
    for (const [project, time] of Object.entries(times)) {
      await travel(page, time);
      await row(page.getByRole('grid', { name: 'Task' }), project).waitFor();
      assert.ok((await page.getByLabel('As of').inputValue()).endsWith(time.slice(-10, -1)));
    }
    await inspect(watched, 'copied-time');
    await watched.clean();
  });

  test('an expired version is restored with a new expiry, and none is current once the record is gone', async () => {
    const issuedAt = '2200-01-01T00:00:00.000001Z';
    const ticket = async () => (await server.data('{ ticket(by: { name: "day" }) { issuedAt } }')).ticket;
    await server.apply(PLANTS + TASKS);
    await commit('createTicket(data: { name: "day" })');
    const context = await chrome.newContext({ timezoneId: 'Europe/Berlin' });
    const watched = await open(chrome, server, { hash: '#/data/Ticket', context });
    const { page } = watched;
    await openVersions(page, 'day');
    await version(page, 'current').waitFor();
    await commit('updateTicket(by: { name: "day" }, data: { issuedAt: "2020-01-01T00:00:00Z" })');
    await version(page, 'EXPIRED').waitFor();
    await page.getByText('This record no longer exists.').waitFor();
    assert.equal(await version(page, 'current').count(), 0);

    const dialog = page.getByRole('dialog');
    const restoreExpired = async () => {
      await button(version(page, 'null → 2020').last(), 'Restore…').click();
      await dialog.getByText('This version expired at 2020-01-01 02:00:00.').waitFor();
    };
    const confirm = async () => {
      await button(dialog, 'Restore').click();
      await dialog.waitFor({ state: 'detached' });
    };
    await restoreExpired();
    await dialog.getByLabel('Never expires', { exact: true }).uncheck();
    await dialog.getByLabel('New expiry').fill('2021-01-01');
    await button(dialog, 'Restore').click();
    await dialog.getByText('The new expiry has passed.').waitFor();
    await dialog.getByLabel('New expiry').fill('2200-01-01 02:00:00.000001');
    await inspect(watched, 'expired');
    await confirm();
    assert.deepEqual(await ticket(), { issuedAt });
    await version(page, 'current').filter({ hasText: issuedAt }).waitFor();

    await restoreExpired();
    await confirm();
    assert.deepEqual(await ticket(), { issuedAt }, 'a living record keeps its expiry');
    await restoreExpired();
    await dialog.getByLabel('Never expires').check();
    await page.setViewportSize({ width: 390, height: 844 });
    await inspect(watched, 'expired-narrow');
    await confirm();
    assert.deepEqual(await ticket(), { issuedAt: null });
    await watched.clean();
  });
});
