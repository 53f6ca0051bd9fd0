import assert from 'node:assert/strict';
import { statfsSync, writeFileSync } from 'node:fs';
import { after, type TestContext, test } from 'node:test';
import type { Client, Document, LiveState, Options, OutboxState } from '@vivarium-db/client';
import { IDBIndex, IDBObjectStore } from 'fake-indexeddb';
import { until } from '../../../server/tests/clients/src/server.js';
import { Browser, IN_TAB } from './browser.js';
import { Create, count, direct, startServer } from './notes.js';
import { NO_BACKOFF, patchedPackage } from './patched.js';
import {
  dispatch,
  Me,
  Network,
  newUser,
  Paged,
  type Post,
  Posts,
  record,
  Send,
  SharedStorage,
  startChat,
  texts,
} from './posts.js';

const chat = await startChat();
const url = chat.server.origin;
after(() => chat.server.stop());

const client = await patchedPackage([NO_BACKOFF], IN_TAB);
const DAY_MS = 24 * 3_600_000;

type Room = { posts: { nodes: Post[] } };
const shown = (state: LiveState<Room>) => texts(state.data?.posts.nodes).join();

const sender = (db: Client) =>
  db.write('send', Send, ({ room, text }, { id, change }) => {
    change(Posts, { room }, data => ({ posts: { nodes: [...data.posts.nodes, { id, text }] } }));
  });

/** A browser, whose `load` ends its tabs and opens a new one. */
function start(t: TestContext, options: Partial<Options> = {}) {
  const browser = new Browser(client);
  const network = new Network();
  t.after(() => browser.kill());
  const open = async (own: Partial<Options> = {}, script?: (db: Client) => void) => {
    const tab = await browser.open({ url, fetch: network.fetch, ...options, ...own }, script);
    return { tab, db: tab.db, send: sender(tab.db) };
  };
  const load: typeof open = (own, script) => {
    browser.kill();
    return open(own, script);
  };
  const storesResult = (text: string) =>
    until(`a result with ${text}`, async () =>
      (await browser.table('results')).some(row => `${row.text}`.includes(text)),
    );
  return { browser, network, open, load, storesResult };
}

const isWrite = (init: RequestInit | undefined) => new Headers(init?.headers).has('idempotency-key');
const reaches = (db: Client, condition: (state: OutboxState) => unknown) =>
  until(`${condition}`, () => condition(db.outbox.get()));

test('after a reload, a result shows as stale under the waiting writes, and then goes live', async t => {
  const { network, load, storesResult } = start(t, { retries: 0 });
  const room = 'stale';
  let { db, send } = await load();
  await db.request(Send, { room, text: 'old' });
  record(t, db.live(Posts, { room }));
  await storesResult('old');
  network.isOnline = false;
  await send({ room, text: 'new' });
  assert.ok(dispatch('beforeunload'), 'a stored write needs no warning');

  ({ db } = await load());
  const { reaches, states } = record(t, db.live(Posts, { room }));
  await reaches(state => state.stale);
  assert.equal(db.pendingWrites, 1);
  assert.deepEqual(texts((await db.live(Posts, { room }).first()).posts.nodes), ['old', 'new']);
  network.isOnline = true;
  await reaches(state => !state.stale && db.pendingWrites === 0);
  assert.deepEqual(
    new Set(states.slice(1).map(state => `${shown(state)} ${state.error}`)),
    new Set(['old,new undefined']),
  );
  assert.deepEqual(await chat.stored(room), ['old', 'new']);
});

test('a list is stored too, and `first` prefers the result of the server', async t => {
  const { network, load, storesResult } = start(t);
  const room = 'list';
  const list = (db: Client) => db.liveList(Paged, { room }, { pageSize: 1 });
  let { db } = await load();
  for (const rank of [1, 2]) await db.request(Send, { room, text: `rank ${rank}`, rank });
  const before = record(t, list(db));
  await before.reaches(state => state.hasMore);
  list(db).get().loadMore();
  await storesResult('rank 1');

  network.isOnline = false;
  ({ db } = await load());
  await record(t, list(db)).reaches(state => state.stale && texts(state.nodes).join() === 'rank 2,rank 1');
  network.isOnline = true;
  ({ db } = await load());
  await chat.open().request(Send, { room, text: 'rank 3', rank: 3 });
  assert.deepEqual(texts((await list(db).first()).nodes), ['rank 3']);
});

