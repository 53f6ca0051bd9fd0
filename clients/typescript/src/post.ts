// A POST of JSON, with the retries of the client.

import { type CallOptions, retryingFetch } from './fetch.js';
import { stringify } from './json.js';
import type { Session } from './session.js';

interface PostOptions extends CallOptions {
  headers?: HeadersInit | undefined;
  signal?: AbortSignal | undefined;
}

/** Returns the response and its text. */
export async function post(session: Session, path: string, body: object, options: PostOptions) {
  const headers = new Headers(options.headers);
  headers.set('content-type', 'application/json');
  const init = { method: 'POST', headers, body: stringify(body), signal: options.signal ?? null };
  const response = await retryingFetch(session, session.node + path, init, options);
  return [response, await response.text()] as const;
}

/** Sends once the cheapest request that every caller may make. That updates the status, and checks the session. */
export function probe(session: Session, signal?: AbortSignal) {
  return post(session, '/graphql', { query: '{__typename}' }, { signal, isRepeatable: false });
}
