// A `fetch` that retries a request after a transient failure.
// Invariant: all attempts of a write have the same idempotency key, and a write that cannot have one is sent once.
// A write that may have committed ends in its response, an `OutcomeUnknownError`, or the caller's abort.

import { Attempt, askedDelayMs, isProxyFailure, isTransient } from './attempt.js';
import { errorOf, NetworkError, OutcomeUnknownError, parseResult } from './errors.js';
import { UPLOAD_BYTES_PER_MS_MIN } from './limits.js';
import { type Interruption, interruptionOf, refusalOf } from './message.js';
import { type Answer, judge, type Write } from './outcome.js';
import { type PendingWrite, pendingWrite } from './pending-write.js';
import { decodeUtf8, isBrowser, onAbort, randomKey, resolveUrl, throwIfAborted, untilAborted } from './platform.js';
import { sendFollowing } from './redirect.js';
import { type Session, versionOf } from './session.js';
import { copyOf, encodeBody, uploadBytesOf } from './upload.js';

/** The routes on which the server honours `Idempotency-Key`. */
const IDEMPOTENT_ROUTE = /^\/(graphql(\?|$)|kv\/|rest\/)/;

/** A body that can be sent several times. */
type Body = string | ArrayBuffer | FormData | null;

interface Target {
  request: Request;
  /** Relative to the database's base URL, with the query string. */
  path: string;
  isRead: boolean;
  signal: AbortSignal | undefined;
}

interface Call {
  path: string;
  init: RequestInit & { headers: Headers };
  signal: AbortSignal | undefined;
  isRepeatable: boolean;
  /** Whether it is a write that is sent again after a redirect. */
  followsRedirects: boolean;
  write: Write | undefined;
  /** Of a write with an idempotency key. */
  pending?: PendingWrite | undefined;
  ask?: CallOptions['ask'];
}

/** The credentials of the attempts that may have committed. */
type Doubts = Set<string | null>;

/** Follows a write. No later ordered write is sent before `onEnd`, unless this one is a slow action. */
export interface Progress {
  onSend(): void;
  /** `version` is that of the commit, or 0 if none is known. */
  onEnd(version: bigint): void;
}

export interface CallOptions {
  /** By default, reads and writes with an idempotency key are retried. */
  isRepeatable?: boolean;
  ordered?: boolean | undefined;
  /** Whether the caller takes errors for a refusal. It then gets no response that reports a commit as an error. */
  needsData?: boolean;
  follow?: (() => Progress) | undefined;
  /** Gets the token, if a write waits for this request. */
  ask?: PendingWrite['ask'] | undefined;
}

interface PostOptions extends CallOptions {
  headers?: HeadersInit | undefined;
  signal?: AbortSignal | undefined;
}

export async function retryingFetch(
  session: Session,
  input: RequestInfo | URL,
  init?: RequestInit,
  { ordered = session.options.ordered ?? isBrowser(), follow, isRepeatable, ask, needsData }: CallOptions = {},
): Promise<Response> {
  const target = targetOf(session, input, init);
  // A body that is no string can be read only later, when the write would have lost its place.
  const mayWrite = isWrite(target, typeof init?.body === 'string' ? init.body : null);
  const pending = mayWrite && IDEMPOTENT_ROUTE.test(target.path) ? pendingWrite(session, { ordered }) : undefined;
  const run = async () => {
    let version = 0n;
    let progress: Progress | undefined;
    try {
      progress = follow?.();
      const call = await prepare(target, init);
      call.isRepeatable = isRepeatable ?? call.isRepeatable;
      call.ask = ask;
      if (call.write) call.pending = pending;
      else pending?.end();
      await call.pending?.begin(call.signal);
      progress?.onSend();
      const { response, text, errors } = await conclude(session, call);
      if (needsData && call.write && errors?.[0]?.extensions.outcome === 'COMMITTED') {
        // An erasure has removed the response. That of an action may have been a failure, so this is no success either.
        throw new OutcomeUnknownError(call.write.key, errorOf(response, text));
      }
      if (response.ok && !errors) version = versionOf(response.headers.get('vivarium-version'));
      return response;
    } finally {
      progress?.onEnd(version);
      pending?.end();
    }
  };
  return pending && ordered ? untilAborted(run(), target.signal) : run();
}

/** Returns the response and its text. */
export async function post(session: Session, path: string, body: object, options: PostOptions) {
  const headers = new Headers(options.headers);
  const init = { method: 'POST', headers, body: encodeBody(body), signal: options.signal ?? null };
  if (typeof init.body === 'string') headers.set('content-type', 'application/json');
  const response = await retryingFetch(session, session.node + path, init, options);
  return [response, await response.text()] as const;
}

