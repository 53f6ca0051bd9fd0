import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { type Options, OutcomeUnknownError } from '@vivarium-db/client';
import { until } from '../../../server/tests/clients/src/server.js';
import { NO_BACKOFF, NO_PATIENCE, patchedPackage } from './patched.js';
import { dispatch, Network, newUser, record, Send, startChat } from './posts.js';
import { FaultyProxy } from './proxy.js';

const { server, key, open, stored } = await startChat();
after(() => server.stop());

// As in a page, where writes are ordered by default.
const browser = await patchedPackage([NO_BACKOFF], `const location = { href: '${server.origin}/app' };`);
const eager = await patchedPackage([NO_PATIENCE]);

function offline(options: Partial<Options> = {}) {
  const network = new Network();
  network.isOnline = false;
  return { network, db: browser.connect({ url: '/', fetch: network.fetch, ...options }) };
}

test('in a browser, autosaves wait out a time offline and commit in order', async t => {
  const { network, db } = offline();
  const texts = ['v1', 'v2', 'refused', 'v4', 'v5'];
  const writes = Promise.allSettled(texts.map(text => db.request(Send, { room: 'autosave', text })));
  assert.equal(db.pendingWrites, 5);
  await until('many more attempts than retries', () => network.failures > 30);
  assert.deepEqual(db.session.get(), { user: null, status: 'offline', pendingWrites: 5 });
  const { reaches } = record(t, db.session);
  network.isOnline = true;
  assert.deepEqual(
    (await writes).map(({ status }) => status === 'rejected'),
    [false, false, true, false, false],
  );
  assert.deepEqual(await stored('autosave'), ['v1', 'v2', 'v4', 'v5']);
  await reaches(state => state.status === 'online' && state.pendingWrites === 0);
});

test('a page warns before it closes while a write waits, and only then', async () => {
  const { network, db } = offline();
  const warns = () => !dispatch('beforeunload');
  assert.equal(warns(), false);
  const write = db.request(Send, { room: 'closing', text: 'a' });
  assert.equal(warns(), true);
  network.isOnline = true;
  await write;
  assert.equal(warns(), false);
});

test('in a page, an empty URL is that of the page', () => {
  assert.equal(browser.connect({ url: '' }).url, `${server.origin}/app`);
});

test('the wait ends as soon as the browser is online', async t => {
  const network = new Network();
  network.isOnline = false;
  const db = open({ fetch: network.fetch, ordered: true });
  // No wait ends by itself.
  const { setTimeout } = globalThis;
  const timers = t.mock.method(globalThis, 'setTimeout', (callback: () => void) => setTimeout(callback, 1e9).unref());
  const write = db.request(Send, { room: 'online', text: 'a' });
  await until('the first failure', () => db.session.get().status === 'offline');
  timers.mock.restore();
  network.isOnline = true;
  dispatch('online');
  await write;
});

test('reads and unordered writes pass a write that waits', async () => {
  const network = new Network();
  const db = open({ fetch: network.fetch, ordered: true });
  const release = network.hold();
  const held = db.request(Send, { room: 'passing', text: 'held' });
  await until('the write', () => network.passed.length === 1);
  const beat = db.request(Send, { room: 'passing', text: 'beat' }, { ordered: false });
  assert.equal(db.pendingWrites, 1);
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"query":"{__typename}"}' };
  await Promise.all([beat, db.request('{ __typename }'), db.fetch(new Request(db.graphql, init))]);
  release();
  await held;
});

test('an aborted write leaves the queue, but one in flight keeps its place until its response', async () => {
  const network = new Network();
  const db = open({ fetch: network.fetch, ordered: true });
  const controller = new AbortController();
  const release = network.hold();
  const aborted = ['sent', 'waiting'].map(text => db.request(Send, { room: 'abort', text }, controller));
  const last = db.request(Send, { room: 'abort', text: 'last' });
  await until('the first write', () => network.passed.length === 1);
  controller.abort();
  await Promise.all(aborted.map(write => assert.rejects(write, { name: 'AbortError' })));
  assert.deepEqual(await until('its commit', async () => (await stored('abort')).join()), 'sent');
  assert.deepEqual([network.passed.length, db.pendingWrites], [1, 2]);
  release();
  await last;
  assert.deepEqual(await stored('abort'), ['sent', 'last']);
});