test('a stored result does not replace `initial`', async t => {
  const { network, load, storesResult } = start(t);
  const room = 'initial';
  await chat.open().request(Send, { room, text: 'old' });
  await (await load()).db.live(Posts, { room }).first();
  await storesResult('old');
  await chat.open().request(Send, { room, text: 'new' });
  const initial = await chat.open().live(Posts, { room }).first();

  network.isOnline = false;
  const { db } = await load();
  const { reaches, states } = record(t, db.live(Posts, { room }, { initial }));
  await record(t, db.live(Posts, { room })).reaches(state => state.stale && shown(state) === 'old');
  assert.ok(states.every(state => state.data === initial && !state.stale));
  await chat.open().request(Send, { room, text: 'live' });
  network.isOnline = true;
  await reaches(state => shown(state) === 'old,new,live');
});

const sendOptimistically = (db: Client, room: string, text: string) => {
  const add = ({ posts }: Room) => ({ posts: { nodes: [...posts.nodes, { id: 'draft', text }] } });
  return db.request(Send, { room, text }, { optimistic: [[Posts, { room }, add]] });
};

test('a store that starts while an optimistic request waits shows its stored result', async t => {
  const { network, load, storesResult } = start(t);
  const room = 'request';
  await chat.open().request(Send, { room, text: 'old' });
  await (await load()).db.live(Posts, { room }).first();
  await storesResult('old');

  network.isOnline = false;
  const { db } = await load();
  const request = sendOptimistically(db, room, 'new');
  await until('an attempt', () => network.failures > 0);
  const { reaches, states } = record(t, db.live(Posts, { room }));
  await reaches(state => state.stale);
  network.isOnline = true;
  await request;
  await reaches(state => !state.stale);
  assert.deepEqual(new Set(states.filter(state => !state.loading).map(shown)), new Set(['old,new']));
});

test('a request in flight does not show twice on a result that was stored meanwhile', async t => {
  const { network, open, storesResult } = start(t);
  const room = 'meanwhile';
  const other = await open({ fetch });
  const { db } = await open();
  const release = network.hold();
  const request = sendOptimistically(db, room, 'once');
  await until('the commit', () => network.answered > 0);
  await other.db.live(Posts, { room }).first();
  await storesResult('once');

  const { reaches, states } = record(t, db.live(Posts, { room }));
  await reaches(state => state.stale);
  release();
  await request;
  await reaches(state => !state.stale);
  assert.deepEqual(new Set(states.filter(state => !state.loading).map(shown)), new Set(['once']));
});

test('a committed write shows on a result that was stored before it', async t => {
  const { network, load, storesResult } = start(t);
  const room = 'before';
  await chat.open().request(Send, { room, text: 'first' });
  await (await load()).db.live(Posts, { room }).first();
  await storesResult('first');
  const write = await (await load()).send({ room, text: 'second' });
  assert.equal((await write.result()).createPost.post.text, 'second');

  network.isOnline = false;
  await record(t, (await load()).db.live(Posts, { room })).reaches(state => shown(state) === 'first,second');
});

test('a refused write is reported with its variables until it is dismissed, even by a page without its name', async t => {
  const { browser, network, load } = start(t);
  network.isOnline = false;
  const { send } = await load();
  for (const text of ['refused', 'later']) await send({ room: 'refusal', text });
  network.isOnline = true;
  for (const _ of ['the page that sends it', 'a later page']) {
    browser.kill();
    const { db } = await browser.open({ url });
    await reaches(db, state => state.waiting.length === 0);
    const [write = assert.fail()] = db.outbox.get().failed;
    assert.deepEqual([write.name, write.variables], ['send', { room: 'refusal', text: 'refused' }]);
    await assert.rejects(write.result(), { violation: { code: 'CHECK_VIOLATION', fields: ['text'] } });
  }
  await (await load()).db.outbox.get().failed[0]?.dismiss();
  assert.deepEqual((await load()).db.outbox.get().failed, []);
  assert.deepEqual(await chat.stored('refusal'), ['later']);
});

test('an open tab learns of a write and of a dismissal whose tab has closed at their commit', async t => {
  const { open } = start(t);
  const watcher = await open();
  const writer = await open();
  writer.tab.endsAtCommit = true;
  writer.send({ room: 'closed', text: 'refused' }).catch(() => {});
  await reaches(watcher.db, state => state.failed.length === 1);

  const dismisser = await open();
  dismisser.tab.endsAtCommit = true;
  dismisser.db.outbox.get().failed[0]?.dismiss();
  await reaches(watcher.db, state => state.failed.length === 0);
});

