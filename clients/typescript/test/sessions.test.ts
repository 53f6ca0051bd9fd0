import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { connect, NetworkError } from '@vivarium-db/client';
import { until } from '../../../server/tests/clients/src/server.js';
import { dispatch, Me, Network, newUser, Posts, record, Send, SharedStorage, startChat } from './posts.js';
import { FaultyProxy } from './proxy.js';

const { server, open, stored, key, cli } = await startChat();
/** A server allows an address 20 sign-ins a minute, which is too few for all these tests. */
const second = await startChat();
after(() => Promise.all([server.stop(), second.server.stop()]));

const WHO = '{ me { email name } }';

test('a session outlives its page, and other tabs follow it', async t => {
  const session = new SharedStorage();
  const [tab, other] = [open({ session }), open({ session })];
  const ada = newUser();
  const user = (await tab.auth.signUp({ ...ada, data: { name: 'Ada' } }))?.user;
  assert.deepEqual(open({ session }).session.get().user, user);
  dispatch('storage');
  assert.deepEqual(other.session.get().user, user);
  assert.deepEqual(await other.request(WHO), { me: { email: ada.email, name: 'Ada' } });

  const store = other.live(Me, {}, { initial: { me: { email: ada.email } } });
  const { reaches, states } = record(t, store);
  await until('the result', () => states.length > 1);
  // Whoever hears of the next user must not find the data of this one.
  const seen: unknown[] = [];
  t.after(other.session.subscribe(state => state.user?.id !== user?.id && seen.push(store.get().data)));
  const bob = newUser();
  await tab.auth.signUp(bob);
  dispatch('storage');
  assert.deepEqual([seen, states.at(-1)?.data, states.at(-1)?.loading], [[undefined], undefined, true]);
  await reaches(state => state.data?.me?.email === bob.email);

  const { token } = await tab.auth.refresh();
  await tab.auth.signOut();
  dispatch('storage');
  assert.deepEqual([other.session.get().user, store.get().data, session.items.size], [null, undefined, 0]);
  await assert.rejects(open({ token }).request(WHO), { code: 'UNAUTHENTICATED' });
});

const isRevoked = (token: string) =>
  second
    .open({ token })
    .request(WHO)
    .then(
      () => false,
      error => error.code === 'UNAUTHENTICATED',
    );

test('a sign-out during an outage revokes the session later, in the same page or in the next', async () => {
  const session = new SharedStorage();
  const network = new Network();
  const db = second.open({ session, fetch: network.fetch, retries: 0 });
  for (const resume of [() => db.request('{ __typename }'), () => second.open({ session })]) {
    const { token } = (await db.auth.signUp(newUser())) ?? assert.fail();
    network.isOnline = false;
    await assert.rejects(db.auth.signOut(), NetworkError);
    assert.deepEqual([db.session.get().user, await isRevoked(token)], [null, false]);

    network.isOnline = true;
    await resume();
    await until('an empty storage', () => session.items.size === 0);
    assert.ok(await isRevoked(token));
  }
});

test('an offline client stops asking the server when its last listener has left', async t => {
  const network = new Network();
  network.isOnline = false;
  const db = second.open({ session: new SharedStorage(), fetch: network.fetch });
  const { reaches, stop } = record(t, db.session);
  await reaches(state => state.status === 'offline');
  stop();
  const { failures } = network;
  // The next probe would follow within 200 ms.
  await setTimeout(500);
  assert.equal(network.failures, failures);
});

test('a sign-in revokes the session that it replaces, but only in a storage', async () => {
  const onServer = second.open();
  const kept = (await onServer.auth.signUp(newUser())) ?? assert.fail();
  await onServer.auth.signUp(newUser());

  const inPage = second.open({ session: new SharedStorage() });
  const replaced = (await inPage.auth.signUp(newUser())) ?? assert.fail();
  const current = (await inPage.auth.signUp(newUser())) ?? assert.fail();
  await until('the revocation', () => isRevoked(replaced.token));
  assert.deepEqual([await isRevoked(kept.token), await isRevoked(current.token)], [false, false]);
  assert.deepEqual(inPage.session.get().user, current.user);
});

test('a login changes with the password, and a wrong password signs nobody out', async () => {
  const db = second.open();
  const ada = newUser();
  const { email } = newUser();
  await db.auth.signUp(ada);
  await assert.rejects(db.auth.changeEmail({ email, password: 'wrong horse' }), { code: 'UNAUTHENTICATED' });
  await db.auth.changeEmail({ email, password: ada.password });
  assert.deepEqual(await db.request(WHO), { me: { email, name: null } });
});

for (const [transport, options] of [
  ['a socket', {}],
  ['NDJSON', { WebSocket: null }],
] as const) {
  test(`a revoked session ends signed out, and live queries over ${transport} go on for a visitor`, async t => {
    const session = new SharedStorage();
    const db = open({ session, ...options });
    const { token } = (await db.auth.signUp(newUser())) ?? assert.fail();
    const [me, posts] = [record(t, db.live(Me)), record(t, db.live(Posts, { room: transport }))];
    await me.reaches(state => state.data);
    await open({ token }).auth.signOut();
    await until('the sign-out', () => db.session.get().user === null);
    assert.equal(session.items.size, 0);
    await me.reaches(state => !state.data);
    await db.request(Send, { room: transport, text: 'a' });
    await posts.reaches(state => state.data?.posts.nodes.length === 1);
  });
}

