import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { after, test } from 'node:test';
import type { Document, LiveState } from '@vivarium-db/client';
import { until } from '../../../server/tests/clients/src/server.js';
import { WebSocket } from './notes.js';
import { Network, Paged, type Post, Posts, record, Send, startChat, texts } from './posts.js';

const { server, open, metric, stored } = await startChat();
after(() => server.stop());

type Room = { posts: { nodes: Post[] } };
const shown = (state: LiveState<Room>) => texts(state.data?.posts.nodes).join();
const adding = (text: string) => (data: Room) => ({ posts: { nodes: [...data.posts.nodes, { id: 'pending', text }] } });
const distinct = (values: string[]) => values.filter((value, index) => value !== values[index - 1]);

test('equal calls share a subscription, which runs while any of them listens', async t => {
  const db = open();
  const messages = await metric('messages_total');
  const query = 'subscription ($w: PostWhere) { posts(where: $w) { totalCount } }';
  const [room, rank] = [{ eq: 'shared' }, { eq: 0 }];
  const one = db.live(query, { w: { room, rank } });
  assert.deepEqual([one.get().data, one.get().loading], [undefined, true]);
  const [first, second] = [record(t, one), record(t, db.live(query, { w: { rank, room } }))];
  await second.reaches(state => state.data);
  assert.equal(one.get(), one.get());
  assert.equal((await metric('messages_total')) - messages, 1);
  first.stop();
  await db.request(Send, { room: 'shared', text: 'a' });
  await second.reaches(state => JSON.stringify(state.data).includes('1'));
  assert.equal(first.states.length, 2);
  second.stop();
  await until('the socket to close', async () => (await metric('websockets')) === 0);
});

test('a store reports what it cannot show', async t => {
  const db = open();
  await assert.rejects(db.live('subscription { nothing }').first(), { code: 'GRAPHQL_VALIDATION_FAILED' });
  await assert.rejects(db.live('subscription { postChanges { kind } }').first(), /change stream/);
  assert.throws(() => db.live('{ posts { totalCount } }'), /not a subscription/);
  assert.throws(() => db.liveList(Posts, { room: '' }), /\$first/);
  assert.throws(() => db.liveList(Paged, { room: '' }, { pageSize: 0 }), RangeError);
  await db.request(Send, { room: 'cursor', text: 'a' });
  await assert.rejects(db.liveList(String(Paged).replace('cursor', ''), { room: 'cursor' }).first(), /cursor/);

  const network = new Network();
  network.isOnline = false;
  const store = open({ fetch: network.fetch, WebSocket: null, retries: 0 }).live(Posts, { room: 'cursor' });
  const { reaches } = record(t, store);
  await reaches(state => state.error?.name === 'NetworkError');
  network.isOnline = true;
  await reaches(state => shown(state) === 'a' && !state.error);
});

test('a store that has failed tries again when it is mounted again', async t => {
  const chat = await startChat(t);
  const db = chat.open({ token: chat.key });
  const query = 'subscription { tags { totalCount } }';
  const failed = record(t, db.live(query));
  await failed.reaches(state => state.error);
  const schema = `${chat.server.data}.graphql`;
  writeFileSync(schema, `${readFileSync('test/chat.graphql', 'utf8')}type Tag @collection { id: ID! }`);
  chat.cli('schema', 'apply', schema);
  failed.stop();
  record(t, db.live(query)).stop();
  await record(t, db.live(query)).reaches(state => state.data && !state.error);
});

test('a list loses no record between its pages', async t => {
  const db = open();
  const send = (rank: number) => db.request(Send, { room: 'pages', text: `${rank}`, rank });
  for (const rank of [1, 2, 3, 4, 5]) await send(rank);
  const list = db.liveList(Paged, { room: 'pages' }, { pageSize: 2 });
  const { reaches, states } = record(t, list);
  await reaches(({ nodes, hasMore }) => texts(nodes).join('') === '54' && hasMore);
  list.get().loadMore();
  list.get().loadMore();
  assert.ok(list.get().loadingMore);
  await reaches(({ nodes, loadingMore }) => texts(nodes).join('') === '5432' && !loadingMore);
  for (const rank of [6, 7, 8, 9]) await send(rank);
  await reaches(({ nodes }) => texts(nodes).join('') === '98765432');
  list.get().loadMore();
  await reaches(({ nodes, hasMore }) => texts(nodes).join('') === '987654321' && !hasMore);
  for (const { nodes } of states) assert.ok('987654321'.includes(texts(nodes).join('')), texts(nodes).join(''));
});

test('a list shows the connection that takes its cursors, among several', async () => {
  type Two = { all: { edges: { node: { rank: number } }[] }; own: { edges: { cursor: string; node: Post }[] } };
  const Both: Document<{ post: Two }, { id: string; text: string }> =
    `subscription Both($id: ID!, $text: String!, $first: Int, $after: String, $before: String) {
      post(by: { id: $id }) {
        all: replies(first: 5) { edges { cursor node { id rank } } } # not ($after)
        own: replies(where: { text: { eq: $text, ne: ":)" } }, first: $first, after: $after, before: $before) {
          edges { cursor node { id text } }
        }
      }
    }`;
  const db = open();
  const { createPost } = await db.request<{ createPost: { post: Post } }>(`mutation {
    createPost(data: { room: "two", text: "", replies: { create: [{ room: "", text: "a" }, { room: "", text: "b" }] } }) {
      post { id }
    }
  }`);
  const { id } = createPost.post;
  assert.deepEqual(texts((await db.liveList(Both, { id, text: 'b' }).first()).nodes), ['b']);
  assert.deepEqual((await db.liveList(Both, { id, text: 'c' }).first()).nodes, []);
});