test('stored writes and others commit in the order of their calls, also if another tab sends', async t => {
  const { network, open, load } = start(t);
  const room = 'mixed';
  network.isOnline = false;
  await (await load()).send({ room, text: '1' });
  const writes: Promise<unknown>[] = [];
  const { db, send } = await load({}, db => writes.push(db.request(Send, { room, text: '2' })));
  await send({ room, text: '3' });
  writes.push(db.request(Send, { room, text: '4' }));
  assert.equal(db.pendingWrites, 4);

  const other = await open({ fetch });
  await reaches(other.db, state => state.waiting.length === 1);
  const failures = network.failures;
  await until('further attempts of the first tab', () => network.failures > failures + 20);
  assert.deepEqual(await chat.stored(room), ['1']);
  network.isOnline = true;
  await Promise.all(writes);
  assert.deepEqual(await chat.stored(room), ['1', '2', '3', '4']);
});

test('another tab keeps that order behind a write that takes long', async t => {
  const { browser, open } = start(t);
  const room = 'slow';
  let finish: (() => void) | undefined;
  const slow: typeof fetch = async (url, init) => {
    if (String(init?.body).includes('upload')) await new Promise<void>(resolve => (finish = resolve));
    return fetch(url, init);
  };
  const { db, send } = await open({ fetch: slow });
  const upload = db.request(Send, { room, text: 'upload' });
  const write = await send({ room, text: 'caption' });

  // Each question follows the end of the other tab's patience.
  await open({ timeoutMs: 500 });
  await until('a second question', async () => browser.questions > 1 || (await chat.stored(room)).length > 0);
  finish?.();
  await Promise.all([upload, write.result()]);
  assert.deepEqual(await chat.stored(room), ['upload', 'caption']);
});

test('a write that is not stored keeps its time limit behind a stored one', async t => {
  const { network, load } = start(t, { retryWindowMs: 50 });
  const room = 'overdue';
  network.isOnline = false;
  const { db, send } = await load();
  const stored = await send({ room, text: 'stored' });
  const payment = db.request(Send, { room, text: 'payment' }).catch(error => error.name);
  const { failures } = network;
  await until('over 50 ms offline', () => network.failures > failures + 100);
  network.isOnline = true;
  assert.equal(await payment, 'NetworkError');
  await stored.result();
  assert.deepEqual(await chat.stored(room), ['stored']);
});

test('a frozen tab does not hold up the others for ever', async t => {
  const { open } = start(t);
  let thaw: (() => void) | undefined;
  const freezing: typeof fetch = async (url, init) => {
    if (isWrite(init)) await new Promise<void>(resolve => (thaw = resolve));
    return fetch(url, init);
  };
  const frozen = await (await open({ fetch: freezing })).send({ room: 'frozen', text: 'a' });
  await until('the attempt', () => thaw);
  await (await (await open({ timeoutMs: 1000 })).send({ room: 'frozen', text: 'b' })).result();
  thaw?.();
  await frozen.result();
  assert.deepEqual(await chat.stored('frozen'), ['a', 'b']);
});

test('a write that a proxy always fails is reported, and the later ones go on', async t => {
  const limited: typeof fetch = async (url, init) =>
    String(init?.body).length > 2000 ? new Response('Too large', { status: 413 }) : fetch(url, init);
  const { send } = await start(t, { fetch: limited }).load();
  const large = await send({ room: 'limit', text: 'a'.repeat(2000) });
  await (await send({ room: 'limit', text: 'small' })).result();
  await assert.rejects(large.result(), { name: 'OutcomeUnknownError' });
});

test('a write waits for a server that is unavailable, however many attempts that takes', async t => {
  const errors = [{ message: 'No leader.', extensions: { code: 'UNAVAILABLE', retryable: true } }];
  let refusals = 40;
  const unavailable: typeof fetch = async (url, init) =>
    isWrite(init) && refusals-- > 0 ? Response.json({ errors }, { status: 503 }) : fetch(url, init);
  const { send } = await start(t, { fetch: unavailable }).load();
  await (await send({ room: 'unavailable', text: 'a' })).result();
  assert.deepEqual(await chat.stored('unavailable'), ['a']);
});

