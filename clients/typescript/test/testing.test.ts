// `testDatabase`, on projects in the scratch folder.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { connect } from '@vivarium-db/client';
import { type TestOptions, testDatabase } from '@vivarium-db/client/testing';
import { scratch, until } from '../../../server/tests/clients/src/server.js';

const SCHEMA = `
extend schema @schedule(run: "tick", every: "PT1M") @hook(name: "paid", run: "paid", secret: "payments")
type User @collection @account(login: "email", verified: "verifiedAt", methods: [CODE])
  @access(to: [READ], where: { id: { eq: "$user.id" } }) {
  id: ID! email: Email! @unique verifiedAt: DateTime nick: String
}
type Note @collection @access(to: [READ], where: { owner: { id: { eq: "$user.id" } } }) {
  id: ID! text: String! owner: User
}
type Mutation {
  later(run: String!, text: String!, after: String!): Boolean @function(role: "user")
  keyed(text: String!, after: String!): Boolean @function(role: "user")
  send(text: String!): Boolean @function(role: "user")
}`;
const MODULE = `
const note = (tx, text) => tx.admin('mutation ($text: String!) { createNote(data: { text: $text }) { __typename } }', { text });
export const later = ({ run, text, after }, tx) => void tx.later(run, text, after);
export const send = ({ text }, tx) => void tx.send('mail', { path: '/v1', json: { text, site: tx.env.SITE } });
export const record = (text, tx) => note(tx, text);
export const again = async (text, tx) => { await note(tx, text); tx.later('again', text, 'PT10H'); };
export const broken = () => { throw new Error('the fern is dry'); };
export const tick = (_, tx) => note(tx, 'tick');
export const paid = async ({ body, headers }, tx) => {
  if (tx.verify(body, headers['x-signature'])) await note(tx, body);
};
export const keyed = ({ text, after }, tx) => void tx.later('record', text, { delay: after, key: 'one' });
export const until = async (date, tx) => { await note(tx, 'first'); tx.later('record', 'second', date); };
export const repeat = async (text, tx) => {
  await note(tx, text);
  tx.later('repeat', text, new Date(Date.now() + 10 * 3_600_000));
};`;
const LATER =
  'mutation ($run: String!, $text: String!, $after: String!) { later(run: $run, text: $text, after: $after) }';
const SEND = 'mutation ($text: String!) { send(text: $text) }';
const ANN = 'ann@example.com';

const inHours = (hours: number) => new Date(Date.now() + hours * 3_600_000).toISOString();

let projects = 0;

