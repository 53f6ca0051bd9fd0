import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect, type Document, NetworkError } from '@vivarium-db/client';
import { freeAddress, until, vivarium } from '../../../server/tests/clients/src/server.js';
import { Create, direct, startServer } from './notes.js';
import { FaultyProxy } from './proxy.js';

const Changes: Document<{ noteChanges: { note: { text: string } }[] }> =
  'subscription { noteChanges { note { text } } }';

const server = await startServer();
after(() => server.stop());

test('a change stream has every change once across cut connections, a kill and a stop', async t => {
  const server = await startServer(t);
  const [reading, writing] = [await FaultyProxy.start(t, server), await FaultyProxy.start(t, server)];
  // The cuts fall within the first message, and within later ones and their characters.
  reading.faults.push(...[10, 300, 451, 452, 453].map(cutAfter => ({ cutAfter })));
  const stream = connect({ url: reading.url }).subscribe(Changes);
  assert.deepEqual((await stream.next()).value?.data, { noteChanges: [] });

  const texts = Array.from({ length: 40 }, (_, index) => `${'🌱'.repeat(20)}\n${index}`);
  const received: string[] = [];
  const write = async () => {
    const db = connect({ url: writing.url, retries: 20 });
    for (const [index, text] of texts.entries()) {
      const isRestart = index === 20 || index === 30;
      if (isRestart) await until('the stream to catch up', () => received.length === index);
      const restarted = isRestart && server.stop(index === 20 ? 'SIGKILL' : 'SIGTERM').then(() => server.start());
      await Promise.all([db.request(Create, { text }), restarted]);
      // One change a message, so that the stream meets every cut.
      if (index < 20) await until('the change', () => received.length > index);
    }
  };
  const read = async () => {
    for await (const { data } of stream) {
      received.push(...data.noteChanges.map(change => change.note.text));
      if (received.at(-1) === texts.at(-1)) break;
    }
  };
  await Promise.all([write(), read()]);
  assert.deepEqual(received, texts);
  assert.ok(reading.requests.length >= 8);
});

test('after replays the changes since a version', async () => {
  const db = direct(server);
  await db.request(Create, { text: 'before' });
  const after = db.version;
  await db.request(Create, { text: 'since' });
  const stream = db.subscribe(Changes, {}, { after });
  assert.deepEqual((await stream.next()).value?.data.noteChanges, [{ note: { text: 'since' } }]);
  await stream.return();
});

test('a reconnect sends the token of the last message, which is refused under other rights', async () => {
  const sent: (string | null)[] = [];
  const recording: typeof fetch = (url, init) => {
    sent.push(new Headers(init?.headers).get('last-event-id'));
    return fetch(url, init);
  };
  const db = connect({ url: server.origin, fetch: recording, timeoutMs: 300 });
  const controller = new AbortController();
  const stream = db.subscribe(Changes, {}, { signal: controller.signal });
  const first = (await stream.next()).value;
  assert.match(first?.token ?? '', new RegExp(`^${first?.version}-[0-9a-f]{16}$`));
  const pending = stream.next();
  await until('a reconnect', () => sent.includes(first?.token ?? ''));
  controller.abort();
  await pending;
  const after = `${first?.version}-0000000000000001`;
  await assert.rejects(direct(server).subscribe(Changes, {}, { after }).next(), { code: 'INVALID_CURSOR' });
});

test('a live query replaces a silent connection, and does not repeat its snapshot', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const live = 'subscription { notes(where: { text: { eq: "live" } }) { totalCount } }';
  const stream = connect({ url: proxy.url, timeoutMs: 300 }).subscribe(live);
  assert.deepEqual((await stream.next()).value?.data, { notes: { totalCount: 0 } });
  const next = stream.next();
  await until('two reconnects', () => proxy.requests.length >= 3);
  await direct(server).request(Create, { text: 'live' });
  assert.deepEqual((await next).value?.data, { notes: { totalCount: 1 } });
  await stream.return();
});

test('break and abort close the connection', async () => {
  const isClosed = async () =>
    /^vivarium_live_http_streams 0$/m.test(await (await fetch(`${server.origin}/metrics`)).text());
  for await (const _ of direct(server).subscribe(Changes)) {
    assert.equal(await isClosed(), false);
    break;
  }
  await until('the stream to close', isClosed);

  const controller = new AbortController();
  const stream = direct(server).subscribe(Changes, {}, { signal: controller.signal });
  await stream.next();
  const pending = stream.next();
  controller.abort();
  assert.equal((await pending).done, true);
  await until('the stream to close', isClosed);
});

test('what a reconnect cannot mend is thrown', async () => {
  const db = direct(server);
  await assert.rejects(db.subscribe('subscription { nothing }').next(), { code: 'GRAPHQL_VALIDATION_FAILED' });
  await assert.rejects(db.subscribe(Changes, {}, { after: '9000000000000000' }).next(), { code: 'INVALID_CURSOR' });
  assert.throws(() => db.subscribe(Create, { text: '' }), TypeError);
  await assert.rejects(db.subscribe('{ subscription: __typename }').next(), TypeError);
  const down = connect({ url: `http://${await freeAddress()}`, retries: 1 });
  await assert.rejects(down.subscribe(Changes).next(), NetworkError);
});

test('a stream outlives its credential if there is a new one, and ends if not', async t => {
  const server = await startServer(t);
  const key = (...args: string[]) => vivarium('key', ...args, '--url', server.origin);
  key('create', 'root', '--role', 'admin');
  let token = key('create', 'first', '--role', 'admin');
  const second = key('create', 'second', '--role', 'admin');
  const db = connect({ url: server.origin, token: () => token });
  const stream = db.subscribe(Changes);
  await stream.next();
  token = second;
  key('revoke', 'first');
  await db.request(Create, { text: 'renewed' });
  assert.deepEqual((await stream.next()).value?.data.noteChanges, [{ note: { text: 'renewed' } }]);
  key('revoke', 'second');
  await assert.rejects(stream.next(), { code: 'UNAUTHENTICATED' });
});