test('writes wait in order for a full disk of the server, which still takes deletes', async t => {
  const server = await startServer(t);
  const { host } = new URL(server.origin);
  const config = `${server.data}.toml`;
  server.options.push('--config', config);
  const restart = async (reserveBytes: number) => {
    writeFileSync(config, `[storage]\nreserve_bytes = ${reserveBytes}`);
    await server.stop();
    await server.start(host);
  };
  const Delete: Document<unknown, { text: string }> =
    'mutation ($text: String!) { deleteNotes(where: { text: { eq: $text } }) { affectedCount } }';
  for (const text of ['first', 'unordered']) await direct(server).request(Create, { text });
  const { bavail, bsize } = statfsSync(server.data);
  await restart(2 * bavail * bsize);
  const isRefused = () =>
    direct(server)
      .request(Create, { text: 'probe' })
      .then(
        () => false,
        error => error.code === 'DISK_FULL',
      );
  await until('the alarm', isRefused);

  let refusals = 0;
  const { db } = await start(t, { url: server.origin, onRetry: () => refusals++ }).load();
  const [create, remove] = [db.write('create', Create), db.write('delete', Delete)];
  await (await remove({ text: 'first' })).result();
  await create({ text: 'kept' });
  await create({ text: 'deleted' });
  const last = await remove({ text: 'deleted' });
  await reaches(db, state => refusals > 30 || state.failed.length > 0);
  assert.deepEqual([db.outbox.get().waiting.length, db.outbox.get().failed.length], [3, 0]);
  await db.request(Delete, { text: 'unordered' }, { ordered: false });

  await restart(0);
  await last.result();
  const counts = ['first', 'unordered', 'kept', 'deleted'].map(text => count(server, text));
  assert.deepEqual(await Promise.all(counts), [0, 0, 1, 0]);
});

test('results go on while a write whose response was lost waits for a full disk, and its doubt stays', async t => {
  const errors = [{ message: 'The disk is full.', extensions: { code: 'DISK_FULL', retryable: false } }];
  const room = 'full';
  let attempts = 0;
  const full: typeof fetch = async (url, init) => {
    if (isWrite(init) && attempts++ === 0) return new Response('', { status: 502 });
    if (isWrite(init)) return Response.json({ errors }, { status: 507 });
    const response = await fetch(url, init);
    const headers = [...response.headers].filter(([name]) => name !== 'date');
    return new Response(response.body, { status: response.status, headers });
  };
  const own = await startChat(t);
  const { db, send } = await start(t, { url: own.server.origin, fetch: full }).load();
  const write = await send({ room, text: 'mine' });
  await until('a refusal', () => attempts > 1);
  const { reaches } = record(t, db.live(Posts, { room }));
  await own.open().request(Send, { room, text: 'other' });
  await reaches(state => !state.stale && shown(state) === 'other,mine');

  const { now } = Date;
  t.mock.method(Date, 'now', () => now() + DAY_MS);
  await assert.rejects(write.result(), client.OutcomeUnknownError);
});

test('a write whose lost response an erasure has removed is not called refused', async t => {
  const server = await startServer(t);
  const erasing: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    const id = isWrite(init) && (await response.clone().json()).data?.createNote.note.id;
    if (!id) return response;
    await direct(server).request(`mutation { eraseNotes(ids: ["${id}"]) { deletedIds } }`);
    throw new TypeError('Failed to fetch');
  };
  const { db } = await start(t, { url: server.origin, fetch: erasing }).load();
  const write = await db.write('create', Create)({ text: 'stored' });
  const errors = [await write.result().catch(error => error)];
  errors.push(await db.request(Create, { text: 'plain' }, { idempotencyKey: 'key' }).catch(error => error));
  assert.deepEqual(
    errors.map(error => [error.name, error.idempotencyKey, error.cause?.errors[0].extensions.outcome]),
    [write.id, 'key'].map(key => ['OutcomeUnknownError', key, 'COMMITTED']),
  );

  const headers = { 'content-type': 'application/json', 'idempotency-key': 'key' };
  const body = JSON.stringify({ query: Create, variables: { text: 'plain' } });
  assert.match(await (await db.fetch(db.graphql, { method: 'POST', headers, body })).text(), /"COMMITTED"/);
});