for (const [limit, options, sleptMs] of [
  ['the retry window of the app', { retryWindowMs: 3_600_000 }, 3_600_001],
  ['the life of an idempotency key', { retryWindowMs: Infinity }, 24 * 3_600_000],
] as const) {
  test(`after a sleep beyond ${limit}, no waiting write is sent`, async t => {
    const { network, db } = offline(options);
    const [first, second] = ['a', 'b'].map(text => db.request(Send, { room: 'slept', text }).catch(error => error));
    await until('an attempt', () => network.failures > 0);
    const now = Date.now();
    t.mock.method(Date, 'now', () => now + sleptMs);
    network.isOnline = true;
    assert.deepEqual([(await first).name, (await second).name], ['OutcomeUnknownError', 'NetworkError']);
    assert.deepEqual(network.passed, []);
    await db.request(Send, { room: 'awake', text: 'a' });
  });
}

test("the server's own refusals use up the retries, and retries: 0 waits for nothing", async () => {
  const errors = [{ message: 'No leader.', extensions: { code: 'UNAVAILABLE', retryable: true } }];
  const { db } = offline({ fetch: async () => Response.json({ errors }, { status: 503 }) });
  await assert.rejects(db.request(Send, { room: 'none', text: 'a' }), { code: 'UNAVAILABLE' });
  const impatient = offline({ retries: 0 });
  await assert.rejects(impatient.db.request(Send, { room: 'none', text: 'a' }), { name: OutcomeUnknownError.name });
  assert.equal(impatient.network.failures, 1);
});

/** A browser reports a response without CORS headers as a failure of the network. */
const withoutCors: typeof fetch = async (url, init) => {
  const response = await fetch(url, init);
  if (response.status === 413) throw new TypeError('Failed to fetch');
  return response;
};

for (const [status, deadNodes] of [
  [500, []],
  [413, []],
  [502, [`${server.origin}/dead`]],
] as const) {
  test(`a write that a proxy always fails with ${status} uses up its retries, and later ones go on`, async t => {
    const proxy = await FaultyProxy.start(t, server);
    proxy.limit = { bytes: 2000, fault: { status } };
    const fetch: typeof withoutCors = (url, init) =>
      String(url).includes('/dead/') ? Promise.reject(new TypeError('Failed to fetch')) : withoutCors(url, init);
    const { db } = offline({ url: [proxy.url, ...deadNodes], fetch, retries: 3, retryWindowMs: 30_000 });
    const room = `limit ${status}`;
    const large = db.request(Send, { room, text: 'a'.repeat(2000) });
    const small = db.request(Send, { room, text: 'small' });
    await assert.rejects(large, { name: OutcomeUnknownError.name });
    await small;
    assert.deepEqual(await stored(room), ['small']);
    // No probe precedes the first attempt, so its retry is free.
    assert.equal(proxy.sent('content-length').filter(bytes => Number(bytes) > 2000).length, 5);
  });
}

test('a network that is down just before or just after each attempt uses up no retries', async () => {
  // Whether each request passes, in the order: attempt, probe, and after a probe that passes another one.
  const downBefore = [false, true, false];
  const downAfter = [false, true, true, false, false];
  const passes = [downBefore, downBefore, downBefore, downAfter, downAfter, downAfter].flat();
  const flapping: typeof fetch = (url, init) =>
    passes.shift() === false ? Promise.reject(new TypeError('Failed to fetch')) : fetch(url, init);
  await offline({ fetch: flapping, retries: 1 }).db.request(Send, { room: 'flapping', text: 'a' });
  assert.deepEqual([passes, await stored('flapping')], [[], ['a']]);
});

test('a token function can await an unordered write of its own client', async () => {
  let isRenewing = false;
  const token = async () => {
    if (isRenewing) return undefined;
    isRenewing = true;
    await db.request(Send, { room: 'renewal', text: 'renew' }, { ordered: false });
    isRenewing = false;
    return undefined;
  };
  const db = open({ token, ordered: true });
  await db.request(Send, { room: 'renewal', text: 'write' });
  assert.deepEqual(await stored('renewal'), ['renew', 'write']);
});

