// The public client: a `fetch` for GraphQL libraries, and typed calls for programs that use none.

import { authOf } from './auth.js';
import type { Auth } from './auth-types.js';
import { type Document, textOf } from './document.js';
import { errorOf, parseResult } from './errors.js';
import { post, retryingFetch } from './fetch.js';
import { listStore, queryStore, type Stores, showChanges, storesOf } from './live-stores.js';
import type {
  ListResult,
  ListVariables,
  LiveListOptions,
  LiveListState,
  LiveOptions,
  LiveState,
  LiveStore,
  NodeOf,
  OptimisticEntry,
} from './live-types.js';
import type { Message } from './message.js';
import { type Observable, type Operation, observable } from './observable.js';
import { loadDevice, writer } from './offline.js';
import type { Drafter, OutboxState, Writer } from './offline-types.js';
import { onDemand, preload } from './on-demand.js';
import { isBrowser } from './platform.js';
import { resumeRevocations } from './revocation.js';
import { type Options, Session, type SessionState } from './session.js';
import { sessionStore } from './session-store.js';
import { type Store, storeOf } from './store.js';
import { encodeSubscription, type SubscribeOptions, subscribe } from './subscription.js';

type Documents = readonly Document[];

export interface RequestOptions<Targets extends readonly unknown[] = []> {
  /** By default each call has a random key. Pass a stored one to retry a mutation safely after a restart. */
  idempotencyKey?: string | undefined;
  operationName?: string | undefined;
  headers?: HeadersInit | undefined;
  /** Stops waiting and retrying. A mutation that was sent may still commit. */
  signal?: AbortSignal | undefined;
  /** Overrides the client's option. An unordered write, such as a heartbeat, waits for no other and holds up none. */
  ordered?: boolean | undefined;
  /** Changes that stores show at once, until their results include the write or it has failed. */
  optimistic?: readonly [...{ [Index in keyof Targets]: OptimisticEntry<Targets[Index]> }] | undefined;
}

/** Variables are optional if none is required. */
export type Arguments<Variables, CallOptions> =
  Record<string, never> extends Variables
    ? [variables?: Variables, options?: CallOptions]
    : [variables: Variables, options?: CallOptions];

/** Its functions do not use `this`, so they can be destructured. */
export interface Client {
  /** The base URL of the database, for `/kv`, `/rest` and `/auth`. */
  readonly url: string;
  /** The URL of the GraphQL endpoint. */
  readonly graphql: string;
  /** The newest commit version that this client has seen. */
  readonly version: string | undefined;
  /** The number of ordered or stored writes that have no outcome yet. Only stored ones outlast the page. */
  readonly pendingWrites: number;
  readonly auth: Auth;
  /** The signed-in user, the status of the connection, and `pendingWrites`. */
  readonly session: Store<SessionState>;
  /** With the option `offline`: the user's stored writes that wait or have failed. */
  readonly outbox: Store<OutboxState>;
  /** Makes later reads see a version that another client has seen. */
  observe(version: string | undefined): void;
  /** `fetch` with the credential, retries, idempotency keys and `Prefer-Version`, for URLs under `url`. */
  fetch(input: RequestInfo | URL, init?: RequestInit): Promise<Response>;
  /** The URL of a `File` for an image or a link, with a token that is good only for downloads, for at most a day. */
  fileUrl(file: { url: string }): Promise<string>;
  /** With optimistic changes, whose types follow from their documents. */
  request<Data = unknown, Variables = Record<string, unknown>, Targets extends readonly unknown[] = Documents>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, RequestOptions<Targets>>
  ): Promise<Data>;
  /** Runs a query or a mutation and returns its `data`. Any error in the response is thrown as a `VivariumError`. */
  request<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, RequestOptions>
  ): Promise<Data>;
  /**
   * With the option `offline`: defines a mutation whose calls are stored on the device, and then sent in order. After a
   * reload, `name` leads from a stored write to its optimistic changes.
   */
  write<Data = unknown, Variables = Record<string, unknown>>(
    name: string,
    document: Document<Data, Variables>,
    optimistic?: Drafter<NoInfer<Variables>>,
  ): Writer<Data, Variables>;
  /** Yields the messages of a live query or a change stream. It connects when iteration starts. */
  subscribe<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, SubscribeOptions>
  ): AsyncGenerator<Message<Data>, void>;
  /** A subscription for urql's `forwardSubscription`, or for a link of Apollo Client. */
  observable(operation: Operation): Observable;
  /** A store with the newest result of a live query. Equal calls share one subscription, which runs while any listens. */
  live<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, LiveOptions<NoInfer<Data>>>
  ): LiveStore<LiveState<Data>, Data>;
  /** The same for a list with pages. The connection takes `$first`, `$after` and `$before`, which the store sets. */
  liveList<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<ListVariables<NoInfer<Variables>>, LiveListOptions<NodeOf<NoInfer<Data>>>>
  ): LiveStore<LiveListState<NodeOf<Data>>, ListResult<NodeOf<Data>>>;
}

/** Creates a client for one database. It sends no request, except an unfinished sign-out, and need not be closed. */
export function connect(options: Options): Client {
  const session = new Session(options);
  if (isBrowser()) preload();
  resumeRevocations(session);
  const stores = storesOf(session);
  if (options.offline && isBrowser()) loadDevice(stores);
  const [url] = session.nodes;
  return {
    url,
    graphql: `${url}/graphql`,
    auth: authOf(session),
    session: sessionStore(session),
    outbox: storeOf(session.outbox),
    get version() {
      return session.version?.toString();
    },
    get pendingWrites() {
      return session.state.value.pendingWrites;
    },
    observe: version => session.observe(version),
    fetch: (input, init) => retryingFetch(session, input, init),
    fileUrl: async file => (await onDemand(import('./file-url.js'))).fileUrl(session, file),
    request: (document: Document, variables?: unknown, options: object = {}) =>
      request<never>(stores, textOf(document), variables, options),
    write: (name, document, optimistic) => writer(session, name, textOf(document), optimistic) as never,
    subscribe: (document, ...[variables, options = {}]) =>
      subscribe(session, encodeSubscription(document, variables, options.operationName), options),
    observable: operation => observable(session, operation),
    live: (document, ...[variables, options = {}]) => queryStore(stores, document, variables, options),
    liveList: (document, ...[variables, options = {}]) => listStore(stores, document, variables, options),
  };
}

async function request<Data>(stores: Stores, query: string, variables: unknown, options: RequestOptions<Documents>) {
  const { idempotencyKey, operationName, optimistic, ordered, signal } = options;
  const headers = new Headers(options.headers);
  headers.set('accept', 'application/graphql-response+json');
  if (idempotencyKey !== undefined) headers.set('idempotency-key', idempotencyKey);
  const follow = optimistic && (() => showChanges(stores, optimistic));
  const body = { query, variables, operationName };
  const call = { headers, signal, ordered, follow, needsData: true };
  const [response, text] = await post(stores.session, '/graphql', body, call);
  const result = parseResult(text);
  if (!result || result.errors || !response.ok) throw errorOf(response, text);
  return result.data as Data;
}