test('a write is repeated while the server does not know whether it has committed', async t => {
  const extensions = { code: 'UNAVAILABLE', retryable: false, outcome: 'UNKNOWN' };
  // So many requests would use up the rate limit of the shared server.
  const own = await startChat(t);
  let losses = 30;
  const unsure: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    if (!isWrite(init) || losses-- <= 0) return response;
    return Response.json({ errors: [{ message: 'The result is lost.', extensions }] }, { status: 503 });
  };
  const { send } = await start(t, { url: own.server.origin, fetch: unsure }).load();
  await (await send({ room: 'unsure', text: 'a' })).result();
  assert.deepEqual(await own.stored('unsure'), ['a']);
});

for (const [clock, shiftMs, hasDate, outcome] of [
  ["a wrong clock does not matter while the server's time is known", 30 * DAY_MS, true, 'committed'],
  ["without the server's time, a day on the device's clock ends it", DAY_MS, false, 'OutcomeUnknownError'],
  ['so does a clock that was set back', -DAY_MS, false, 'OutcomeUnknownError'],
] as const) {
  test(`a write whose response was lost: ${clock}`, async t => {
    let state: 'losing' | 'offline' | 'online' = 'losing';
    const losing: typeof fetch = async (url, init) => {
      if (state === 'offline') throw new TypeError('Failed to fetch');
      const response = await fetch(url, init);
      if (state === 'losing' && isWrite(init)) {
        state = 'offline';
        throw new TypeError('Failed to fetch');
      }
      const headers = [...response.headers].filter(([name]) => hasDate || name !== 'date');
      return new Response(response.body, { status: response.status, headers });
    };
    const { load } = start(t, { fetch: losing });
    const { send } = await load();
    for (const text of ['lost', 'unsent']) await send({ room: clock, text });
    await until('the loss', () => state === 'offline');

    const { now } = Date;
    t.mock.method(Date, 'now', () => now() + shiftMs);
    const { waiting } = (await load()).db.outbox.get();
    state = 'online';
    const outcomes = waiting.map(write =>
      write.result().then(
        () => 'committed',
        error => error.name,
      ),
    );
    assert.deepEqual(await Promise.all(outcomes), [outcome, 'committed']);
    assert.deepEqual(await chat.stored(clock), ['lost', 'unsent']);
  });
}

test("a session that ends deletes the results, and keeps the writes for its user's next sign-in", async t => {
  const { browser, network, load, storesResult } = start(t);
  const [ada, bob] = [newUser(), newUser()];
  let { db, send } = await load();
  const { token } = (await db.auth.signUp(ada)) ?? assert.fail();
  await db.live('subscription { me { email } }').first();
  await storesResult(ada.email);
  network.isOnline = false;
  await send({ room: 'ended', text: 'of Ada' });
  await chat.open({ token }).auth.signOut();
  network.isOnline = true;
  await until('the end of the session', () => !db.session.get().user);
  await until('no result', async () => (await browser.table('results')).length === 0);

  await db.auth.signUp(bob);
  ({ db, send } = await load());
  assert.deepEqual(db.outbox.get().waiting, []);
  await (await send({ room: 'ended', text: 'of Bob' })).result();
  await db.auth.signOut();
  await db.auth.signIn(ada);
  await until('her write', async () => (await chat.stored('ended')).join() === 'of Bob,of Ada');
});

test('a session that has vanished leaves only its waiting writes, and the user of another tab keeps all', async t => {
  const { browser, network, open, storesResult } = start(t);
  const [ada, bob] = [newUser(), newUser()];
  const signUp = async (user: typeof ada) => {
    const tab = await browser.open({ url, fetch: network.fetch, session: new SharedStorage() });
    await tab.db.auth.signUp(user);
    await tab.db.live(Me).first();
    await storesResult(user.email);
    await (await sender(tab.db)({ room: 'vanished', text: user.email })).result();
    return tab;
  };
  const adas = await signUp(ada);
  await signUp(bob);
  network.isOnline = false;
  await sender(adas.db)({ room: 'vanished', text: 'waiting' });
  adas.kill();

  await open();
  const textOf = async (table: 'contents' | 'results') =>
    (await browser.table(table)).map(row => row.text ?? row.operation).join();
  await until('no result of Ada', async () => !(await textOf('results')).includes(ada.email));
  assert.ok((await textOf('results')).includes(bob.email));
  assert.deepEqual((await textOf('contents')).match(/user\d+@example.com|waiting/g), [bob.email, 'waiting']);
});