/** Writes a project, and returns the options for it and a function that saves one of its files. */
function project(files: Record<string, string> = {}) {
  const root = join(scratch, `project-${projects++}`);
  const save = (name: string, text: string) => {
    const path = join(root, 'vivarium', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  };
  for (const [name, text] of Object.entries({ 'schema.graphql': SCHEMA, 'functions.js': MODULE, ...files })) {
    save(name, text);
  }
  const options: TestOptions = { root, binary: process.env.SERVER_BINARY, env: { SITE: 'here' } };
  return { options, save };
}

async function texts(client: { request(query: string): Promise<unknown> }): Promise<string[]> {
  const { notes } = (await client.request('{ notes { nodes { text } } }')) as { notes: { nodes: { text: string }[] } };
  return notes.nodes.map(note => note.text);
}

const { options } = project();

test('each test gets its own copy of the seed', async () => {
  const seeded = project({ 'seed/Note.jsonl': '{"text":"seed"}' }).options;
  await using one = await testDatabase(seeded);
  await using other = await testDatabase(seeded);
  assert.equal(new URL(one.url).origin, new URL(other.url).origin);

  await one.admin.request('mutation { createNote(data: { text: "own" }) { __typename } }');
  assert.deepEqual([await texts(one.admin), await texts(other.admin)], [['seed', 'own'], ['seed']]);

  await one.close();
  await assert.rejects(texts(one.admin));
});

test('users and visitors obey the rules', async () => {
  await using app = await testDatabase(options);
  const [ann, again, bob] = await Promise.all([
    app.user(ANN, { nick: 'A' }),
    app.user(ANN),
    app.user('bob@example.com'),
  ]);
  const id = ann.session.get().user?.id;
  const create =
    'mutation ($id: ID!) { createNote(data: { text: "hers", owner: { connect: { id: $id } } }) { __typename } }';
  await app.admin.request(create, { id });

  assert.deepEqual([await texts(ann), await texts(again), await texts(bob)], [['hers'], ['hers'], []]);
  assert.deepEqual(await texts(app.visitor).catch(() => []), []);
  assert.deepEqual(await ann.request('{ me { nick } }'), { me: { nick: 'A' } });
  await assert.rejects(app.user(ANN, { nick: 'B' }), /exists/);

  const { name, value } = await app.session(ANN);
  const storage = { getItem: (key: string) => (key === name ? value : null), setItem() {}, removeItem() {} };
  assert.deepEqual(await texts(connect({ url: app.url, session: storage })), ['hers']);
});

test('requests reach only their own test, and never the configured destination', async t => {
  let received = 0;
  const real = createServer((_, response) => response.end(String(received++))).listen(0, '127.0.0.1');
  await once(real, 'listening');
  t.after(() => real.close());
  const config = `[functions.destinations.mail]
url = "http://127.0.0.1:${(real.address() as AddressInfo).port}"
header_files = { Authorization = "secrets/missing" }`;
  const configured = project({ 'config.toml': config }).options;
  await using one = await testDatabase(configured);
  await using other = await testDatabase(configured);

  for (const [text, app] of Object.entries({ one, other })) {
    app.destination('mail');
    await (await app.user(ANN)).request(SEND, { text });
  }
  for (const [text, app] of Object.entries({ one, other })) {
    await app.runJobs();
    const sent = app.sent('mail').map(({ path, json }) => ({ path, ...json }));
    assert.deepEqual(sent, [{ path: '/v1', text, site: 'here' }]);
  }
  assert.equal(received, 0);
});

test('a request that the test does not answer fails it, and so does a handler that throws', async () => {
  const app = await testDatabase(options);
  await (await app.user(ANN)).request(SEND, { text: 'lost' });
  await assert.rejects(app.close(), /has no mock for the destination mail/);

  const other = await testDatabase(options);
  other.destination('mail', () => assert.fail('a wrong body'));
  await (await other.user(ANN)).request(SEND, { text: 'wrong' });
  await assert.rejects(other.close(), /a wrong body/);
});

test('a destination that the test does not name, and a user who is not verified, are reported with a remedy', async () => {
  await using app = await testDatabase(options);
  assert.throws(() => app.sent('mial'), /Call app.destination\('mial'\)/);

  await app.admin.request(`mutation { createUser(data: { email: "${ANN}" }) { __typename } }`);
  await assert.rejects(app.user(ANN), /not verified.*verifiedAt/);
});

test('the email of an account has arrived when its request ends', async () => {
  const { options } = project({
    'schema.graphql': SCHEMA.replace('methods: [CODE]', 'methods: [CODE], mail: "mail"'),
    'functions.js': `${MODULE} export const mail = ({ to }, tx) => void tx.send('mail', { json: { to } });`,
  });
  await using app = await testDatabase(options);
  app.destination('mail');
  await app.user(ANN);

  await app.visitor.auth.sendCode({ email: ANN });
  assert.deepEqual(
    app.sent('mail').map(request => request.json),
    [{ to: ANN }],
  );
});

test('its clients upload and download files, and follow a live query', async () => {
  const schema = `${SCHEMA} type Scan @collection { id: ID! file: File! }`;
  await using app = await testDatabase(project({ 'schema.graphql': schema }).options);
  const { admin } = app;
  const messages = admin.subscribe<{ scans: { nodes: { file: { url: string } }[] } }>(
    'subscription { scans(first: 1) { nodes { file { url } } } }',
  );
  await messages.next();

  const upload = 'mutation ($file: Upload!) { createScan(data: { file: $file }) { __typename } }';
  await admin.request(upload, { file: new File(['a fern'], 'fern.txt') });
  const { value } = await messages.next();
  await messages.return();
  const url = await admin.fileUrl(value?.data?.scans.nodes[0]?.file ?? assert.fail());
  assert.equal(await (await admin.fetch(url)).text(), 'a fern');
});

test('a request that has failed is thrown once, and is then retried', async () => {
  await using app = await testDatabase(options);
  app.destination('mail', () => new Response('', { status: app.sent('mail').length === 1 ? 503 : 200 }));
  await (await app.user(ANN)).request(SEND, { text: 'twice' });

  await assert.rejects(app.runJobs(), /The request to mail failed.*503/);
  await app.runJobs({ within: 'PT1H' });
  assert.equal(app.sent('mail').length, 2);
});

test('jobs run in the order of their times, up to the bound', async () => {
  await using app = await testDatabase(options);
  const ann = await app.user(ANN);
  for (const after of ['P2D', 'PT15H', 'PT1H', 'PT0S']) await ann.request(LATER, { run: 'record', text: after, after });
  await ann.request(LATER, { run: 'again', text: 'again', after: 'PT10H' });

  await app.runJobs();
  assert.deepEqual(await texts(app.admin), ['PT0S']);
  await app.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(app.admin), ['PT0S', 'PT1H', 'again', 'PT15H', 'again']);
  await app.runJobs({ within: 'PT25H' });
  assert.deepEqual((await texts(app.admin)).slice(5), ['again', 'again', 'P2D']);
});

