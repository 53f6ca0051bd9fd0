//! A write happens once, and the page tells what came of it, also after a double click or an interruption. One page serves
//! all tests.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { holdResponse, intercept, loseResponse, open, row, Server, shows, textOf, write } from './stage.mjs';

describe('interruptions', () => {
  let server;
  let page;
  before(async () => {
    server = new Server('type Note @collection { id: ID! text: String! }');
    server.options = ['--dev'];
    await server.start();
    await server.createKey('root', 'admin');
    const context = await (await browser()).newContext({ viewport: { width: 1440, height: 900 } });
    // As WebKitGTK has it under the locale C.UTF-8.
    await context.addInitScript(() => Object.defineProperty(Navigator.prototype, 'language', { get: () => 'c' }));
    ({ page } = await open(await browser(), server, { hash: `#key=${server.key}`, context }));
    await shows(page, 'Operation', 'nodes');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const button = name => page.getByRole('button', { name, exact: true });
  const tab = name => page.getByRole('tab', { name, exact: true });
  const runButton = () => page.getByRole('button', { name: /^Run mutation(?! and)/ });
  const countOf = async text =>
    (await server.data(`{ notes(where: { text: { eq: "${text}" } }) { totalCount } }`)).notes.totalCount;

  async function openCreate(name) {
    await page.evaluate(() => location.assign('#/query'));
    await button('New tab').click();
    await page.locator('[role=tab][aria-selected=true]', { hasText: 'untitled' }).waitFor();
    await tab('Result').click();
    await write(page, 'Operation', `mutation ${name} { createNote(data: { text: "${name}" }) { note { text } } }`);
    await runButton().waitFor();
  }

  /** The page's response to the first click, which `meanwhile` awaits, comes before the second. */
  async function doubleClick(target, meanwhile) {
    await target.hover();
    await page.mouse.down();
    await page.mouse.up();
    await meanwhile();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
  }

  test('a double click runs a mutation once, and two clicks run it twice', async () => {
    await openCreate('Twice');
    await doubleClick(runButton(), async () => {
      await shows(page, 'Result', 'Twice');
      await runButton().waitFor();
    });
    await runButton().waitFor();
    assert.equal(await countOf('Twice'), 1);

    await Promise.all([
      page.waitForResponse(response => /createNote/.test(response.request().postData() ?? '')),
      runButton().click(),
    ]);
    await runButton().waitFor();
    assert.equal(await countOf('Twice'), 2);
  });

  test('a mutation that a plan or another tab interrupts does not show the earlier result', async () => {
    const interruptions = {
      Planned: async () => {
        await tab('Plan').click();
        await runButton().waitFor();
        await tab('Result').click();
      },
      Left: async () => {
        await page.getByRole('tablist', { name: 'Open operations' }).getByRole('tab').first().click();
        await page.keyboard.press('Control+Enter');
        await shows(page, 'Result', 'nodes');
        await tab('Left').click();
      },
    };
    for (const [name, interrupt] of Object.entries(interruptions)) {
      await openCreate(name);
      await runButton().click();
      await shows(page, 'Result', name);
      const held = await holdResponse(page, '/graphql', /createNote/);
      await runButton().click();
      await held.arrived;
      await interrupt();
      await page.getByRole('alert').getByText('The mutation may have run already').waitFor();
      assert.ok(!(await textOf(page, 'Result')).includes(name));
      held.release();

      await runButton().click();
      await shows(page, 'Result', name);
      assert.equal(await countOf(name), 2);
    }
  });

  test('a closed tab comes back with its headers', async () => {
    await openCreate('Closed');
    await tab('Headers').click();
    await page.getByLabel('Headers, one on a line').fill('Idempotency-Key: order-1');
    await button('Close Closed').click();
    await button('Undo').click();
    await page.locator('[role=tab][aria-selected=true]', { hasText: 'Closed' }).waitFor();
    await tab('Headers').click();
    assert.equal(await page.getByLabel('Headers, one on a line').inputValue(), 'Idempotency-Key: order-1');
  });

  /** Delays the next matching request before the server gets it. Returns the function that lets it go. */
  async function holdRequest(body, path = '/admin/graphql') {
    const released = Promise.withResolvers();
    await page.route(`**${path}`, async route => {
      if (body.test(route.request().postData() ?? '')) await released.promise;
      await route.fallback();
    });
    return released.resolve;
  }

  const dialogButton = name => page.getByRole('dialog').getByRole('button', { name, exact: true });

  test('an action whose dialog was closed too late is reported, and the list follows it', async () => {
    await server.createKey('late', 'admin');
    await page.evaluate(() => location.assign('#/access/keys'));
    for (const outcome of ['has succeeded', 'Create key: ']) {
      const release = await holdRequest(/revokeKey|createKey/);
      if (outcome === 'has succeeded') {
        await button('Revoke late').click();
        await dialogButton('Revoke key').click();
      } else {
        await button('New key').click();
        await page.getByLabel('Name', { exact: true }).fill('root');
        await page.getByLabel('Roles, separated by commas').fill('admin');
        await page.getByLabel('Cluster key').check();
        await dialogButton('Create key').click();
      }
      await dialogButton('Close').click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      release();
      await page.locator('.toast').getByText(outcome).waitFor();
      await button('Revoke late').waitFor({ state: 'detached' });
    }
  });

  test('a write whose response is lost is not reported as failed', async () => {
    const doubt = page.getByRole('alert').getByText('may or may not have been made');
    await openCreate('Lost');
    await loseResponse(page, '/graphql', /createNote/);
    await runButton().click();
    await doubt.waitFor();
    assert.equal(await countOf('Lost'), 1);

    await page.evaluate(() => location.assign('#/databases/new'));
    await page.getByLabel('Name', { exact: true }).fill('lost');
    await loseResponse(page, '/admin/graphql', /createDatabase/);
    await dialogButton('Create').click();
    await doubt.waitFor();
    await dialogButton('Create').click();
    await page.getByRole('alert').getByText('Your earlier attempt got no response, and may have succeeded').waitFor();
    await dialogButton('Cancel').click();
    await button('Quotas of lost').waitFor();
  });

  test('a write whose response is lost is not taken for that of someone else', async () => {
    await server.data('mutation { createNote(data: { text: "before" }) { __typename } }');
    await page.evaluate(() => location.assign('#/data/Note'));
    await row(page, 'before').locator('button.link').click();
    await page.locator('#field-text').fill('after');
    await loseResponse(page, '/graphql', /mutation Edit/);
    const commit = () => page.getByRole('button', { name: /^Commit/ }).click();
    await commit();
    await page.getByText('Committing again does not repeat anything').waitFor();
    await server.data('mutation { createNote(data: { text: "later" }) { __typename } }');
    await row(page, 'later').waitFor();
    assert.equal(await page.getByText('Someone else').count(), 0);

    await commit();
    await page.getByText('Committed 1 change.').waitFor();

    await server.data('mutation { putKv(bucket: "carts", key: "ann", value: 1, ttl: "PT1H") { __typename } }');
    await page.evaluate(() => location.assign('#/buckets/carts'));
    await button('ann').click();
    await write(page, 'Value', '2');
    await loseResponse(page, '/graphql', /putKv/);
    await button('Save').click();
    await page.getByText('may or may not have been made').waitFor();
    await row(page, 'ann').getByRole('cell', { name: '2', exact: true }).waitFor();
    assert.equal(await page.getByText('Someone else').count(), 0);
    // The time that is left differs now, and so does the request.
    await page.waitForTimeout(1_100);
    await button('Save').click();
    await page.getByText('Saved ann.').waitFor();
  });

  test('a rejected retry keeps the idempotency key, and a replayed response is not shown as a new write', async () => {
    const replayed = page.getByText('This is the response to the earlier attempt');
    const runAndShow = async name => {
      await runButton().click();
      await shows(page, 'Result', name);
    };
    await openCreate('Replayed');
    await loseResponse(page, '/graphql', /createNote/);
    await runButton().click();
    await page.getByText('may or may not have been made').waitFor();

    const errors = [{ message: 'Too many requests.', extensions: { code: 'RATE_LIMITED' } }];
    await intercept(page, '/graphql', /createNote/, route => route.fulfill({ status: 429, json: { errors } }));
    await runAndShow('Too many requests');
    await runAndShow('Replayed');
    assert.deepEqual([await countOf('Replayed'), await replayed.count()], [1, 1]);

    // This attempt does not reach the server, so its retry is a new write.
    await intercept(page, '/graphql', /createNote/, route => route.abort());
    await runButton().click();
    await page.getByText('may or may not have been made').waitFor();
    await runAndShow('Replayed');
    assert.deepEqual([await countOf('Replayed'), await replayed.count()], [2, 0]);
  });

  test('a mutation that is formatted after its response was lost is written once', async () => {
    await openCreate('Reformatted');
    await loseResponse(page, '/graphql', /createNote/);
    await runButton().click();
    await page.getByText('may or may not have been made').waitFor();
    await button('Format').click();
    assert.match(await textOf(page, 'Operation'), /\n/);
    await runButton().click();
    await shows(page, 'Result', 'Reformatted');
    assert.equal(await countOf('Reformatted'), 1);
    await page.getByText('This is the response to the earlier attempt').waitFor();
  });

  test('an invalid mutation that is formatted keeps the position of its error', async () => {
    await openCreate('Invalid');
    await write(page, 'Operation', 'mutation Invalid { createNote(nope: 1) { note { text } } }');
    await runButton().click();
    await page.getByText('line 1, column').first().waitFor();
    await button('Format').click();
    await runButton().click();
    await page.getByText('line 2, column').first().waitFor();
  });

  const measureButton = () => button('Run mutation and measure');

  async function openPlan() {
    await tab('Plan').click();
    await page.getByText('Estimate, not run').waitFor();
  }

  test('a mutation whose response was lost is not repeated by measuring it', async () => {
    await openCreate('Remeasured');
    await loseResponse(page, '/graphql', /createNote/);
    await runButton().click();
    await page.getByText('may or may not have been made').waitFor();
    await openPlan();
    await measureButton().click();
    await page.getByText(/^(Measured$|Not measured:)/).waitFor();
    assert.equal(await countOf('Remeasured'), 1);

    await runButton().click();
    await page.getByText('This is the response to the earlier attempt').waitFor();
    assert.equal(await countOf('Remeasured'), 1);
  });

  test('a measured mutation whose response is lost is reported, and repeated only after a warning', async () => {
    for (const [name, again] of Object.entries({ Measured: measureButton, Rerun: runButton })) {
      await openCreate(name);
      await openPlan();
      await loseResponse(page, '/graphql', /createNote/);
      await measureButton().click();
      await page.getByText('may or may not have been made').waitFor();
      await again().click();
      await page.getByText('The next run sends the mutation anyway.').waitFor();
      assert.equal(await countOf(name), 1);

      await again().click();
      await page.getByText('✓ 200').waitFor();
      assert.equal(await countOf(name), 2);
    }
  });

  test('the Plan view says why it runs nothing', async () => {
    await openCreate('Silent');
    await write(
      page,
      'Operation',
      'mutation Silent @idempotent(key: "measured") { createNote(data: { text: "Silent" }) { note { text } } }',
    );
    await openPlan();
    await measureButton().click();
    await page.getByText('✓ 200').waitFor();
    await measureButton().click();
    await page.getByText('This run wrote nothing.').waitFor();
    assert.equal(await countOf('Silent'), 1);

    await tab('Variables').click();
    await write(page, 'Variables', '[]');
    await button('Estimate').click();
    await page.getByText('The variables are not valid JSON').waitFor();
  });

  test('a warning offers its index only while the tab holds the operation that it is about', async () => {
    const scan = 'query Scan { notes(first: 2, where: { text: { eq: "Scan" } }) { nodes { id } } }';
    await openCreate('Scan');
    await write(page, 'Operation', `query Other { notes(first: 1) { nodes { id } } }\n${scan}`);
    await page.keyboard.press('Control+Enter');
    await button('Add index').waitFor();
    await page.keyboard.press('Control+Home');
    await button('Add index').waitFor({ state: 'detached', timeout: 3_000 });

    await write(page, 'Operation', scan);
    await button('Format').click();
    await button('Add index').waitFor();
    await write(page, 'Operation', 'query Scan { notes(first: 1) { nodes { id } } }');
    await button('Add index').waitFor({ state: 'detached', timeout: 3_000 });
  });

  test('a mutation that is typed while an index is built does not run', async t => {
    const { sdl } = (await server.admin('{ schema { sdl } }')).schema;
    t.after(() => server.apply(sdl));
    await openCreate('Typed');
    const mutation = await textOf(page, 'Operation');
    await write(page, 'Operation', '{ notes(first: 2, where: { text: { eq: "Typed" } }) { nodes { id } } }');
    await openPlan();
    const held = await holdResponse(page, '/admin/graphql', /applySchema/);
    await button('Add index').click();
    await held.arrived;
    await write(page, 'Operation', mutation);
    held.release();
    await page.getByText(/^Index added\./).waitFor();
    assert.equal(await countOf('Typed'), 0);
  });

  async function addPending(text) {
    await page.evaluate(() => location.assign('#/data/Note'));
    await button('New').click();
    await page.getByLabel('text String!').fill(text);
    await button('Add to pending changes').click();
  }

  async function showMutation(text) {
    await addPending(text);
    await button('Show mutation').click();
    await shows(page, 'Variables', text);
  }

  async function commitPending() {
    await page.evaluate(() => location.assign('#/data/Note'));
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.locator('.pending').waitFor({ state: 'detached' });
  }

  test('a formatted mutation whose response is lost is recognised by the commit of its changes', async () => {
    await showMutation('formatted');
    const shown = await textOf(page, 'Operation');
    await button('Format').click();
    assert.notEqual(await textOf(page, 'Operation'), shown);
    await loseResponse(page, '/graphql', /mutation Edit/);
    await runButton().click();
    await page.getByText('may or may not have been made').waitFor();
    await commitPending();
    assert.equal(await countOf('formatted'), 1);
  });

  test('a shown mutation warns before it creates a record that was committed with other changes', async () => {
    await showMutation('shown');
    await addPending('added later');
    await commitPending();
    await page.evaluate(() => location.assign('#/query'));
    for (const proceed of [() => page.reload(), () => runButton().click()]) {
      await runButton().click();
      await page.getByText('its new records may be saved already').waitFor();
      assert.equal(await countOf('shown'), 1);
      await proceed();
    }
    await shows(page, 'Result', 'version');
    assert.equal(await countOf('shown'), 2);
  });

  test("a response that is replayed for the user's own idempotency key is not shown as a new write", async () => {
    const replayed = page.getByText('an earlier run with the same idempotency key');
    await openCreate('Keyed');
    await write(
      page,
      'Operation',
      'mutation @idempotent(key: "own") { createNote(data: { text: "Keyed" }) { note { text } } }',
    );
    await runButton().click();
    await shows(page, 'Result', 'Keyed');
    assert.equal(await replayed.count(), 0);
    await runButton().click();
    await replayed.waitFor();
    assert.equal(await countOf('Keyed'), 1);
  });

  test('a quota that is set back after a lost response is saved', async () => {
    const quota = page.getByLabel('SQL sessions');
    await page.evaluate(() => location.assign('#/databases'));
    await button('Quotas of main').click();
    await quota.fill('5');
    await loseResponse(page, '/admin/graphql', /mutation/);
    await dialogButton('Save quotas').click();
    await page.getByText('may or may not have been made').waitFor();
    await quota.fill('');
    await dialogButton('Save quotas').click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    const { databases } = await server.admin('{ databases { name quotas { sessions } } }');
    assert.equal(databases.find(one => one.name === 'main').quotas.sessions, null);
  });

  test('the JSON error of a gateway does not pass for a commit, and the doubt is shown after a reload', async () => {
    const timeOut = route => route.fulfill({ status: 504, json: { message: 'Endpoint request timed out' } });
    const pending = page.getByRole('region', { name: 'Pending changes' });
    const commit = () => page.getByRole('button', { name: /^Commit/ }).click();
    await server.data('mutation { createNote(data: { text: "unsent" }) { __typename } }');
    await page.evaluate(() => location.assign('#/data/Note'));
    await row(page, 'unsent').locator('button.link').click();
    await page.locator('#field-text').fill('resent');
    await intercept(page, '/graphql', /mutation Edit/, timeOut);
    await commit();
    await pending.getByText('Endpoint request timed out').waitFor();
    assert.equal(await countOf('resent'), 0);

    // The retry first asks, with the token "none", whether the server has the commit.
    await loseResponse(page, '/graphql', /"ifPreview":"(?!none)/);
    await commit();
    await pending.getByText('The server did not respond').waitFor();
    await page.reload();
    await pending.getByText('These changes may be saved already').waitFor();
    assert.deepEqual([await countOf('resent'), await pending.getByText('Preview').count()], [1, 0]);
    await commit();
    await page.getByText('Committed 1 change.').waitFor();

    await page.evaluate(() => location.assign('#/databases/new'));
    await page.getByLabel('Name', { exact: true }).fill('late');
    await intercept(page, '/admin/graphql', /createDatabase/, timeOut);
    await dialogButton('Create').click();
    await page.getByRole('alert').getByText('may or may not have been made').waitFor();
    await dialogButton('Cancel').click();
  });

  test('an entry that is typed again after a lost response is written again', async () => {
    const saveNew = async () => {
      await button('New entry').click();
      await page.getByLabel('Key', { exact: true }).fill('bob');
      await write(page, 'Value', '1');
      await button('Save').click();
    };
    await page.evaluate(() => location.assign('#/buckets/carts'));
    await loseResponse(page, '/graphql', /putKv/);
    await saveNew();
    await page.getByText('may or may not have been made').waitFor();
    await button('Discard').click();
    await server.data('mutation { deleteKv(bucket: "carts", key: "bob") { existed } }');

    await saveNew();
    await page.getByText('Saved bob.').waitFor();
    assert.deepEqual((await server.data('{ kv(bucket: "carts", key: "bob") { value } }')).kv, { value: 1 });
  });

  test('SQL whose commit is in doubt is not reported as rolled back', async () => {
    const rolledBack = page.getByText('are rolled back');
    const runWrite = async (sql, code) => {
      await write(page, 'SQL', sql);
      await page.keyboard.press('Control+Enter');
      await dialogButton('Run and write').click();
      await page.getByRole('alert').getByText(code).waitFor();
    };
    await page.evaluate(() => location.assign('#/sql'));
    await runWrite("INSERT INTO notes (text) VALUES ('Doubted'); SELECT 1 / 0", '22012');
    assert.deepEqual([await countOf('Doubted'), await rolledBack.count()], [0, 1]);

    // Only a cluster that loses its leader during the commit reports this by itself.
    const error = {
      severity: 'ERROR',
      code: '08007',
      message: 'it is not known whether the transaction was committed',
    };
    await intercept(page, '/admin/sql', /"readOnly":false/, async route => {
      const reply = await (await route.fetch()).json();
      await route.fulfill({ json: { ...reply, error } });
    });
    await runWrite("INSERT INTO notes (text) VALUES ('Doubted')", '08007');
    assert.deepEqual([await countOf('Doubted'), await rolledBack.count()], [1, 0]);
  });

  test('Cancel stops SQL that has not reached the server, or says that it came too late', async () => {
    const cancelWrite = async (sql, outcome) => {
      const release = await holdRequest(/"readOnly":false/, '/admin/sql');
      await write(page, 'SQL', sql);
      await page.keyboard.press('Control+Enter');
      await dialogButton('Run and write').click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      await page.getByRole('button', { name: /^Cancel/ }).click();
      await page.getByText('cancelling').waitFor();
      release();
      await page.getByRole('alert').getByText(outcome).waitFor();
    };
    await page.evaluate(() => location.assign('#/sql'));
    const endless = 'SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b';
    await cancelWrite(`INSERT INTO notes (text) VALUES ('Stopped'); ${endless}`, '57014');
    assert.equal(await countOf('Stopped'), 0);

    // The page must not find this one among the running operations.
    const release = await holdRequest(/runningOperations/);
    await cancelWrite("INSERT INTO notes (text) VALUES ('Late')", 'Cancel came too late');
    release();
    assert.equal(await countOf('Late'), 1);
  });

  test('an erasure and a rehearsal are reported after their dialogs have closed', async () => {
    const closeDuring = async (name, release, outcome) => {
      await dialogButton(name).click();
      await dialogButton('Close').click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      release();
      await page.locator('.toast').getByText(outcome).waitFor();
    };
    await server.data('mutation { createNote(data: { text: "erased" }) { __typename } }');
    await page.evaluate(() => location.assign('#/data/Note'));
    await row(page, 'erased').locator('button.link').click();
    await button('Erase…').click();
    await closeDuring('Erase permanently', await holdRequest(/ifPreview/, '/graphql'), 'Erased 1 record.');
    assert.equal(await countOf('erased'), 0);

    await page.evaluate(() => location.assign('#/schema?view=text'));
    await shows(page, 'Schema', 'Note');
    await write(page, 'Schema', 'type Note @collection { id: ID! text: String! @index }');
    await page.getByText('in background').first().waitFor();
    await button('Rehearse').click();
    await closeDuring('Copy and apply', await holdRequest(/copyDatabase/), 'In main-rehearsal, the change took');
    await button('Discard').click();
  });

  test('a database or a key that has replaced the listed one is left alone', async () => {
    const createAndDrop = () =>
      server.admin('mutation { createDatabase(name: "stage") { name } dropDatabase(name: "stage") { name } }');
    const expectRefusal = async name => {
      await dialogButton(name).click();
      await page.getByRole('alert').getByText('Nothing was changed: someone else').waitFor();
      await dialogButton('Cancel').click();
    };
    await createAndDrop();
    await page.evaluate(() => location.assign('#/databases'));
    await button('Purge stage').click();
    await createAndDrop();
    await page.getByLabel('Type stage to confirm').fill('stage');
    await expectRefusal('Purge stage');
    const { databases } = await server.admin('{ databases { purgeMicros } }');
    assert.equal(databases.filter(one => one.purgeMicros).length, 2);

    await server.createKey('deploy', 'admin');
    await page.evaluate(() => location.assign('#/access/keys'));
    await button('Revoke deploy').click();
    await server.admin('mutation { revokeKey(name: "deploy") }');
    await server.createKey('deploy', 'admin');
    await expectRefusal('Revoke key');
    assert.ok((await server.admin('{ keys { name } }')).keys.some(key => key.name === 'deploy'));
  });

  test('Overview opens in a browser whose language is invalid', async () => {
    await page.evaluate(() => location.assign('#/overview'));
    await page.getByRole('img', { name: 'Requests a second over the last minutes' }).waitFor();
  });

  test('the second click of a double click does not close a dialog that has moved', async () => {
    await page.evaluate(() => location.assign('#/access/keys'));
    await button('New key').click();
    await doubleClick(dialogButton('Create key'), () => page.mouse.move(2, 2));
    await page.getByLabel('Name', { exact: true }).fill('still open');
    await page.mouse.click(2, 2);
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  });
});