test('a sign-out needs `discard` for the write of any tab, and then leaves nothing', async t => {
  const { browser, network, open, storesResult } = start(t);
  const { db } = await open({ fetch });
  const user = newUser();
  await db.auth.signUp(user);
  const other = await open();
  record(t, other.db.live('subscription { me { email } }'));
  await storesResult(user.email);
  await (await other.send({ room: 'out', text: 'committed' })).result();
  await assert.rejects((await other.send({ room: 'out', text: 'refused' })).result());
  await assert.rejects(db.auth.signOut(), { code: 'PRECONDITION_FAILED' });
  assert.ok(db.session.get().user);

  network.isOnline = false;
  await db.auth.signOut({ discard: true });
  assert.deepEqual([db.outbox.get().failed, db.session.get().user], [[], null]);
  for (const name of ['writes', 'contents', 'responses', 'reserves', 'results', 'sizes'] as const)
    assert.deepEqual(await browser.table(name), []);
  await until('the other tab', () => other.db.outbox.get().failed.length === 0);
});

test('a result that the server now refuses is deleted', async t => {
  const { browser, load, storesResult } = start(t);
  await chat.open().request(Send, { room: 'revoked', text: 'secret' });
  await (await load()).db.live(Posts, { room: 'revoked' }).first();
  await storesResult('secret');
  const errors = [{ message: 'No.', extensions: { code: 'FORBIDDEN', retryable: false } }];
  const { db } = await load({ fetch: async () => Response.json({ errors }, { status: 403 }) });
  await record(t, db.live(Posts, { room: 'revoked' })).reaches(state => state.error && !state.data);
  await until('no result', async () => (await browser.table('results')).length === 0);
});

test("a result beyond the browser's quota still deletes the earlier one", async t => {
  const { browser, load, storesResult } = start(t);
  const { db } = await load();
  await db.request(Send, { room: 'quota', text: 'earlier' });
  record(t, db.live(Posts, { room: 'quota' }));
  await storesResult('earlier');
  t.mock.method(IDBObjectStore.prototype, 'put', () => {
    throw new DOMException('The quota is used up.', 'QuotaExceededError');
  });
  await db.request(Send, { room: 'quota', text: 'later' });
  await reaches(db, state => state.error);
  assert.deepEqual(await browser.table('results'), []);
});

test('in a full store results give way, and then a write is refused and never sent', async t => {
  const { browser, network, load, storesResult } = start(t, { offline: { bytesMax: 3000 } });
  const { db, send } = await load();
  const room = 'bound';
  await db.request(Send, { room: 'large', text: 'l'.repeat(3000) });
  await db.request(Send, { room: 'small', text: 's'.repeat(1000) });
  await db.live(Posts, { room: 'small' }).first();
  await storesResult('sss');
  assert.equal((await db.live(Posts, { room: 'large' }).first()).posts.nodes.length, 1);
  await reaches(db, state => state.error?.name === 'StorageError');
  assert.equal((await browser.table('results')).length, 1);

  network.isOnline = false;
  await send({ room, text: 'a'.repeat(2000) });
  assert.deepEqual(await browser.table('results'), []);
  await assert.rejects(send({ room, text: 'b'.repeat(1000) }), client.StorageError);
  const last = await send({ room, text: 'c' });
  assert.equal(db.pendingWrites, 2);
  network.isOnline = true;
  await last.result();
  assert.equal((await chat.stored(room)).map(text => text[0]).join(), 'a,c');
});

/** About the space that a value takes in IndexedDB. */
function sizeOf(value: unknown): number {
  if (value instanceof Blob) return value.size;
  if (value instanceof ArrayBuffer) return value.byteLength;
  if (typeof value !== 'object' || !value) return String(value).length;
  return Object.entries(value).reduce((sum, [name, member]) => sum + name.length + sizeOf(member), 0);
}

