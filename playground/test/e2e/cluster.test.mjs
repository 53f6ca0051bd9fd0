//! The Cluster page: on a single node, for each kind of caller, and through the life of a cluster of four processes.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { Cluster, until } from './nodes.mjs';
import { open, Server, shot } from './stage.mjs';

const NOTES = 'type Note @collection { id: ID! text: String! }';

const button = (page, name) => page.getByRole('button', { name, exact: true });
const finding = (page, text) => page.getByRole('status', { name: 'Findings' }).getByText(text).waitFor();
const row = (page, node) => page.getByRole('row', { name: new RegExp(`^(node )?${node} `) });
const cells = (page, node, cell) => page.getByRole('img', { name: `Node ${node}.` }).locator(`[data-cell=${cell}]`);

async function signIn(server, key, options) {
  const watched = await open(await browser(), server, { hash: `#key=${key}`, ...options });
  if (options?.width) await button(watched.page, 'More pages').click();
  await watched.page.getByRole('link', { name: 'Cluster' }).click();
  return watched;
}

test('a single node is shown without actions, and only to callers that may see it', async context => {
  const server = await new Server(NOTES).start();
  context.after(() => server.remove());
  const watched = await open(await browser(), server, { hash: '#/cluster' });
  const { page } = watched;
  await finding(page, 'One node holds all data.');
  await row(page, 1).getByText('leader').waitFor();
  await page.getByText('First restart this server with').waitFor();
  assert.equal(await page.getByRole('main').getByRole('button').count(), 0);
  await shot(page, 'cluster-single');
  await watched.clean();

  await server.createKey('root', 'admin');
  const databaseKey = await server.createKey('owner', 'admin');
  await page.getByRole('main').getByRole('button', { name: 'Sign in' }).click();
  assert.equal(await page.getByRole('table').count(), 0);
  await page.getByLabel('API key or JWT').fill(databaseKey);
  await page.keyboard.press('Enter');
  await page.getByText('You are signed in as owner').waitFor();
  await page.getByRole('heading', { name: 'The Cluster page needs a cluster admin or monitor key' }).waitFor();
  await watched.clean('401');
  await watched.context.close();
});