test('a stored session that has ended is found out by whatever comes first', async t => {
  const session = new SharedStorage();
  const ada = newUser();
  await open({ session }).auth.signUp(ada);
  const [[name, text] = ['', '']] = session.items;
  await open({ session }).auth.signOut();
  const reopen = () => {
    session.setItem(name, text);
    return open({ session, ordered: true });
  };
  const listening = reopen();
  await record(t, listening.session).reaches(state => !state.user && state.status === 'online');
  await reopen().live(Posts, { room: 'ended' }).first();
  assert.equal(session.items.size, 0);
  const writing = reopen();
  const writes = ['a', 'b'].map(text => writing.request(Send, { room: 'ended', text }));
  await Promise.all(writes.map(write => assert.rejects(write, { code: 'UNAUTHENTICATED' })));
  assert.deepEqual([writing.session.get().user, await stored('ended')], [null, []]);
  await reopen().auth.signIn(ada);
  assert.notEqual(session.getItem(name), text);
});

test('a wrong password, a proxy and a damaged storage sign nobody in or out', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const session = new SharedStorage();
  session.setItem(`vivarium:${proxy.url}`, '{"token":');
  const db = open({ url: proxy.url, session });
  const ada = newUser();
  assert.equal(db.session.get().user, null);
  session.setItem = () => assert.fail('The storage is full.');
  const user = (await db.auth.signUp(ada))?.user;
  await assert.rejects(db.auth.signIn({ ...ada, password: 'wrong horse' }), { code: 'UNAUTHENTICATED' });
  const body = JSON.stringify({ old: 'wrong horse', new: 'another horse' });
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
  assert.equal((await db.fetch(`${db.url}/auth/password`, init)).status, 401);
  proxy.faults.push({ status: 401 }, { status: 502 });
  await assert.rejects(db.request(WHO), NetworkError);
  await assert.rejects(db.auth.signIn(ada), NetworkError);
  assert.deepEqual(db.session.get().user, user);
  assert.ok(await db.request(WHO));
});

test('refreshes of two tabs do not undo each other, and a lost one is repeated', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const session = new SharedStorage();
  const network = new Network();
  const [slow, fast] = [open({ url: proxy.url, session, fetch: network.fetch }), open({ url: proxy.url, session })];
  await fast.auth.signUp(newUser());
  const release = network.hold();
  const late = slow.auth.refresh();
  await until('the slow refresh', () => network.answered === 1);
  proxy.faults.push('lose');
  await fast.auth.refresh();
  const { token } = await fast.auth.refresh();
  release();
  assert.notEqual((await late).token, token);
  await slow.request(WHO);
  assert.equal(network.passed.at(-1)?.authorization, `Bearer ${token}`);
});

test('a refresh keeps results and waiting writes, and a sign-out fails these', async t => {
  const network = new Network();
  const db = open({ fetch: network.fetch, ordered: true });
  await db.auth.signUp(newUser());
  const { states, reaches } = record(t, db.live(Posts, { room: 'waiting' }));
  await reaches(state => state.data);
  const sendTwo = async (texts: string[]) => {
    const { answered } = network;
    const release = network.hold();
    const writes = texts.map(text => db.request(Send, { room: 'waiting', text }).then(Boolean, error => error.code));
    await until('the first write', () => network.answered > answered);
    return { release, writes };
  };
  const kept = await sendTwo(['a', 'b']);
  await db.auth.refresh();
  kept.release();
  await reaches(state => state.data?.posts.nodes.length === 2);
  assert.ok(states.slice(1).every(state => state.data));

  const failed = await sendTwo(['c', 'd']);
  await db.auth.signOut();
  assert.equal(await failed.writes[1], 'UNAUTHENTICATED');
  failed.release();
  assert.equal(await failed.writes[0], true);
  assert.deepEqual(await stored('waiting'), ['a', 'b', 'c']);
});

test('a client with a token remains that caller', async () => {
  const db = open({ token: key });
  assert.ok(await db.auth.signUp(newUser()));
  assert.deepEqual([db.session.get().user, await db.request('{ me { id } }')], [null, { me: null }]);
  assert.throws(() => open({ token: key, session: new SharedStorage() }), /either/);
  assert.throws(() => connect({ url: undefined as never }), /`url` is missing/);
});

test('forward gives each address its own sign-in limit, and its key follows no redirect', async t => {
  const forwarding = cli('key', 'create', 'app', '--role', '@forward');
  const from = (address: string, url = server.origin) => open({ url, forward: { key: forwarding, address } });
  const ada = newUser();
  await from('192.0.2.1').auth.signUp(ada);
  const guess = () => from('192.0.2.2').auth.signIn({ ...ada, password: 'wrong horse' });
  await until('the limit', () => guess().catch(error => error.code === 'RATE_LIMITED'));
  await from('2001:db8::1').auth.signIn(ada);
  await from('192.0.2.1').live(Posts, { room: 'forward' }).first();
  assert.throws(() => from('192.0.2.1; for=192.0.2.3'), TypeError);

  const [proxy, elsewhere] = [await FaultyProxy.start(t, server), await FaultyProxy.start(t, server)];
  const redirect = { status: 307, headers: { location: `${elsewhere.url}/graphql` } };
  proxy.faults.push(redirect, redirect);
  await assert.rejects(from('192.0.2.1', proxy.url).request('{ __typename }'), NetworkError);
  await from('192.0.2.1', proxy.url).request(Send, { room: 'forward', text: 'a' });
  assert.equal(proxy.sent('vivarium-forwarded')[0], `key=${forwarding}; for=192.0.2.1`);
  assert.deepEqual(elsewhere.sent('vivarium-forwarded'), [undefined]);
});
