//! The manual's steps to watch a failover on Overview, with the demo's own cluster. The API says what really happened.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Command, freeAddress } from '../../../tools/harness/process.mjs';
import { browser, closePages } from './browser.mjs';
import { until } from './nodes.mjs';
import { BINARY, open, shot } from './stage.mjs';

test('long: Overview names the new leader of the demo, and its tally is what the cluster has stored', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-e2e-'));
  const words = ['demo', '--nodes', '3', '--data', folder, '--listen', await freeAddress()];
  const demo = new Command(BINARY, words, { isGroup: true });
  t.after(async () => {
    await closePages();
    await demo.stop();
    rmSync(folder, { recursive: true });
  });
  const url = await demo.prints(/Watch writes and elections at (http\S+)\/#/);
  const ask = async (path, query) => {
    const headers = { 'content-type': 'application/json' };
    return (await (await fetch(url + path, { method: 'POST', headers, body: JSON.stringify({ query }) })).json()).data;
  };
  const leader = async () => (await ask('/admin/graphql', '{ status { leader } }'))?.status.leader;

  const watched = await open(await browser(), { url }, { hash: '#/overview' });
  const { page } = watched;
  const button = name => page.getByRole('button', { name, exact: true });
  const tally = async name => Number((await page.locator(`dt:text-is("${name}") + dd`).innerText()).replace(',', ''));
  await button('Start test writes').click();
  await button('Start').click();
  await until('a test write', async () => (await tally('Acknowledged')) > 0);

  const old = await leader();
  process.kill(Number(await demo.prints(/kill -9 (\d+)/)), 'SIGKILL');
  const elected = await until('another leader', async () => {
    const now = await leader();
    return now !== old && now;
  });
  await page.getByRole('log', { name: 'Events' }).getByText(`Node ${elected} is elected`).first().waitFor();
  await page.getByRole('img', { name: new RegExp(`^Roles of node ${old}: .*leader.*unreachable$`) }).waitFor();
  const before = await tally('Acknowledged');
  await until('writes go on', async () => (await tally('Acknowledged')) > before + 5);
  await button('Stop test writes').click();
  await shot(page, 'overview-failover');

  const [{ value }] = (await ask('/graphql', '{ kvs(bucket: "playground") { entries { value } } }')).kvs.entries;
  const acknowledged = await tally('Acknowledged');
  assert.equal(await tally('Lost'), 0);
  // A failed write may have been stored, and so may the one that was under way at the stop.
  assert.ok(
    acknowledged <= value && value <= acknowledged + (await tally('Failed attempts')) + 1,
    `${acknowledged} of ${value}`,
  );
  await watched.clean('status of 503');
});
