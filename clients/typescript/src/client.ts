// The public client: a `fetch` for GraphQL libraries, and typed calls for programs that use none.

import { type Document, textOf } from './document.js';
import { errorOf, parseResult } from './errors.js';
import { retryingFetch } from './fetch.js';
import { stringify } from './json.js';
import { type Options, Session } from './session.js';
import { type Message, type SubscribeOptions, subscribe } from './subscription.js';

export interface RequestOptions {
  /** By default each call has a random key. Pass a stored one to retry a mutation safely after a restart. */
  idempotencyKey?: string | undefined;
  operationName?: string | undefined;
  headers?: HeadersInit | undefined;
  /** Stops waiting and retrying. A mutation that was sent may still commit. */
  signal?: AbortSignal | undefined;
}

/** Variables are optional if none is required. */
type Arguments<Variables, CallOptions> =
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
  /** Makes later reads see a version that another client has seen. */
  observe(version: string | undefined): void;
  /** `fetch` with the credential, retries, idempotency keys and `Prefer-Version`, for URLs under `url`. */
  fetch(input: RequestInfo | URL, init?: RequestInit): Promise<Response>;
  /** Runs a query or a mutation and returns its `data`. Any error in the response is thrown as a `VivariumError`. */
  request<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, RequestOptions>
  ): Promise<Data>;
  /** Yields the messages of a live query or a change stream. It connects when iteration starts. */
  subscribe<Data = unknown, Variables = Record<string, unknown>>(
    document: Document<Data, Variables>,
    ...rest: Arguments<NoInfer<Variables>, SubscribeOptions>
  ): AsyncGenerator<Message<Data>, void>;
}

/** Creates a client for one database and one caller. It sends no request, and does not need to be closed. */
export function connect(options: Options): Client {
  const session = new Session(options);
  const [url] = session.nodes;
  return {
    url,
    graphql: `${url}/graphql`,
    get version() {
      return session.version?.toString();
    },
    observe: version => session.observe(version),
    fetch: (input, init) => retryingFetch(session, input, init),
    request: (document, ...[variables, options = {}]) => request(session, textOf(document), variables, options),
    subscribe(document, ...[variables, options = {}]) {
      const query = textOf(document);
      // A reconnect would run a mutation again.
      if (!/\bsubscription\b/.test(query)) throw new TypeError('The operation is not a subscription.');
      return subscribe(session, encode(query, variables, options.operationName), options);
    },
  };
}

async function request<Data>(session: Session, query: string, variables: unknown, options: RequestOptions) {
  const headers = new Headers(options.headers);
  headers.set('content-type', 'application/json');
  headers.set('accept', 'application/graphql-response+json');
  if (options.idempotencyKey !== undefined) headers.set('idempotency-key', options.idempotencyKey);
  const body = encode(query, variables, options.operationName);
  const init = { method: 'POST', headers, body, signal: options.signal ?? null };
  const response = await retryingFetch(session, `${session.node}/graphql`, init);
  const text = await response.text();
  const result = parseResult(text);
  if (!result || result.errors || !response.ok) throw errorOf(response, text);
  return result.data as Data;
}

function encode(query: string, variables: unknown, operationName: string | undefined): string {
  return stringify({ query, variables, operationName });
}
