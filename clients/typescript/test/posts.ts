// A server with accounts and posts, operations on it, and what a browser adds to Node.

import { setMaxListeners } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { type Client, connect, type Document, type Options, type Store } from '@vivarium-db/client';
import { type Server, until, vivarium } from '../../../server/tests/clients/src/server.js';
import { startServer, WebSocket } from './notes.js';

export interface Post {
  id: string;
  text: string;
}

type Paging = { first?: number; after?: string; before?: string };

export const Send: Document<{ createPost: { post: Post } }, { room: string; text: string; rank?: number }> =
  `mutation ($room: String!, $text: String!, $rank: Int! = 0) {
    createPost(data: { room: $room, text: $text, rank: $rank }) { post { id text } }
  }`;

export const Posts: Document<{ posts: { nodes: Post[] } }, { room: string }> =
  'subscription ($room: String!) { posts(where: { room: { eq: $room } }, first: 100) { nodes { id text } } }';

export const Paged: Document<{ posts: { edges: { cursor: string; node: Post }[] } }, { room: string } & Paging> =
  `subscription ($room: String!, $first: Int, $after: String, $before: String) {
    posts(where: { room: { eq: $room } }, orderBy: { rank: DESC }, first: $first, after: $after, before: $before) {
      edges { cursor node { id text } }
    }
  }`;

export const Me: Document<{ me: { email: string } | null }> = 'subscription { me { email } }';

let users = 0;
export const newUser = () => ({ email: `user${users++}@example.com`, password: 'correct horse' });

export interface Chat {
  server: Server;
  /** An admin's. */
  key: string;
  /** Runs a command as that admin. */
  cli(...args: string[]): string;
  /** A client with a socket. */
  open(options?: Partial<Options>): Client;
  /** The texts of a room, in the order of their commits. */
  stored(room: string): Promise<string[]>;
  /** The value of `vivarium_live_NAME`. */
  metric(name: string): Promise<number>;
}

export async function startChat(context?: TestContext): Promise<Chat> {
  const server = await startServer(context, 'test/chat.graphql');
  const open = (options: Partial<Options> = {}) => connect({ url: server.origin, WebSocket, ...options });
  const key = vivarium('key', 'create', 'root', '--role', 'admin', '--url', server.origin);
  const keyFile = `${server.data}.key`;
  writeFileSync(keyFile, key, { mode: 0o600 });
  return {
    cli: (...args) => vivarium(...args, '--url', server.origin, '--key-file', keyFile),
    server,
    key,
    open,
    async stored(room) {
      const query = 'query ($room: String!) { posts(where: { room: { eq: $room } }, first: 1000) { nodes { text } } }';
      return texts((await open({ token: key }).request<{ posts: { nodes: Post[] } }>(query, { room })).posts.nodes);
    },
    async metric(name) {
      const response = await fetch(`${server.origin}/metrics`, { headers: { authorization: `Bearer ${key}` } });
      return Number(new RegExp(`^vivarium_live_${name} (\\d+)$`, 'm').exec(await response.text())?.[1]);
    },
  };
}

export const texts = (posts: Post[] | undefined): string[] => posts?.map(post => post.text) ?? [];

/** Listens to a store until the test ends. */
export function record<State>(context: TestContext, store: Store<State>) {
  const states: State[] = [];
  const stop = store.subscribe(state => states.push(state));
  context.after(stop);
  const reaches = (condition: (state: State) => unknown) => until(`${condition}`, () => condition(store.get()));
  return { states, stop, reaches };
}

/** A `localStorage` that several clients share. As in a browser, its events come later. */
export class SharedStorage {
  readonly items = new Map<string, string>();
  getItem = (key: string) => this.items.get(key) ?? null;
  setItem = (key: string, text: string) => void this.items.set(key, text);
  removeItem = (key: string) => void this.items.delete(key);
}

const page = new EventTarget();
setMaxListeners(0, page);
Object.assign(globalThis, {
  addEventListener: page.addEventListener.bind(page),
  removeEventListener: page.removeEventListener.bind(page),
});

/** Returns false if a listener has called `preventDefault`. */
export const dispatch = (type: 'storage' | 'online' | 'offline' | 'beforeunload') =>
  page.dispatchEvent(new Event(type, { cancelable: true }));

/** A `fetch` whose requests fail while it is offline, and whose responses can be held back. */
export class Network {
  isOnline = true;
  /** The body and the credential of each request that has passed. */
  readonly passed: { body: string; authorization: string | null }[] = [];
  failures = 0;
  answered = 0;
  private gate: Promise<void> | undefined;

  readonly fetch: typeof fetch = async (url, init) => {
    if (!this.isOnline) {
      this.failures++;
      throw new TypeError('Failed to fetch');
    }
    const { gate } = this;
    this.gate = undefined;
    this.passed.push({ body: String(init?.body), authorization: new Headers(init?.headers).get('authorization') });
    const response = await fetch(url, init);
    this.answered++;
    await gate;
    return response;
  };

  /** Holds back the response to the next request, until the returned function is called. */
  hold(): () => void {
    let release = () => {};
    this.gate = new Promise(resolve => {
      release = resolve;
    });
    return release;
  }
}