test('a job with a date is due at that date, however far earlier jobs have moved the clock', async () => {
  await using app = await testDatabase(options);
  const ann = await app.user(ANN);
  await ann.request(LATER, { run: 'until', text: inHours(23), after: inHours(20) });
  await app.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(app.admin), ['first', 'second']);

  const times = { delay: 'PT2H', date: inHours(25), beyond: inHours(28), passed: inHours(1) };
  for (const [text, after] of Object.entries(times)) await ann.request(LATER, { run: 'record', text, after });
  await app.runJobs({ within: 'PT3H' });
  assert.deepEqual((await texts(app.admin)).slice(2), ['passed', 'date', 'delay']);
});

test('a job that repeats itself at a date from the clock runs once for each period', async () => {
  await using app = await testDatabase(options);
  await (await app.user(ANN)).request(LATER, { run: 'repeat', text: 'again', after: inHours(10) });
  await app.runJobs({ within: 'P1D' });
  assert.equal((await texts(app.admin)).length, 2);
  await app.runJobs({ within: 'P1D' });
  assert.equal((await texts(app.admin)).length, 4);
});

test("a job's error is thrown with its stack", async () => {
  await using app = await testDatabase(options);
  await (await app.user(ANN)).request(LATER, { run: 'broken', text: '', after: 'PT1H' });
  await assert.rejects(app.runJobs({ within: 'P1D' }), { message: /the fern is dry/, stack: /functions\.js:7/ });
});

test('a schedule runs only when the test asks for it', async () => {
  await using app = await testDatabase(options);
  await app.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(app.admin), []);

  await app.runSchedule('tick');
  assert.deepEqual(await texts(app.admin), ['tick']);
  await assert.rejects(app.runSchedule('tock'), /Scheduled are: tick/);
});

test('a test can sign a webhook, and read the code of a sign-in', async () => {
  await using app = await testDatabase(options);
  const headers = { 'x-signature': createHmac('sha256', app.secret('payments')).update('paid').digest('hex') };
  await fetch(`${app.url}/hooks/paid`, { method: 'POST', headers, body: 'paid' });
  assert.deepEqual(await texts(app.admin), ['paid']);

  await app.user(ANN);
  const body = JSON.stringify({ email: ANN, kind: 'SIGN_IN' });
  await fetch(`${app.url}/auth/mail`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  const { to, code = '' } = await app.nextMail();
  assert.deepEqual([to, /^\d+$/.test(code)], [ANN, true]);
});

test('fake timers do not stop it', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'setImmediate', 'Date'] });
  await using app = await testDatabase(options);
  await (await app.user(ANN)).request(LATER, { run: 'record', text: 'late', after: 'PT1H' });
  await app.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(app.admin), ['late']);
});