test('a list loads a further record while its pages are rearranged', async t => {
  let onSubscribe: (() => void) | undefined;
  class Watched extends WebSocket {
    override send(message: string) {
      super.send(message);
      if (message.includes('"subscribe"')) onSubscribe?.();
    }
  }
  const db = open({ WebSocket: Watched });
  const send = (rank: number) => db.request(Send, { room: 'overlap', text: `${rank}`, rank });
  for (const rank of [9, 2, 1]) await send(rank);
  const list = db.liveList(Paged, { room: 'overlap' }, { pageSize: 1 });
  const { reaches } = record(t, list);
  await reaches(({ hasMore }) => hasMore);
  list.get().loadMore();
  await reaches(({ nodes }) => texts(nodes).join('') === '92');
  // Both pages get these, and the last one is split once it has no other.
  await send(8);
  await reaches(({ nodes }) => texts(nodes).join('') === '98');
  const asked = new Promise<ReturnType<typeof list.get>>(resolve => {
    onSubscribe = () => {
      onSubscribe = undefined;
      list.get().loadMore();
      resolve(list.get());
    };
  });
  await send(7);
  const before = await asked;
  assert.ok(before.loadingMore);
  await reaches(({ nodes, loadingMore }) => nodes.length > before.nodes.length && !loadingMore);
});

test('an optimistic write shows at once, and never twice', async t => {
  const network = new Network();
  const db = open({ fetch: network.fetch, ordered: true });
  const room = 'optimistic';
  const store = db.live(Posts, { room });
  const { reaches, states } = record(t, store);
  const witness = record(t, db.live(String(Posts).replace('100', '99') as typeof Posts, { room }));
  await reaches(state => state.data);
  const release = network.hold();
  const writes = ['a', 'b'].map(text =>
    db.request(Send, { room, text }, { optimistic: [[Posts, { room }, adding(text)]] }),
  );
  assert.equal(shown(store.get()), 'a,b');
  await witness.reaches(state => shown(state) === 'a');
  release();
  await Promise.all(writes);
  await reaches(state => state.data?.posts.nodes.every(post => post.id !== 'pending'));
  assert.deepEqual(distinct(states.map(shown)), ['', 'a', 'a,b']);
});

test('an optimistic change is undone if its write fails, or changes nothing', async t => {
  const db = open();
  const room = 'undone';
  const store = db.live(Posts, { room });
  const { reaches } = record(t, store);
  await reaches(state => state.data);
  const refused = db.request(Send, { room, text: 'refused' }, { optimistic: [[Posts, { room }, adding('refused')]] });
  assert.equal(shown(store.get()), 'refused');
  await assert.rejects(refused, { code: 'CHECK_VIOLATION' });
  assert.equal(shown(store.get()), '');

  await db.request(Send, { room: 'elsewhere', text: 'a' }, { optimistic: [[Posts, { room }, adding('a')]] });
  assert.equal(shown(store.get()), 'a');
  await reaches(state => shown(state) === '');
});

test('an optimistic change without variables shows in all stores of its document, and in no other', async t => {
  const db = open();
  const other = String(Posts).replace('100', '99') as typeof Posts;
  const stores = [
    db.live(Posts, { room: 'left' }),
    db.live(Posts, { room: 'right' }),
    db.live(other, { room: 'left' }),
  ];
  await Promise.all(stores.map(store => record(t, store).reaches(state => state.data)));
  const all = () => stores.map(store => shown(store.get()));
  const refused = db.request(Send, { room: 'left', text: 'refused' }, { optimistic: [[Posts, adding('a')]] });
  assert.deepEqual(all(), ['a', 'a', '']);
  await assert.rejects(refused, { violation: { code: 'CHECK_VIOLATION', fields: ['text'] } });
  assert.deepEqual(all(), ['', '', '']);
});

test('a list that starts while a write waits shows it, on top of its pages', async t => {
  const network = new Network();
  const db = open({ fetch: network.fetch, ordered: true });
  const room = 'late';
  for (const rank of [1, 2]) await db.request(Send, { room, text: `${rank}`, rank });
  const release = network.hold();
  const earlier = db.request(Send, { room: 'elsewhere', text: 'a' });
  const write = db.request(
    Send,
    { room, text: '3', rank: 3 },
    { optimistic: [[Paged, { room }, nodes => [{ id: 'pending', text: '3' }, ...nodes]]] },
  );
  const list = db.liveList(Paged, { room }, { pageSize: 1 });
  const { reaches, states } = record(t, list);
  await reaches(({ nodes }) => texts(nodes).join('') === '32');
  list.get().loadMore();
  await reaches(({ nodes }) => texts(nodes).join('') === '321');
  release();
  await Promise.all([earlier, write]);
  await reaches(({ nodes }) => nodes[0]?.id !== 'pending');
  assert.deepEqual(distinct(states.map(({ nodes }) => texts(nodes).join(''))), ['', '32', '321']);
  assert.deepEqual(await stored(room), ['1', '2', '3']);
});

test('initial shows until the first result, and skip subscribes to nothing', async t => {
  const db = open();
  await db.request(Send, { room: 'initial', text: 'a' });
  const initial = await db.live(Posts, { room: 'initial' }).first();
  await db.request(Send, { room: 'initial', text: 'b' });
  const { states, reaches } = record(t, open().live(Posts, { room: 'initial' }, { initial }));
  const skipped = record(t, db.live(Posts, { room: 'initial' }, { skip: true }));
  await reaches(state => shown(state) === 'a,b');
  assert.deepEqual(states.map(shown), ['a', 'a,b']);
  assert.deepEqual(
    skipped.states.map(state => [state.data, state.loading]),
    [[undefined, false]],
  );
});
