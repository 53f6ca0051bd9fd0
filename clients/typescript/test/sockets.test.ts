import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ApolloClient, ApolloLink, gql, InMemoryCache } from '@apollo/client';
import { subscriptionExchange, Client as Urql } from '@urql/core';
import type { Client, Document, Options } from '@vivarium-db/client';
import { Observable } from 'rxjs';
// Unlike Node's own WebSocket, this one can drop its connection without a close frame.
import { WebSocket } from 'ws';
import { until } from '../../../server/tests/clients/src/server.js';
import { type Chat, newUser, Posts, record, Send, SharedStorage, startChat } from './posts.js';

const Changes: Document<{ postChanges: { post: { text: string } }[] }, { room: string }> =
  'subscription ($room: String!) { postChanges(where: { room: { eq: $room } }) { post { text } } }';

const chat = await startChat();
after(() => chat.server.stop());

/** The way of one client to a server, whose port changes at a restart. */
class Route {
  readonly sockets: WebSocket[] = [];
  /** The number of subscriptions that were sent as HTTP requests. */
  streams = 0;
  /** So many further handshakes fail. */
  refusals = 0;
  /** Changes or drops a frame in either direction. */
  edit = (frame: { type: string; payload?: { extensions?: unknown } }): object | undefined => frame;
  readonly db: Client;

  constructor({ server, open }: Chat, options: Partial<Options> = {}) {
    const route = this;
    const { origin } = server;
    const current = (url: unknown) => String(url).replace(/^\w+:\/\/[^/]+/, server.origin || origin);
    const edited = (text: unknown) => JSON.stringify(route.edit(JSON.parse(String(text))));
    class Edited extends WebSocket {
      constructor(url: string, protocol: string) {
        super(route.refusals-- > 0 ? `${current(url)}/nothing` : current(url), protocol);
        route.sockets.push(this);
      }

      override send(text: unknown) {
        super.send(edited(text));
      }

      override emit(event: string, ...[data, ...rest]: unknown[]) {
        if (event !== 'message') return super.emit(event, data, ...rest);
        const text = edited(data);
        return text !== undefined && super.emit(event, text, ...rest);
      }
    }
    const fetch: typeof globalThis.fetch = (url, init) => {
      if (new Headers(init?.headers).get('accept') === 'application/x-ndjson') this.streams++;
      return globalThis.fetch(current(url), init);
    };
    this.db = open({ WebSocket: Edited, fetch, ...options });
  }

  get open(): number {
    return this.sockets.filter(socket => socket.readyState === WebSocket.OPEN).length;
  }
}

/** Writes `count` posts while nobody reads the stream, and then reads them. */
async function checkBacklog(route: Route, room: string, count: number, meanwhile = () => {}) {
  const stream = route.db.subscribe(Changes, { room });
  const witness = chat.open().subscribe(Changes, { room });
  await Promise.all([stream.next(), witness.next()]);
  meanwhile();
  const sent = Array.from({ length: count }, (_, index) => `${index}`);
  for (const text of sent) {
    await chat.open({ token: chat.key }).request(Send, { room, text });
    // One message for each.
    await witness.next();
  }
  await witness.return();
  const received: string[] = [];
  for await (const { data } of stream) {
    if (received.push(...data.postChanges.map(change => change.post.text)) >= count) break;
  }
  assert.deepEqual(received, sent);
}

test('two tabs with 50 live queries each stay served on a socket each, also across a restart', async t => {
  const chat = await startChat(t);
  const session = new SharedStorage();
  const tabs = [new Route(chat, { session }), new Route(chat, { session })] as const;
  await tabs[0].db.auth.signUp(newUser());
  const stores = tabs.flatMap(({ db }) => Array.from({ length: 50 }, (_, room) => db.live(Posts, { room: `${room}` })));
  for (const store of stores) record(t, store);
  const status = record(t, tabs[1].db.session);
  const send = async (count: number) => {
    const data = Array.from({ length: 50 }, (_, room) => ({ room: `${room}`, text: 'a' }));
    await tabs[0].db.request('mutation ($data: [PostCreate!]!) { createPosts(data: $data) { posts { id } } }', {
      data,
    });
    await until('all results', () => stores.every(store => store.get().data?.posts.nodes.length === count));
    assert.deepEqual(
      tabs.map(tab => [tab.open, tab.streams]),
      [
        [1, 0],
        [1, 0],
      ],
    );
  };
  await send(1);
  await chat.server.stop('SIGTERM');
  await status.reaches(state => state.status === 'offline');
  await chat.server.start();
  await send(2);
  assert.equal(tabs[1].db.session.get().status, 'online');
});

test('a visitor gets more live queries than its rate limit and one socket allow', async t => {
  const route = new Route(chat);
  const stores = Array.from({ length: 110 }, (_, room) => route.db.live(Posts, { room: `${room}` }));
  for (const store of stores) record(t, store);
  await until('all results', () => stores.every(store => store.get().data));
  assert.deepEqual([route.open, route.streams], [2, 0]);
});

