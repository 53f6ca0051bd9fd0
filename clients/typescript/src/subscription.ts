// A subscription that reconnects automatically, over the shared socket or else as NDJSON.
// Invariant: a new connection starts after the token of the last message that was yielded.

import { Attempt } from './attempt.js';
import { type Document, textOf } from './document.js';
import { isUnauthenticated, NetworkError } from './errors.js';
import { stringify } from './json.js';
import { type Interruption, interruptionOf, type Message, NOT_A_SUBSCRIPTION } from './message.js';
import { onDemand } from './on-demand.js';
import type { Session, Token } from './session.js';
import { overSocket } from './sockets.js';

export interface SubscribeOptions {
  /** The `token` of the last message that was processed, or a version. It replaces the `after` of a change stream. */
  after?: string | undefined;
  operationName?: string | undefined;
  /** A socket has no headers, so with these the subscription is an HTTP response of its own. */
  headers?: HeadersInit | undefined;
  /** Ends the iteration, without an error. */
  signal?: AbortSignal | undefined;
}

interface Settings extends SubscribeOptions {
  /** For a store: it needs no token to resume, and takes a repeated result as the end of a failure. */
  isLive?: boolean;
  /** Is called in place of giving up, when the first connection has used up its retries. */
  onStall?(error: Error): void;
}

/** The request of a subscription, as a JSON object. */
export function encodeSubscription(document: Document<unknown, never>, variables: unknown, operationName?: string) {
  const query = textOf(document);
  // A reconnect would run a mutation again.
  if (!/\bsubscription\b/.test(query)) throw new TypeError(NOT_A_SUBSCRIPTION);
  return stringify({ query, variables, operationName });
}

export async function* subscribe<Data>(
  session: Session,
  body: string,
  settings: Settings,
): AsyncGenerator<Message<Data>, void> {
  const { signal, onStall } = settings;
  const began = performance.now();
  let delivered: { version: string; token: string; credential: string | null } | undefined;
  for (let failures = 0; !signal?.aborted; failures++) {
    let token: Token;
    try {
      token = await session.token();
    } catch (error) {
      // An issuer's library cannot renew a token while it is offline.
      if (!settings.isLive) throw error;
      onStall?.(error as Error);
      await session.pause(session.delayMs(failures), signal);
      continue;
    }
    const headers = session.headers(settings.headers, token);
    const credential = headers.get('authorization');
    const after = settings.isLive ? undefined : (delivered?.token ?? settings.after);
    const attempt = new Attempt(session, signal);
    // A connection keeps the token with which it was opened.
    const signedIn = session.account.value;
    const unwatch = session.account.watch(() => attempt.close());
    let end: Interruption | 'again' = 'again';
    let wasConnected = false;
    try {
      const connection = messages<Data>(session, attempt, !settings.headers && token, body, after, headers);
      let next = await connection.next();
      for (; !next.done && !attempt.ended.aborted; next = await connection.next()) {
        failures = 0;
        wasConnected = true;
        session.setStatus('online');
        const { version } = next.value;
        // A reconnect repeats the version if nothing has committed. Another credential may see other data at it.
        if (!settings.isLive && version === delivered?.version && credential === delivered.credential) continue;
        delivered = { version, token: next.value.token, credential };
        session.observe(version);
        yield next.value;
      }
      if (next.done) end = next.value;
    } catch (error) {
      if (signal?.aborted || session.account.value !== signedIn) continue;
      if (!(error instanceof NetworkError)) throw error;
      end = interruptionOf(error);
    } finally {
      unwatch();
      attempt.close();
    }
    if (end === 'again' || signal?.aborted) continue;

    const isLost = end.error instanceof NetworkError;
    if (isLost) session.setStatus(wasConnected ? 'connecting' : 'offline');
    const isExpired = isUnauthenticated(end.error);
    if (isExpired && credential === `Bearer ${token}`) session.account.replace(token);
    // A proxy may respond with any status while the node of a running subscription restarts.
    const mayPass = end.isTransient || (isLost && (delivered || onStall));
    // Sending the old token of a refreshed session again would end that session.
    if (isExpired ? (await session.token()) === token : !mayPass) throw end.error;
    const delayMs = session.delayMs(failures, end.askedMs);
    // Until the first message the limits of a request apply, so that a wrong URL is reported.
    if (delivered === undefined && !session.mayRetry(failures, performance.now() + delayMs - began)) {
      if (!onStall) throw end.error;
      onStall(end.error);
    }
    if (!isExpired) session.avoid(attempt.node);
    await session.pause(delayMs, signal, end.error);
  }
}

/** The messages of one connection. `token` is false if `headers` has more than a socket can send. */
async function* messages<Data>(
  session: Session,
  attempt: Attempt,
  token: Token | false,
  body: string,
  after: string | undefined,
  headers: Headers,
): AsyncGenerator<Message<Data>, Interruption | 'again'> {
  const end = token === false ? 'http' : yield* overSocket<Data>(session, attempt, token, body, after);
  if (end !== 'http') return end;
  const { overHttp } = await onDemand(import('./ndjson.js'));
  return yield* overHttp<Data>(session, attempt, body, after, headers);
}