/** A client whose first call of `token` gets a session by awaiting a write, after `pause`. */
function renewing(room: string, meanwhile: string | undefined, pause?: () => unknown) {
  let current = meanwhile;
  let hasBegun = false;
  const credentials: unknown[] = [];
  const token = async () => {
    if (hasBegun) return current;
    hasBegun = true;
    if (pause) await pause();
    await db.request(Send, { room, text: 'renew' });
    current = (await open().auth.signUp(newUser()))?.token;
    return current;
  };
  const send: typeof fetch = (url, init) => {
    credentials.push(new Headers(init?.headers).get('authorization') === `Bearer ${meanwhile}` ? 'old' : 'other');
    return fetch(url, init);
  };
  const db = (pause ? eager : browser).connect({ url: server.origin, token, ordered: true, fetch: send });
  return { db, credentials };
}

for (const [when, pause] of [
  ['at once', undefined],
  ['after a promise', () => null],
  ['after a timer', () => setImmediate()],
] as const) {
  test(`a token function can await a write of its own client ${when}, and the others keep their order`, async () => {
    for (const meanwhile of [undefined, key]) {
      const room = `${when} ${Boolean(meanwhile)}`;
      const { db, credentials } = renewing(room, meanwhile, pause);
      await Promise.all(['a', 'b', 'c'].map(text => db.request(Send, { room, text })));
      assert.deepEqual(await stored(room), ['renew', 'a', 'b', 'c']);
      if (meanwhile) assert.deepEqual(credentials, ['old', 'other', 'other', 'other']);
      assert.equal(db.pendingWrites, 0);
    }
  });
}

test('a write whose token is slow is not passed by those whose tokens have come', async t => {
  const answers: (() => void)[] = [];
  const token = () =>
    answers.length < 3 ? new Promise<undefined>(resolve => answers.push(() => resolve(undefined))) : undefined;
  const network = new Network();
  const db = open({ token, ordered: true, fetch: network.fetch });
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const writes = ['a', 'b'].map(text => db.request(Send, { room: 'slow', text }));
  answers[1]?.();
  await setImmediate();
  t.mock.timers.tick(3_600_000);
  // The function may have made this one, so it does not wait forever.
  writes.push(db.request(Send, { room: 'slow', text: 'c' }));
  answers[2]?.();
  await setImmediate();
  t.mock.timers.tick(1999);
  await setImmediate();
  assert.deepEqual(network.passed, []);
  t.mock.timers.reset();
  answers[0]?.();
  await Promise.all(writes);
  assert.deepEqual(await stored('slow'), ['a', 'b', 'c']);
});

test('at most 1,000 writes wait', async () => {
  const { db } = offline();
  const controller = new AbortController();
  const send = () => db.request(Send, { room: 'full', text: 'a' }, controller);
  const writes = Promise.allSettled(Array.from({ length: 1000 }, send));
  await assert.rejects(send(), { name: 'NetworkError', message: /1000 writes are waiting/ });
  controller.abort();
  await writes;
  await until('an empty queue', () => db.pendingWrites === 0);
});

test('a waiting write outlives a JWT of its subject, and no other change of the token', async () => {
  const jwt = (claims: object) => `e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.x`;
  const sentAs = async (first: string, second: string) => {
    let token = first;
    const sent: unknown[] = [];
    const fetch: typeof globalThis.fetch = async (_, init) => {
      sent.push(new Headers(init?.headers).get('authorization'));
      return Response.json({ data: {} }, { headers: { 'vivarium-version': '1' } });
    };
    const { db } = offline({ token: () => token, fetch });
    const earlier = db.request(Send, { room: '', text: '' });
    const write = db.request(Send, { room: '', text: '' });
    token = second;
    await earlier;
    assert.equal(sent.shift(), `Bearer ${first}`);
    return write.then(() => sent).catch(error => [error.code, ...sent]);
  };
  const renewed = jwt({ sub: 'ä?>', exp: 2 });
  assert.deepEqual(await sentAs(jwt({ sub: 'ä?>', exp: 1 }), renewed), [`Bearer ${renewed}`]);
  assert.deepEqual(await sentAs(jwt({ sub: 'bob' }), renewed), ['UNAUTHENTICATED']);
  assert.deepEqual(await sentAs(jwt({ sub: 'ä?>', iss: 'other' }), renewed), ['UNAUTHENTICATED']);
  assert.deepEqual(await sentAs('vivs_a', 'vivs_b'), ['UNAUTHENTICATED']);
});