/** Returns a function that sets the quota. As in Chromium, a value must fit beside the one that it replaces. */
function limitQuota(t: TestContext) {
  const sizes = new Map<string, number>();
  const used = () => [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  let quota = Infinity;
  for (const name of ['add', 'put', 'delete'] as const) {
    const original = IDBObjectStore.prototype[name] as (...given: unknown[]) => IDBRequest;
    t.mock.method(IDBObjectStore.prototype, name, function (this: IDBObjectStore, ...given: unknown[]) {
      const bytes = name === 'delete' ? 0 : sizeOf(given[0]);
      if (bytes > 0 && used() + bytes > quota) throw new DOMException('The quota is used up.', 'QuotaExceededError');
      const request = original.apply(this, given);
      this.transaction.addEventListener('complete', () =>
        sizes.set(`${this.name} ${request.result ?? given[0]}`, bytes),
      );
      return request;
    });
  }
  return (freeBytes: number) => {
    quota = used() + freeBytes;
  };
}

test("writes that have filled the browser's quota to the last byte are sent", async t => {
  const leave = limitQuota(t);
  const { network, load } = start(t);
  const room = 'brim';
  const { db, send } = await load();
  network.isOnline = false;
  for (const text of ['a', 'refused', 'b'.repeat(500_000), 'c']) await send({ room, text });
  leave(0);
  await assert.rejects(send({ room, text: 'd' }), client.StorageError);

  network.isOnline = true;
  await reaches(db, state => state.waiting.length === 0 || state.error);
  assert.deepEqual([db.outbox.get().error, db.outbox.get().failed.length], [undefined, 1]);
  assert.equal((await chat.stored(room)).map(text => text[0]).join(), 'a,b,c');
});

test("a response beyond the browser's quota ends its write, and only the sending tab has it", async t => {
  const leave = limitQuota(t);
  const { network, open } = start(t);
  const text = 'a'.repeat(900_000);
  const Twice: Document<{ createPost: { post: { again: string } } }, { text: string }> =
    'mutation ($text: String!) { createPost(data: { room: "response", text: $text }) { post { text again: text } } }';
  network.isOnline = false;
  const { db } = await open();
  const write = await db.write('twice', Twice)({ text });
  const other = await open({ fetch: () => Promise.reject(new TypeError('Failed to fetch')) });
  const [seen = assert.fail()] = other.db.outbox.get().waiting;
  leave(1000);

  network.isOnline = true;
  await reaches(db, state => state.waiting.length === 0 || state.error);
  assert.equal(db.outbox.get().error, undefined);
  assert.equal((await write.result()).createPost.post.again, text);
  await assert.rejects(seen.result(), client.OutcomeUnknownError);
  assert.equal((await chat.stored('response')).length, 1);
});

test('a live result reads neither the requests nor the responses of finished writes', async t => {
  const { load, storesResult } = start(t);
  const large = 'a'.repeat(100_000);
  const { send } = await load();
  await (await send({ room: 'finished', text: large })).result();
  await assert.rejects((await send({ room: large, text: 'refused' })).result());
  const { db } = await load();

  const reads = [
    t.mock.method(IDBObjectStore.prototype, 'get'),
    t.mock.method(IDBObjectStore.prototype, 'getAll'),
    t.mock.method(IDBIndex.prototype, 'getAll'),
  ];
  record(t, db.live(Posts, { room: 'cost' }));
  await db.request(Send, { room: 'cost', text: 'small' });
  await storesResult('small');
  const requests = reads.flatMap(({ mock }) => mock.calls.map(call => call.result));
  await until('the readings', () => requests.every(request => request?.readyState === 'done'));
  const bytes = sizeOf(requests.map(request => request?.result));
  assert.ok(bytes > 0 && bytes < large.length, `${bytes} bytes`);
});

test('a file is stored with its write, within the bound', async t => {
  const server = await startServer(t, 'test/files.graphql');
  const { network, load } = start(t, { url: server.origin, offline: { bytesMax: 10_000 } });
  const Upload: Document<unknown, { data: { file: File } }> =
    'mutation ($data: DocCreate!) { createDoc(data: $data) { doc { id } } }';
  const fileOf = (text: string) => new File([text], 'näme.txt', { type: 'text/plain' });
  const { db } = await load();
  await db.auth.signUp(newUser());
  network.isOnline = false;
  const upload = db.write('upload', Upload);
  await assert.rejects(upload({ data: { file: fileOf('a'.repeat(10_000)) } }), client.StorageError);
  await upload({ data: { file: fileOf('contents') } });

  const later = await load();
  const [write = assert.fail()] = later.db.outbox.get().waiting;
  assert.equal(await (write.variables.data as { file: File }).file.text(), 'contents');
  network.isOnline = true;
  await write.result();
  assert.deepEqual(await later.db.request('{ docs { nodes { file { name size } } } }'), {
    docs: { nodes: [{ file: { name: 'näme.txt', size: 8 } }] },
  });
});

test('a write that could not be read again is not stored', async t => {
  const { browser, load } = start(t);
  const write = (await load()).db.write('dotted', 'mutation { nothing }');
  await assert.rejects(write({ files: { 'a.txt': new Blob(['a']) } }), TypeError);
  assert.deepEqual(await browser.table('writes'), []);
});

test('a write whose contents the browser has lost fails alone, and can be dismissed', async t => {
  const { browser, network, load } = start(t);
  const room = 'lost contents';
  const { send } = await load();
  network.isOnline = false;
  for (const text of ['lost', 'kept']) await send({ room, text });
  await browser.request('contents', table => table.delete(1));

  network.isOnline = true;
  const { db } = await load();
  await record(t, db.live(Posts, { room })).reaches(state => shown(state) === 'kept' && db.pendingWrites === 0);
  assert.deepEqual(await chat.stored(room), ['kept']);
  const [write = assert.fail(), ...others] = db.outbox.get().failed;
  assert.deepEqual([write.name, write.error.name, others], ['send', 'StorageError', []]);
  await write.dismiss();
  assert.deepEqual(db.outbox.get().failed, []);
});

test('a file is stored as bytes, and one that 0.5.0 has stored as a Blob keeps its type too', async t => {
  const { browser, network, load } = start(t);
  const write = (await load()).db.write('file', 'mutation { nothing }');
  network.isOnline = false;
  for (const name of ['new', 'old']) await write({ file: new File([name], name, { type: 'text/csv' }) });
  const [{ operation, files } = {}] = await browser.table('contents');
  assert.ok((files as { blob: unknown }[])[0]?.blob instanceof ArrayBuffer);
  const old = { at: 'variables.file', name: 'old', blob: new Blob(['old'], { type: 'text/csv' }) };
  await browser.request('contents', table => table.put({ operation, files: [old] }, 2));

  const stored = (await load()).db.outbox.get().waiting.map(({ variables }) => variables.file as File);
  const described = await Promise.all(stored.map(async file => `${file.type} ${await file.text()}`));
  assert.deepEqual(described, ['text/csv new', 'text/csv old']);
});

test('a row has the members that the pages of earlier deploys have written', async t => {
  const { browser, load } = start(t);
  const { db } = await load();
  const write = await db.write('name', 'mutation { nothing }')({});
  const { errors } = await write.result().then(
    () => assert.fail(),
    error => error,
  );
  const [{ doubtSince, ...row } = {}] = await browser.table('writes');
  assert.deepEqual(Object.keys(doubtSince as object), ['deviceMs', 'serverMs']);
  assert.deepEqual(row, {
    position: 1,
    owner: `${url} `,
    key: write.id,
    name: 'name',
    bytes: 47,
    isHeld: false,
    attempts: 1,
    failure: { message: errors[0].message, errors, mayHaveCommitted: false },
  });
  const operation = '{"query":"mutation { nothing }","variables":{}}';
  assert.deepEqual(await browser.table('contents'), [{ operation, files: [] }]);
});

test('where nothing can be stored, a stored write is an error, and all else works', async t => {
  const insecure = await patchedPackage([], `${IN_TAB} const navigator = {};`);
  const db = insecure.connect({ url, offline: true });
  const room = 'insecure';
  await assert.rejects(sender(db)({ room, text: 'stored' }), { name: 'StorageError', message: /HTTPS/ });
  await db.request(Send, { room, text: 'plain' });
  await record(t, db.live(Posts, { room })).reaches(state => shown(state) === 'plain');
  assert.deepEqual([db.outbox.get().error?.name, db.pendingWrites], ['StorageError', 0]);

  await db.auth.signUp(newUser());
  await assert.rejects(db.auth.signOut(), { name: 'StorageError' });
  assert.equal(db.session.get().user, null);
});

test('without the option, its code is not loaded', async () => {
  const watched = await patchedPackage(
    [['device.js', 'class Device', 'globalThis.hasDevice = true; class Device']],
    IN_TAB,
  );
  const db = watched.connect({ url });
  await db.live(Posts, { room: 'none' }).first();
  await assert.rejects(sender(db)({ room: 'none', text: 'a' }), /needs the `offline` option/);
  assert.ok(!('hasDevice' in globalThis));
  assert.throws(() => watched.connect({ url, token: 'a', offline: true }), /either `token` or `offline`/);
});