test('a change stream resumes on a new socket, with every change once', async () => {
  const route = new Route(chat, { token: chat.key });
  await checkBacklog(route, 'cut', 3, () => route.sockets[0]?.terminate());
  assert.deepEqual([route.sockets.length, route.streams], [2, 0]);
});

test('a slow reader leaves the socket, and resumes after what it has', async () => {
  const route = new Route(chat, { token: chat.key });
  let results = 0;
  route.edit = frame => {
    if (frame.type === 'next') results++;
    return frame;
  };
  await checkBacklog(route, 'slow', 45);
  assert.ok(results < 40 && route.streams === 0, `${results} messages`);
});

test('NDJSON serves where no socket opens, but not after one failed handshake', async () => {
  for (const [refusals, expected] of [
    [1, [2, 0]],
    [Infinity, [2, 3]],
  ] as const) {
    const route = new Route(chat, { token: chat.key });
    route.refusals = refusals;
    await Promise.all(['a', 'b'].map(room => route.db.live(Posts, { room }).first()));
    await route.db.live(Posts, { room: 'c' }).first();
    assert.deepEqual([route.sockets.length, route.streams], expected);
  }
});

test('a socket that has gone silent is replaced', async t => {
  const route = new Route(chat, { token: chat.key, timeoutMs: 1000 });
  const { reaches } = record(t, route.db.live(Posts, { room: 'silent' }));
  await reaches(state => state.data);
  const count = route.sockets.length;
  route.edit = frame => (route.sockets.length > count || frame.type === 'ping' ? frame : undefined);
  await chat.open({ token: chat.key }).request(Send, { room: 'silent', text: 'a' });
  await reaches(state => state.data?.posts.nodes.length === 1);
});

test('errors have the codes that they have over HTTP, and end no other subscription', async t => {
  const first = (options: Partial<Options>, variables: object, after?: string) =>
    chat
      .open({ token: chat.key, ...options })
      .subscribe(Changes, variables as never, { after })
      .next();
  await assert.rejects(first({ database: 'nothing' }, { room: '' }), { code: 'NOT_FOUND' });
  await assert.rejects(first({ token: 'vivk_nothing' }, { room: '' }), { code: 'UNAUTHENTICATED' });
  await assert.rejects(first({}, {}), { code: 'BAD_USER_INPUT' });
  await assert.rejects(first({}, { room: '' }, 'yesterday'), { code: 'BAD_USER_INPUT' });
  await assert.rejects(first({}, { room: '' }, '9000000000000000'), { code: 'INVALID_CURSOR' });

  const db = chat.open({ token: chat.key });
  const { reaches } = record(t, db.live(Posts, { room: 'bystander' }));
  await reaches(state => state.data);
  await assert.rejects(db.live(Posts, { room: ' '.repeat(1 << 20) }).first(), /body_bytes_max/);
  await db.request(Send, { room: 'bystander', text: 'a' });
  await reaches(state => state.data?.posts.nodes.length === 1);

  chat.cli('database', 'create', 'dropped');
  chat.cli('schema', 'apply', 'test/chat.graphql', '--database', 'dropped');
  const stream = chat.open({ token: chat.key, database: 'dropped' }).subscribe(Posts, { room: '' });
  await stream.next();
  const body = { query: 'mutation { dropDatabase(name: "dropped") { name } }' };
  await chat.server.post('/admin/graphql', body, { authorization: `Bearer ${chat.key}` });
  await assert.rejects(stream.next(), { code: 'NOT_FOUND' });
});

test('urql and Apollo Client get results and errors on one socket', async () => {
  const route = new Route(chat, { token: chat.key });
  const { db } = route;
  const urql = new Urql({ url: db.graphql, exchanges: [subscriptionExchange({ forwardSubscription: db.observable })] });
  const link = new ApolloLink(operation => new Observable(observer => db.observable(operation).subscribe(observer)));
  const apollo = new ApolloClient({ link, cache: new InMemoryCache() });
  const results: { data?: unknown; error?: Error | undefined }[] = [];
  const running = [
    'subscription { posts(where: { room: { eq: "libraries" } }) { totalCount } }',
    'subscription { nothing }',
  ]
    .flatMap(query => [urql.subscription(query, {}), apollo.subscribe({ query: gql(query) })])
    .map(source => source.subscribe((result: (typeof results)[number]) => void results.push(result)));
  const having = (text: string) => results.filter(({ data, error }) => JSON.stringify([data, error]).includes(text));
  await until('the first results', () => having('"totalCount":0').length === 2);
  await until('the errors', () => new Set(having('GRAPHQL_VALIDATION_FAILED').map(one => one.error?.name)).size === 2);
  route.sockets[0]?.terminate();
  await db.request(Send, { room: 'libraries', text: 'a' });
  await until('the next results', () => having('"totalCount":1').length === 2);
  assert.deepEqual([route.open, route.streams], [1, 0]);
  for (const subscription of running) subscription.unsubscribe();
  await until('the socket to close', () => route.open === 0);
});