/**
 * Sends once the cheapest request that every caller may make, and returns its failure, if any. That updates the
 * status, and checks the session.
 */
export function probe(
  session: Session,
  signal?: AbortSignal,
  ask?: CallOptions['ask'],
): Promise<Interruption | undefined> {
  return post(session, '/graphql', { query: '{__typename}' }, { signal, isRepeatable: false, ask }).then(
    ([response, text]) => (response.ok && parseResult(text) ? undefined : refusalOf(response, text)),
    interruptionOf,
  );
}

async function conclude(session: Session, call: Call): Promise<Answer> {
  const doubts: Doubts = new Set();
  let cause: unknown;
  try {
    const answer = await attempts(session, call, doubts);
    if (doubts.size === 0) return answer;
    cause = errorOf(answer.response, answer.text);
  } catch (error) {
    // `token` and `onRetry` may throw this package's errors, which would say that nothing was written.
    if (doubts.size === 0 || call.signal?.aborted) throw error;
    cause = error;
  }
  // Only a write has doubts.
  throw new OutcomeUnknownError((call.write as Write).key, cause);
}

/** Returns the last response, or throws if the last attempt has none. */
async function attempts(session: Session, call: Call, doubts: Doubts): Promise<Answer> {
  const began = performance.now();
  const ordered = call.pending?.limit;
  let error: Error | undefined;
  let wasReachable = false;
  for (let failures = 0, retries = 0; ; failures++) {
    throwIfAborted(call.signal);
    const token = await (call.pending?.token(call.signal, error) ?? call.ask?.() ?? session.token());
    const headers = session.headers(call.init.headers, token);
    // An attempt that was cut off could commit after the next write.
    const attempt = new Attempt(session, ordered ? undefined : call.signal);
    const firstCredential = headers.get('authorization');
    const outcome = await exchange(attempt, call, headers);
    if (attempt.wasRedirected) doubts.add(firstCredential);
    const answer = outcome instanceof NetworkError ? undefined : outcome;
    const isOffline = !answer || isProxyFailure(answer.response, answer.text);
    session.setStatus(isOffline ? 'offline' : 'online');
    if (answer && refusesVersion(answer) && headers.has('prefer-version') && !call.init.headers.has('prefer-version')) {
      // The database was restored to an earlier state, so the version would be refused until the next write.
      session.version = undefined;
      continue;
    }
    session.observe(answer?.response.headers.get('vivarium-version'));
    const verdict = call.write && judge(call.write, outcome);
    const credential = headers.get('authorization');
    if (verdict === 'unknown') doubts.add(credential);
    if (verdict === 'committed') doubts.clear();
    // An idempotency key is scoped to its caller, so a lookup with another credential proves nothing.
    if (verdict === 'absent') doubts.delete(credential);
    if (answer?.errors && answer.response.status === 202) {
      // An action is running. Later writes go ahead, and the next attempt waits for its response.
      call.pending?.end();
      continue;
    }
    if (answer && refusesToken(call, answer) && credential === `Bearer ${token}`) {
      session.account.replace(token);
      // Another tab has replaced the token since it was sent.
      if (session.account.value) continue;
    }

    if (!answer || answer.response.status >= 500 || verdict === 'unknown') session.avoid(attempt.node);
    else if (answer.response.headers.has('vivarium-avoid')) session.spare(attempt.node);
    const waits = ordered !== undefined && isOffline;
    const isFinal = answer && !isOffline && !isTransient(answer.response.status, answer.errors);
    if (answer && (verdict === 'committed' || isFinal)) return answer;
    error = outcome instanceof NetworkError ? outcome : errorOf(outcome.response, outcome.text);
    const delayMs = session.delayMs(failures, askedDelayMs(answer?.response.headers, answer?.errors));
    const elapsedMs = (ordered?.ageMs() ?? performance.now() - began) + delayMs;
    if (!call.isRepeatable || !session.mayRetry(retries, elapsedMs, ordered?.windowMs)) {
      if (answer) return answer;
      throw error;
    }
    // If the server responds just before and after an attempt, the failure is the write's own, and no time offline.
    const isReachableNow = waits && (await isReachable(session, call));
    if (!waits || (wasReachable && isReachableNow)) retries++;
    await session.pause(delayMs, call.signal, error);
    wasReachable = isReachableNow && (await isReachable(session, call));
  }
}

/** Whether any node responds. Each failure switches to the next one, so that the one that responds stays in use. */
async function isReachable(session: Session, { signal, pending }: Call): Promise<boolean> {
  for (const _ of session.nodes) {
    const failure = await probe(session, signal, pending?.ask);
    if (!failure) return true;
  }
  return false;
}

