//! The regions on the Cluster page, with three processes in two of them.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { browser } from './browser.mjs';
import { Cluster } from './nodes.mjs';
import { open, shot } from './stage.mjs';

test('regions are shown with their round trips and risks, and one can be preferred', async context => {
  const cluster = new Cluster('type Note @collection { id: ID! }');
  context.after(() => cluster.remove());
  for (const region of ['east', 'east', 'west']) {
    cluster.options = ['--region', region];
    await cluster.add('a');
  }
  const [first] = cluster.servers;
  const watched = await open(await browser(), first, { hash: '#/cluster' });
  const { page } = watched;
  const row = name => page.getByRole('table', { name: 'Regions' }).getByRole('row', { name: new RegExp(`^${name} `) });
  await row('west').getByText('✓ survived').waitFor();
  await row('west')
    .getByText(/^\d+ ms$/)
    .waitFor();
  await row('east').getByText('not survived').waitFor();
  await page.getByRole('status', { name: 'Findings' }).getByText('After the loss of east, writes stop').waitFor();

  await row('east').getByRole('button', { name: 'Prefer east' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Prefer east' }).click();
  await row('east').getByText('choice 1').waitFor();
  assert.deepEqual((await first.admin('{ cluster { preferredRegions } }')).cluster.preferredRegions, ['east']);
  await shot(page, 'cluster-regions');
  await watched.clean();
  await watched.context.close();
});
