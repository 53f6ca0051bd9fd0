import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import type { Client, ListResult } from '@vivarium-db/client';
import { useLive, useLiveList, useSession } from '@vivarium-db/client/react';
import { Window } from 'happy-dom';
import { createElement, type ReactNode, StrictMode } from 'react';
import { createRoot, hydrateRoot } from 'react-dom/client';
import { renderToString } from 'react-dom/server';
import { until } from '../../../server/tests/clients/src/server.js';
import { Me, newUser, Paged, type Post, Posts, Send, startChat, texts } from './posts.js';

const { server, open, metric } = await startChat();
after(() => server.stop());

const window = new Window();
Object.assign(globalThis, { window });

function page(t: TestContext) {
  const element = window.document.createElement('div') as unknown as HTMLElement;
  const shows = (text: string) => until(text, () => element.textContent === text);
  return { element, shows, complaints: t.mock.method(console, 'error').mock };
}

const strict = (node: ReactNode) => createElement(StrictMode, null, node);

function Room({ db, room }: { db: Client; room: string }) {
  const { data, loading } = useLive(db, Posts, { room });
  return loading ? '…' : `(${texts(data?.posts.nodes)})`;
}

/** What `List` has had to show. */
const rendered: string[] = [];

function List({ db, room, initial }: { db: Client; room: string; initial: ListResult<Post> }) {
  const { user, status } = useSession(db);
  const { nodes, hasMore, loadMore } = useLiveList(db, Paged, { room }, { pageSize: 2, initial });
  rendered.push(`${room}:${texts(nodes)}`);
  const text = `${user ? 'user' : 'visitor'} ${status} ${texts(nodes)}${hasMore ? '…' : ''}`;
  return createElement('button', { type: 'button', onClick: loadMore }, text);
}

test('in StrictMode components share a subscription, follow their variables, and leave none behind', async t => {
  const db = open();
  const rooms = (room: string) => strict([1, 2].map(key => createElement(Room, { key, db, room })));
  const { element, shows, complaints } = page(t);
  const messages = await metric('messages_total');
  const root = createRoot(element);
  root.render(rooms('one'));
  await shows('()()');
  assert.equal((await metric('messages_total')) - messages, 1);
  await db.request(Send, { room: 'one', text: 'a' });
  await shows('(a)(a)');
  root.render(rooms('two'));
  await shows('()()');
  root.unmount();
  await until('the socket to close', async () => (await metric('websockets')) === 0);
  assert.equal(complaints.callCount(), 0);
});

test('a page that a server has rendered hydrates, and becomes live', async t => {
  const db = open();
  const send = (rank: number) => db.request(Send, { room: 'ssr', text: `${rank}`, rank });
  for (const rank of [1, 2, 3]) await send(rank);
  const onServer = open({ WebSocket: null });
  const initial = await onServer.liveList(Paged, { room: 'ssr' }, { pageSize: 2 }).first();
  const { element, shows, complaints } = page(t);
  element.innerHTML = renderToString(createElement(List, { db: onServer, room: 'ssr', initial }));
  assert.equal(element.textContent, 'visitor connecting 3,2…');
  await until("the end of the server's subscription", async () => (await metric('http_streams')) === 0);

  await db.auth.signUp(newUser());
  await send(4);
  const list = (room: string) => strict(createElement(List, { db, room, initial }));
  const root = hydrateRoot(element, list('ssr'), { onRecoverableError: console.error });
  t.after(() => root.unmount());
  await shows('user online 4,3…');
  element.querySelector('button')?.click();
  await shows('user online 4,3,2,1');
  root.render(list('other'));
  await shows('user online ');
  assert.deepEqual([...new Set(rendered)], ['ssr:3,2', 'ssr:4,3', 'ssr:4,3,2,1', 'other:']);
  assert.equal(complaints.callCount(), 0);
});

/** What `Profile` has had to show. */
const seen = new Set<unknown>();

function Profile({ db, initial }: { db: Client; initial: { me: { email: string } | null } }) {
  const { user } = useSession(db);
  const email = useLive(db, Me, {}, { initial, skip: !user }).data?.me?.email;
  seen.add(email);
  return email ?? 'nobody';
}

test('what a server has rendered for one user never shows for the next', async t => {
  const db = open();
  await db.auth.signUp(newUser());
  const initial = await db.live(Me).first();
  const { element, shows } = page(t);
  const root = createRoot(element);
  t.after(() => root.unmount());
  const render = (db: Client, key: string) => root.render(strict(createElement(Profile, { db, initial, key })));
  const enter = async (db: Client, key: string) => {
    const user = newUser();
    await db.auth.signUp(user);
    render(db, key);
    await shows(user.email);
    assert.ok(!seen.has(initial.me?.email), key);
  };
  render(db, 'kept');
  await shows(`${initial.me?.email}`);
  await db.auth.signOut();
  await shows('nobody');
  seen.clear();
  await enter(db, 'kept');
  await enter(db, 'mounted again');
  await enter(open(), 'mounted again');
});