test('a saved file takes effect for the next database, and its errors are reported', async () => {
  const { options, save } = project();
  await using before = await testDatabase(options);

  save('seed/Note.jsonl', '{"text":"new"}');
  await using after = await testDatabase(options);
  assert.deepEqual([await texts(before.admin), await texts(after.admin)], [[], ['new']]);

  save('schema.graphql', 'type Note @collection { id: ID! text: Strin }');
  await assert.rejects(testDatabase(options), /did not start.*Strin/s);
});

test('the jobs of a seed that are due have run, and a failing one stops no test', async () => {
  const seed =
    'mutation { a: later(run: "broken", text: "", after: "PT0S") b: later(run: "record", text: "job", after: "PT0S") }';
  await using app = await testDatabase(project({ 'seed.graphql': seed }).options);
  assert.deepEqual(await texts(app.admin), ['job']);
});

test('each test gets the later jobs of the seed, with their keys and their whole delays', async () => {
  const date = inHours(2);
  const seed = `mutation {
    later(run: "record", text: "date", after: "${date}")
    keyed(text: "delay", after: "PT1H")
  }`;
  const seeded = project({ 'seed.graphql': seed }).options;
  await using one = await testDatabase(seeded);
  await one.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(one.admin), ['delay', 'date']);

  const startMs = Date.now();
  await using other = await testDatabase(seeded);
  const body = JSON.stringify({ query: '{ jobs { name dueAt } }' });
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  const { data } = await (await other.admin.fetch(`${other.url}/admin/graphql`, init)).json();
  const [delayed, dated] = data.jobs.filter((job: { name: string }) => job.name === 'record');
  assert.ok(Date.parse(delayed.dueAt) >= startMs + 3_600_000, delayed.dueAt);
  assert.equal(dated.dueAt, date);

  await other.admin.request('mutation { keyed(text: "replaced", after: "PT3H") }');
  await other.runJobs({ within: 'P1D' });
  assert.deepEqual(await texts(other.admin), ['date', 'replaced']);
});

test('the folder of a killed server is deleted, and the next database gets another server', async () => {
  const TMPDIR = join(scratch, `tmp-${projects++}`);
  mkdirSync(TMPDIR);
  const binary = join(scratch, 'wrapper');
  const script = `#!/bin/sh\necho $$ > "$0.pid"\nTMPDIR="${TMPDIR}" exec "${options.binary}" "$@"\n`;
  writeFileSync(binary, script, { mode: 0o755 });
  await testDatabase({ ...options, binary });
  assert.equal(readdirSync(TMPDIR).length, 1);

  process.kill(Number(readFileSync(`${binary}.pid`, 'utf8')), 'SIGKILL');
  await until('the folder is deleted', () => readdirSync(TMPDIR).length === 0);
  await using app = await testDatabase({ ...options, binary });
  assert.deepEqual(await texts(app.admin), []);
});

for (const ending of ['ends', 'is killed']) {
  test(`nothing stays behind when the runner ${ending}`, async () => {
    const TMPDIR = join(scratch, `tmp-${projects++}`);
    mkdirSync(TMPDIR);
    const script = `const { testDatabase } = await import('@vivarium-db/client/testing');
      console.log((await testDatabase(${JSON.stringify(options)})).url);
      await new Promise(resolve => process.stdin.on('end', resolve).resume());`;
    const env = { ...process.env, TMPDIR };
    const runner = spawn(process.execPath, ['--input-type=module', '--eval', script], { env, detached: true });
    const [url] = await once(runner.stdout, 'data');
    assert.equal(readdirSync(TMPDIR).length, 1);

    if (ending === 'ends') runner.stdin.end();
    else process.kill(-(runner.pid ?? assert.fail()), 'SIGKILL');
    await once(runner, 'exit');
    await until('the folder is deleted', () => readdirSync(TMPDIR).length === 0);
    await until('the server has ended', () => fetch(String(url)).then(() => false, Boolean));
  });
}
