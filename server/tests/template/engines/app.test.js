// The built app of `vivarium init` in each engine, from the sign-in through an outage to the sign-out.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Site } from '../site.js';
import { ENGINES, KEYS, Tab, until } from './tab.js';

const folder = mkdtempSync(join(tmpdir(), 'vivarium-engines-'));
const site = new Site(folder, process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh'));

before(async () => {
  await site.install();
  await site.run('npx vivarium schema check && npx vite build');
  await site.start();
});

after(async () => {
  await site.stop();
  rmSync(folder, { recursive: true });
});

for (const engine of Object.keys(ENGINES)) {
  test(`${engine}: tasks are added, edited, finished and deleted offline, and a sign-out revokes the session`, async t => {
    const tab = await Tab.open(engine);
    t.after(() => tab.close());
    /** @type {(texts: string[]) => Promise<unknown>} */
    const lists = texts => until(`the tasks ${texts}`, async () => `${await tab.texts('li label')}` === `${texts}`);

    const email = `${engine.toLowerCase()}.user@example.com`;
    site.isReachable = true;
    await tab.visit(site.url);
    await tab.click('input[type=email]');
    await tab.type(email + KEYS.enter);
    await tab.find('input[inputmode=numeric]:focus');
    await tab.type((await site.codeOf(email)) + KEYS.enter);
    await tab.find('.empty', 'No tasks');
    await tab.click('[aria-label="New task"]');
    await tab.type(`online${KEYS.enter}`);
    await lists(['online']);
    await until('the first write', async () => (await tab.texts('.waiting')).length === 0);

    site.isReachable = false;
    await tab.type(`typo${KEYS.enter}unwanted${KEYS.enter}`);
    await lists(['unwanted', 'typo', 'online']);
    await tab.click('li:nth-child(1) button', 'Delete', { times: 2 });
    await tab.find('li', 'Deleted “unwanted”');
    await tab.click('li:nth-child(2) button', 'Edit');
    await tab.find('li input:focus');
    await tab.press(KEYS.control, 'a');
    await tab.type(`fixed${KEYS.enter}`);
    await lists(['fixed', 'online']);
    await tab.click('li:nth-child(2) input[type=checkbox]');
    await tab.find('.waiting', '5 changes wait');

    await tab.run(() => navigator.serviceWorker.ready.then(() => {}));
    await site.stop();
    await tab.visit(`${site.url}offline`);
    await tab.find('.waiting', '5 changes wait');
    await lists(['fixed', 'online']);

    site.isReachable = true;
    await site.start();
    await until('the waiting writes', async () => (await tab.texts('.waiting, [role=alert]')).length === 0);
    const where = `{ owner: { email: { eq: "${email}" } }, deletedAt: { isNull: true } }`;
    const list = `tasks(where: ${where}, orderBy: { createdAt: DESC }, first: 9)`;
    assert.deepEqual((await site.admin(`{ ${list} { nodes { text done } } }`)).tasks.nodes, [
      { text: 'fixed', done: true },
      { text: 'online', done: false },
    ]);

    const token = await tab.run(key => JSON.parse(localStorage[key]).token, `vivarium:${site.databaseUrl}`);
    site.isReachable = false;
    await tab.click('button', 'Sign out');
    await tab.find('input[type=email]');
    await tab.visit(site.url);
    assert.ok(await site.accepts(token));
    site.isReachable = true;
    await until('the revocation', async () => !(await site.accepts(token)));
  });
}