describe('a cluster', () => {
  // Slow copies can be seen under way.
  const cluster = new Cluster(NOTES, ['--checkpoint-bytes-per-second-max', String(1 << 20)]);
  let first;
  let watched;
  let page;
  let dialog;
  const shards = async () => (await first.admin('{ shards { replicas paused settled } }')).shards;
  /** Opens a dialog, reads a consequence, and agrees. */
  const confirm = async (opener, consequence, action = opener) => {
    await button(page, opener).click();
    await dialog.getByText(consequence).waitFor();
    await button(dialog, action).click();
  };

  before(async () => {
    first = await cluster.add('a');
    const notes = Array.from({ length: 50 }, (_, at) => ({ text: `${at} `.padEnd(16_000, 'x') }));
    for (let batch = 0; batch < 8; batch += 1)
      await first.data('mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }', {
        data: notes,
      });
    await first.createKey('root', 'admin');
    for (const zone of ['b', 'c']) await cluster.add(zone);
    watched = await signIn(first, first.key);
    page = watched.page;
    dialog = page.getByRole('dialog');
  });
  after(async () => {
    await closePages();
    await cluster.remove();
  });

  test('shows its nodes, and a refusal in the dialog that asked', async () => {
    await finding(page, 'All 3 nodes respond.');
    assert.match(await row(page, 3).innerText(), /● up\s+c\s+\d+\s+64\s/);
    assert.equal(await cells(page, 2, 'held').count(), 64);
    await page.getByRole('spinbutton', { name: 'Shard' }).fill('63');
    await page.getByText('Held: nodes 1, 2 and 3.').waitFor();
    await confirm('Pause moves', 'Copies under way are completed.');
    await dialog.getByRole('alert').getByText('no shards move').waitFor();
    await page.keyboard.press('Escape');
    assert.equal((await shards()).paused, false);
  });

  test('the overview counts writes and shows an election while the leader is killed', async () => {
    await first.admin('mutation { transferLeadership(to: 3) { __typename } }');
    await page.getByRole('link', { name: 'Overview' }).click();
    const events = page.getByRole('log', { name: 'Events' });
    const tally = async name => Number(await page.locator(`dt:text-is("${name}") + dd`).innerText());
    await events.getByText('Node 3 is elected').waitFor();
    await button(page, 'Start test writes').click();
    await dialog.getByText('No record is touched.').waitFor();
    await button(dialog, 'Start').click();
    await until('a test write', async () => (await tally('Acknowledged')) > 0);
    await cluster.servers[2].stop('SIGKILL');
    await page.getByRole('img', { name: /^Roles of node 3: .*leader.*unreachable$/ }).waitFor();
    await events.locator('p:has-text("is elected") ~ p:has-text("Node 3 is elected")').first().waitFor();
    const before = await tally('Acknowledged');
    await until('writes go on', async () => (await tally('Acknowledged')) > before);
    await button(page, 'Stop test writes').click();
    assert.equal(await tally('Lost'), 0);
    const { kvs } = await first.data('{ kvs(bucket: "playground") { entries { value } } }');
    assert.ok(kvs.entries[0].value > before);
    await Promise.all([watched.accessible('the timeline'), cluster.servers[2].start()]);
    await events.getByText('Node 3 responds again.').waitFor();
    await shot(page, 'overview-cluster');
    await first.admin('mutation { transferLeadership(to: 1) { __typename } }');
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await row(page, 1).getByText('leader', { exact: true }).waitFor();
    // Requests may fail during the election.
    await watched.clean('status of 503');
    watched.wrong.length = 0;
  });

  test('replicas are set by keyboard, and not before the dialog is confirmed', async () => {
    await button(page, 'Set replicas').focus();
    await page.keyboard.press('Enter');
    await dialog.getByText('This is the current setting.').waitFor();
    await page.keyboard.press('ArrowLeft');
    await page.keyboard.press('ArrowLeft');
    await dialog.getByText('can never open this data again').waitFor();
    await watched.accessible('the dialog');
    await shot(page, 'cluster-replicas');
    assert.equal((await shards()).replicas, null);
    await page.keyboard.press('Enter');
    await page.getByText('replicas: 3').waitFor();
    assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Set replicas');
  });

  test('a new node waits while moves are paused, and then gets its shards', async () => {
    await confirm('Pause moves', 'New nodes get no shards');
    await finding(page, 'Moves are paused.');
    await cluster.add('c');
    await page.getByRole('img', { name: 'Node 4. No shards.' }).waitFor();
    await confirm('Resume moves', 'Waiting shards are copied');
    await finding(page, 'Each shard has its 3 replicas.');
    assert.deepEqual([await cells(page, 3, 'held').count(), await cells(page, 4, 'held').count()], [32, 32]);
  });

  test('leadership is transferred', async () => {
    await confirm('Make leader: node 2', 'Node 2 takes over from node 1.', 'Transfer leadership');
    await row(page, 2).getByText('leader', { exact: true }).waitFor();
    assert.equal((await first.admin('{ cluster { leader } }')).cluster.leader, '2');
  });

  test('a monitor sees the shards of a failed node, in a narrow window too, and can change nothing', async () => {
    const { createKey } = await first.admin(
      'mutation { createKey(name: "pager", roles: ["monitor"], cluster: true) { token } }',
    );
    await cluster.servers[2].stop('SIGKILL');
    const monitor = await signIn(first, createKey.token, { scheme: 'light', width: 360 });
    await finding(monitor.page, /32 shards.* are missing replicas/);
    await monitor.page.getByText('Read only').waitFor();
    await page.getByRole('banner').getByText('connected · 1 node down').waitFor();
    assert.equal(await monitor.page.getByRole('main').getByRole('button').count(), 0);
    await cells(monitor.page, 3, 'unreachable').first().click();
    await monitor.page.getByText('Missing replicas. Held: nodes 1 and 2. Held, but unreachable: node 3.').waitFor();
    const overflow = await monitor.page
      .locator('main :is(.sheet, .scroll)')
      .evaluateAll(all => all.map(one => one.scrollWidth - one.clientWidth));
    assert.deepEqual(overflow, [0, 0]);
    await monitor.accessible('narrow and light');
    await shot(monitor.page, 'cluster-narrow');
    await monitor.clean();
    await monitor.context.close();
  });

  test('a running node is removed once it has handed its shards over', async () => {
    await confirm('Remove node 4', 'It first hands its 32 shards to the others');
    await finding(page, 'Moves wait for node 3.');
    await dialog.waitFor({ state: 'detached' });
    await row(page, 4).getByText('leaving').waitFor();
    await page.getByText('32 shards to copy once it responds.').waitFor();
    assert.deepEqual([await cells(page, 3, 'wanted').count(), await cells(page, 4, 'outgoing').count()], [32, 32]);
    const progress = page.getByRole('progressbar', { name: 'Shards in place on node 3' });
    assert.equal(await progress.evaluate(bar => bar.position), 0.5);
    await cluster.servers[2].start();
    await page.getByText(/Copying 32 shards.* so far/).waitFor();
    await shot(page, 'cluster-moving');
    await row(page, 4).waitFor({ state: 'detached' });
    await page.getByRole('img', { name: 'Node 3. Held: 0–63.' }).waitFor();
  });

  test('unavailable shards stand out, and the node that has their last replica is not removed', async () => {
    await first.admin('mutation { setReplicas(replicas: 1) { __typename } }');
    await until('the shards have moved', async () => (await shards()).settled);
    await cluster.servers[2].stop('SIGKILL');
    await finding(page, /2[12] shards are unavailable/);
    const marks = await page
      .getByRole('img', { name: /^Unavailable/ })
      .getByText('×')
      .count();
    assert.equal(marks, await cells(page, 3, 'unreachable').count());
    await watched.accessible('wide and dark');
    await shot(page, 'cluster-unavailable');
    await button(page, 'Why not removable? Node 3').click();
    await dialog.getByText('It has the only known replica').waitFor();
    assert.equal(await button(page, 'Remove node 3').count(), 0);
    const refused = await first.admin('mutation { removeMember(node: 3) { ... on RefusedChange { reason } } }');
    assert.match(refused.removeMember.reason, /restore a backup/);
    await shot(page, 'cluster-refused');
    await button(dialog, 'Close').click();
    await watched.clean();
  });

  test('the header is not green while shards are unavailable, and Data counts no records', async () => {
    const { createKey } = await first.admin('mutation { createKey(name: "owner", roles: ["admin"]) { token } }');
    const owner = await open(await browser(), first, { hash: `#key=${createKey.token}`, width: 390 });
    await page
      .getByRole('banner')
      .getByText(/^degraded · 2[12] shards unavailable$/)
      .waitFor();
    await shot(page, 'cluster-degraded');
    // The admin of one database cannot ask about shards.
    await owner.page.getByRole('link', { name: 'Data' }).click();
    await owner.page.getByRole('alert').waitFor({ timeout: 60_000 });
    await owner.page.getByRole('banner').getByText('degraded').waitFor();
    assert.match(await owner.page.locator('.status').innerText(), /^Not read\s*$/);
    await shot(owner.page, 'cluster-degraded-narrow');
    await owner.clean('status of 503');
    await owner.context.close();
  });

  test('an admin signs in without a majority, and the page says so when its own node is gone', async () => {
    await cluster.servers[1].stop('SIGKILL');
    await page.evaluate(() => sessionStorage.clear());
    await page.reload();
    await page.getByRole('banner').getByRole('button', { name: 'Sign in' }).click();
    await dialog.getByLabel('API key or JWT').fill(first.key);
    await button(dialog, 'Sign in').click();
    await finding(page, 'Node 1 reaches 1 of 3 voters, and a leader needs 2.');
    await page.getByRole('banner').getByText('unavailable').waitFor();
    await shot(page, 'cluster-no-majority');
    await first.stop('SIGKILL');
    await page.getByRole('alert').getByText('The node that serves this page does not respond.').waitFor();
    assert.equal(await page.getByText('● up').count(), 0);
    assert.ok(await button(page, 'Set replicas').isDisabled());
    await shot(page, 'cluster-stale');
    await watched.clean('Failed to load resource');
  });
});
