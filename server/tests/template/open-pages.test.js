// The check of `npm run deploy` against the pages that can still be open. offline.test.js has it with a browser.

import assert from 'node:assert/strict';
import { readdirSync, readlinkSync, rmSync, utimesSync } from 'node:fs';
import { describe, test } from 'node:test';
import { MockHost } from './mock-host.js';

const DAY_MS = 86_400_000;
const REPLACED = 'srv/vivarium-pages/replaced-operations';

/** Writes an app whose schema has `fields`, and whose page reads one. @type {(host: MockHost, fields: string, read: string) => void} */
function writeApp(host, fields, read) {
  host.writeApp(`type Note @collection @access(to: [READ], role: "user") { id: ID! ${fields} }`);
  host.write(`src/page.ts`, `graphql('{ notes(first: 1) { nodes { ${read} } } }')`);
}

const CLOSED = '@access(to: [READ], role: "editor")';

describe('a deploy', { concurrency: 2 }, () => {
  test('is checked against the served pages, and against each build for 30 days after its replacement', async t => {
    const host = await MockHost.start(t);
    const age = (/** @type {string} */ path, /** @type {number} */ days) =>
      utimesSync(path, new Date(), new Date(Date.now() - days * DAY_MS));
    writeApp(host, 'a: Int b: Int c: Int', 'a');
    assert.match(await host.npmRun('deploy').ends(), /no pages yet, so no operations were checked/);
    const served = readlinkSync(host.path('srv/vivarium-pages/current'));
    utimesSync(served, new Date(), new Date('2020-02-03'));
    age(`${served}.json`, 100);

    writeApp(host, 'a: Int b: Int c: Int', 'b');
    assert.match(await host.npmRun('deploy').ends(), /Checked 1 operation of 1 deploy .* breaks none/);
    assert.deepEqual(readdirSync(host.path('srv/vivarium-pages/current')).sort(), ['id', 'index.html']);

    const first = host.path(`${REPLACED}/${readdirSync(host.path(REPLACED))[0]}`);
    age(first, 29.9);
    writeApp(host, 'b: Int c: Int', 'c');
    const printed = await host.npmRun('deploy', '--accept', 'Note.a').ends(1);
    assert.match(
      printed,
      /breaks 1 of the 2 operations of 2 deploys.*\n {2}src\/page.ts:1, deployed on 2020-02-03, fails/,
    );
    assert.match(printed, /Nothing was changed.\n.* -- --accept Note.a --break-open-pages\n/);

    age(first, 30.1);
    assert.match(
      await host.npmRun('deploy', '--break-open-pages').ends(1),
      /1 deploy .* breaks none.*--accept Note.a/s,
    );
    await host.npmRun('deploy', '--accept', 'Note.a').ends();
    assert.equal(readdirSync(host.path(REPLACED)).length, 1);
    assert.ok(!first.endsWith(readdirSync(host.path(REPLACED))[0]));
  });

  test('backs up before a migration, keeps its pages if that fails, and completes it with the next run', {
    skip: !process.env.LONG_TESTS,
  }, async t => {
    const host = await MockHost.start(t);
    writeApp(host, 'a: Int', 'a');
    await host.npmRun('deploy').ends();
    await host.query('mutation { createNote(data: { a: 2 }) { __typename } }');
    const served = () => readlinkSync(host.path('srv/vivarium-pages/current'));
    const before = served();

    writeApp(host, 'a: Int b: Int!', 'b');
    await host.admin('schema', 'migration', 'double');
    const saveCode = (/** @type {string} */ body) =>
      host.write(
        'vivarium/migrations/0001-double/migrate.ts',
        `export const Note = async ({ id, a }, tx) => { ${body} };`,
      );
    saveCode("throw new Error('not yet')");
    const printed = await host.npmRun('deploy', '--accept', 'Note.b').ends(1);
    assert.match(printed, /migrate +0001-double.*breaks none.*==> Back up, and run the migrations.*not yet/s);
    assert.equal(served(), before);

    saveCode(
      "await tx.admin('mutation ($id: ID!, $b: Int) { updateNote(by: { id: $id }, data: { b: $b }) { __typename } }', { id, b: 2 * a })",
    );
    assert.doesNotMatch(await host.npmRun('deploy', '--accept', 'Note.b').ends(), /already breaks/);
    assert.deepEqual(await host.query('{ notes { nodes { b } } }'), { notes: { nodes: [{ b: 4 }] } });
    assert.notEqual(served(), before);
    assert.match(await host.step('list_backups').ends(), /before-migration\/.*\.backup/);
  });

  test('builds a change that only closes access, although it leaves a grant unusable', async t => {
    const host = await MockHost.start(t);
    host.build = 'exec vivarium schema check';
    const note = '@collection @access(to: [CREATE, READ], role: "user") { id: ID! a: Int!';
    host.writeApp(`type Note ${note} }`);
    await host.npmRun('deploy').ends();

    host.writeApp(`type Note ${note} @access(to: [READ]) b: Int }`);
    assert.match(await host.npmRun('deploy').ends(1), /No caller can use CREATE of Note.*The build failed/s);
    host.writeApp(`type Note ${note} @access(to: [READ]) }`);
    assert.match(await host.npmRun('deploy').ends(), /The app is at/);
  });

  test('says what it cannot check, and does not stop for access that is already revoked', async t => {
    const host = await MockHost.start(t);
    writeApp(host, 'a: Int b: Int', 'a');
    await host.npmRun('deploy').ends();
    rmSync(`${readlinkSync(host.path('srv/vivarium-pages/current'))}.json`);
    const printed = await host.npmRun('deploy').ends();
    assert.match(printed, /Warning: The pages of 1 deploy have no saved operations/);
    assert.doesNotMatch(printed, /Checked/);

    writeApp(host, `a: Int ${CLOSED} b: Int`, 'b');
    await host.admin('schema', 'apply', 'vivarium/');
    assert.match(await host.npmRun('deploy').ends(), /no saved operations.*already breaks 1 operation/s);

    await host.backUp();
    writeApp(host, `a: Int b: Int ${CLOSED}`, 'a');
    assert.match(await host.npmRun('restore', 'backup').ends(), /A restore does not check the operations/);
  });
});