function targetOf(session: Session, input: RequestInfo | URL, init: RequestInit | undefined): Target {
  const given = input instanceof Request ? input : undefined;
  const request = new Request(given ?? resolveUrl(String(input)), { ...init, signal: null });
  const node = session.nodes.find(node => request.url.startsWith(`${node}/`));
  // Any other server would get the credential.
  if (node === undefined) throw new TypeError(`${request.url} is not under ${session.nodes.join(' or ')}.`);
  const isRead = ['GET', 'HEAD', 'OPTIONS'].includes(request.method);
  // `request` has no signal: it would follow the caller's only until it is garbage collected.
  return { request, path: request.url.slice(node.length), isRead, signal: init?.signal ?? given?.signal };
}

async function prepare(target: Target, init: RequestInit | undefined): Promise<Call> {
  const { request, path, isRead, signal } = target;
  const { method, credentials } = request;
  const headers = new Headers(request.headers);
  const body = isRead ? null : await bodyOf(request, init);
  // Each attempt gets a boundary of its own, which `fetch` puts into this header.
  if (body instanceof FormData) headers.delete('content-type');
  const isRepeatable = isRead || IDEMPOTENT_ROUTE.test(path);
  let write: Write | undefined;
  if (isWrite(target, body)) {
    write = { path, key: isRepeatable ? (headers.get('idempotency-key') ?? randomKey()) : '' };
    if (isRepeatable) headers.set('idempotency-key', write.key);
    headers.append('prefer', 'respond-async');
  }
  // A redirect can turn a write into a GET, whose response says nothing about the write.
  const redirect = write ? 'manual' : request.redirect;
  const followsRedirects = Boolean(write) && isRepeatable && request.redirect === 'follow';
  const sent = { ...init, method, credentials, redirect, headers, body };
  return { path, init: sent, signal, isRepeatable, followsRedirects, write };
}

function isWrite({ path, isRead }: Target, body: Body): boolean {
  return !isRead && (!/^(\/admin)?\/graphql/.test(path) || mayMutate(body));
}

/** React Native cannot always convert a request to an `ArrayBuffer`, and WebKitGTK cannot if the request has a file. */
async function bodyOf(request: Request, init: RequestInit | undefined): Promise<Body> {
  if (typeof init?.body === 'string') return init.body;
  if (init?.body instanceof FormData) return copyOf(init.body);
  if (init?.body || request.body) return request.arrayBuffer();
  return (await request.text()) || null;
}

/** True if in doubt: the server ignores the idempotency key of a query. */
function mayMutate(body: Body): boolean {
  if (body instanceof FormData) return true;
  try {
    const { query } = JSON.parse(typeof body === 'string' ? body : decodeUtf8([new Uint8Array(body ?? [])]));
    return typeof query !== 'string' || /\bmutation\b/.test(query);
  } catch {
    return true;
  }
}

/** Reads a JSON body here, so that a connection that breaks within it is retried too. */
async function exchange(attempt: Attempt, call: Call, headers: Headers): Promise<Answer | NetworkError> {
  let isStreaming = false;
  const uploadMs = uploadBytesOf(call.init.body) / UPLOAD_BYTES_PER_MS_MIN;
  try {
    return await attempt.timed(async () => {
      const init = { ...call.init, headers };
      const response = await (call.followsRedirects
        ? sendFollowing(attempt, call.path, init)
        : attempt.send(call.path, init));
      const type = response.headers.get('content-type') ?? '';
      const isBuffered = !response.ok || (call.write ? !/event-stream|ndjson/.test(type) : /[/+]json\b/.test(type));
      const text = isBuffered ? await response.clone().text() : '';
      isStreaming = !isBuffered && Boolean(response.body);
      // A value of a bucket may look like errors. The search avoids parsing other responses twice.
      const mayHaveErrors = (!response.ok || call.path.startsWith('/graphql')) && text.includes('"errors"');
      return { response, text, errors: mayHaveErrors ? parseResult(text)?.errors : undefined };
    }, uploadMs);
  } catch (error) {
    if (error instanceof NetworkError) return error;
    throw error;
  } finally {
    // The caller's signal must still abort a body that the caller reads.
    if (!isStreaming) attempt.release();
    else if (call.pending) onAbort(call.signal, () => attempt.close());
  }
}

function refusesVersion({ errors }: Answer): boolean {
  return errors?.[0]?.extensions.kind === 'INVALID_VERSION';
}

/** On other routes, 401 also stands for a wrong password or signature. */
function refusesToken({ path }: Call, { response, text }: Answer): boolean {
  return response.status === 401 && IDEMPOTENT_ROUTE.test(path) && text.includes('"UNAUTHENTICATED"');
}
