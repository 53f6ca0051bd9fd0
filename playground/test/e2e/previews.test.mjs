//! Undo, Restore, Delete and pending changes write what they show, where a trigger adds to their writes.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, row, Server, shot } from './stage.mjs';

const SDL = `
type Account @collection @history {
  id: ID!
  name: String! @unique
  balance: Int! @default(value: 0)
  payments: [Payment!]! @relation(inverse: "account")
}
type Payment @collection @history @trigger(run: "book") {
  id: ID!
  name: String! @unique
  amount: Int!
  updatedAt: DateTime! @updatedAt
  account: Account! @relation(inverse: "payments")
  tags: [Tag!]! @relation
}
type Tag @collection @history { id: ID! name: String! @unique }`;

const MODULE = `export async function book(changes, tx) {
  for (const { before, after } of changes) {
    await tx.admin('mutation ($id: ID!, $by: Int!) { updateAccount(by: { id: $id }, increment: { balance: $by }) { __typename } }',
      { id: (after ?? before).account.id, by: (after?.amount ?? 0) - (before?.amount ?? 0) });
    tx.later('receipt', null, 'P1D');
  }
}
export function receipt() {}`;

const button = (scope, name) => scope.getByRole('button', { name, exact: true });

describe('previews', () => {
  let server;
  let watched;
  let page;
  let dialog;
  before(async () => {
    server = await new Server().start();
    const apply = `mutation ($sdl: String!, $text: String!) {
      applySchema(sdl: $sdl, functions: { name: "app.js", text: $text }) { __typename } }`;
    assert.equal((await server.admin(apply, { sdl: SDL, text: MODULE })).applySchema.__typename, 'AppliedSchema');
    await commit('createAccount(data: { name: "Ann" })');
    await pay('rent', 100);
    watched = await open(await browser(), server, { hash: '#/data/Payment' });
    page = watched.page;
    dialog = page.getByRole('dialog');
  });
  after(async () => {
    await closePages();
    await server.remove();
  });

  const commit = async field => (await server.data(`mutation { f: ${field} { commit { version } } }`)).f.commit.version;
  const pay = (name, amount) =>
    commit(`createPayment(data: { name: "${name}", amount: ${amount}, account: { connect: { name: "Ann" } } })`);
  const update = data => commit(`updatePayment(by: { name: "rent" }, data: ${data})`);
  const setBalance = balance => commit(`updateAccount(by: { name: "Ann" }, data: { balance: ${balance} })`);
  const balance = async () => (await server.data('{ account(by: { name: "Ann" }) { balance } }')).account.balance;
  const tags = async () =>
    (await server.data('{ payment(by: { name: "rent" }) { tags { nodes { name } } } }')).payment.tags.nodes;
  const jobs = async () => Number((await server.admin('{ jobStatus { waiting } }')).jobStatus.waiting);
  const rent = () => row(page.getByRole('grid', { name: 'Payment' }), 'rent');

  async function inspect(name) {
    await shot(page, `previews-${name}`);
    await watched.accessible(name);
  }

  async function undo(version, shown) {
    await button(page, 'Time travel').click();
    await page.getByLabel('As of').fill(version);
    await page.keyboard.press('Enter');
    await page.getByRole('region', { name: 'Time travel' }).getByTitle(`version ${version}`).waitFor();
    await button(page, 'Undo this commit…').click();
    await dialog.getByText(shown).waitFor();
    await inspect('undo');
    await button(dialog, 'Undo').click();
    await page.getByLabel('As of').waitFor({ state: 'detached' });
  }

  test('an undo stores the balance that it shows, queues no job, and keeps later links', async () => {
    const second = await pay('lunch', 30);
    const queued = await jobs();
    await undo(second, 'balance 130 → 100');
    assert.deepEqual([await balance(), await jobs()], [100, queued]);

    const raised = await update('{ amount: 110 }');
    await update('{ tags: { create: { name: "late" } } }');
    await undo(raised, 'balance 110 → 100');
    assert.deepEqual([await balance(), await tags()], [100, [{ name: 'late' }]]);
  });

  test('a restore shows what its trigger writes, and again if that changes', async () => {
    await update('{ amount: 120 }');
    await rent().getByRole('button').first().click();
    await page.getByRole('tab', { name: 'Versions' }).click();
    await page.getByRole('article').filter({ hasText: 'links of tags' }).waitFor();
    await button(page.getByRole('article').filter({ hasText: 'CREATED' }), 'Restore…').click();
    await dialog.getByRole('row', { name: 'amount 120 100' }).waitFor();
    await dialog.getByRole('row', { name: 'tags late' }).waitFor();
    await dialog.getByText('balance 120 → 100').waitFor();
    await dialog.getByText('It queues the job receipt.').waitFor();
    await inspect('restore');
    await setBalance(220);
    await button(dialog, 'Restore').click();
    await dialog.getByText('balance 220 → 200').waitFor();
    assert.equal(await balance(), 220);
    await button(dialog, 'Restore').click();
    await dialog.waitFor({ state: 'detached' });
    assert.deepEqual([await balance(), await tags()], [200, []]);
  });

  test('a delete shows its trigger, and its commit stops until the user has seen what it writes now', async () => {
    await page.getByRole('tab', { name: 'Fields' }).click();
    await page.getByRole('article').first().waitFor({ state: 'detached' });
    await button(page, 'Delete').click();
    await dialog
      .getByRole('listitem')
      .filter({ hasText: /Ann by a triggerbalance 200 → 100/ })
      .waitFor();
    await inspect('delete');
    await button(dialog, 'Delete on next commit').click();
    const preview = page.getByRole('region', { name: 'What the commit writes' });
    await preview.getByText('balance 200 → 100').waitFor();
    await setBalance(300);
    await page.getByRole('button', { name: /^Commit/ }).click();
    await preview.getByText('balance 300 → 200').waitFor();
    await page.getByRole('alert').filter({ hasText: 'more than you entered' }).waitFor();
    await inspect('pending');
    assert.equal(await balance(), 300);
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Committed 1 change.').waitFor();
    assert.equal(await balance(), 200);
    await watched.clean();
  });

  test('the preview of a change follows its record when another client writes another field', async () => {
    await page.evaluate(() => location.assign('#/data/Account'));
    await row(page, 'Ann').getByRole('button').first().click();
    await page.getByLabel('name String').fill('Annabel');
    await setBalance(7);
    await page.reload();
    await page.locator('.pending').getByText('Annabel').waitFor();
    assert.match(await page.getByRole('button', { name: /^Preview:/ }).textContent(), /Preview: 1 record$/);
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.locator('.pending').waitFor({ state: 'detached' });
    const { accounts } = await server.data('{ accounts { nodes { name balance } } }');
    assert.deepEqual(accounts.nodes, [{ name: 'Annabel', balance: 7 }]);
    await watched.clean();
  });
});
