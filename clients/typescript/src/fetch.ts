// A `fetch` that sends a request again after a transient failure.
// Invariant: all attempts of a write have the same idempotency key, and a write that cannot have one is sent once.

import { Attempt, askedDelayMs, isTransient, wasNotSent } from './attempt.js';
import { errorOf, NetworkError, OutcomeUnknownError, parseResult, type ResponseError } from './errors.js';
import { absolute, type Session } from './session.js';

/** The routes on which the server honours `Idempotency-Key`. */
const IDEMPOTENT_ROUTE = /^\/(graphql(\?|$)|kv\/|rest\/)/;

interface Call {
  /** Below the database's base URL, with the query. */
  path: string;
  init: RequestInit & { headers: Headers };
  signal: AbortSignal | undefined;
  isRepeatable: boolean;
  /** Only of a write. */
  idempotencyKey: string | undefined;
}

interface Answer {
  response: Response;
  /** Empty for a stream, which the caller reads. */
  text: string;
  errors: ResponseError[] | undefined;
}

export async function retryingFetch(session: Session, input: RequestInfo | URL, init?: RequestInit): Promise<Response> {
  const call = await prepare(session, input, init);
  const began = performance.now();
  let mayHaveCommitted = false;
  for (let retries = 0; ; retries++) {
    call.signal?.throwIfAborted();
    const headers = session.headers(call.init.headers, await session.token());
    const attempt = new Attempt(session, call.signal);
    const outcome = await exchange(attempt, call, headers);
    const answer = outcome instanceof NetworkError ? undefined : outcome;
    if (answer && refusesVersion(answer) && headers.has('prefer-version') && !call.init.headers.has('prefer-version')) {
      // The database was restored to an earlier state, so the version would be refused until the next write.
      session.version = undefined;
      continue;
    }
    session.observe(answer?.response.headers.get('vivarium-version'));
    const isFinal = answer !== undefined && !isTransient(answer.response.status, answer.errors);
    mayHaveCommitted ||= call.idempotencyKey !== undefined && isInDoubt(outcome);
    if (isFinal && (!mayHaveCommitted || settles(answer))) return answer.response;

    const error = outcome instanceof NetworkError ? outcome : errorOf(outcome.response, outcome.text);
    if (!answer || answer.response.status >= 500) session.avoid(attempt.node);
    const delayMs = session.delayMs(retries, askedDelayMs(answer?.response.headers, answer?.errors));
    if (isFinal || !call.isRepeatable || !session.mayRetry(retries, performance.now() + delayMs - began)) {
      if (mayHaveCommitted && call.idempotencyKey) throw new OutcomeUnknownError(call.idempotencyKey, error);
      if (answer) return answer.response;
      throw error;
    }
    await session.pause(error, delayMs, call.signal);
  }
}

async function prepare(session: Session, input: RequestInfo | URL, init: RequestInit | undefined): Promise<Call> {
  const given = input instanceof Request ? input : undefined;
  const request = new Request(given ?? absolute(String(input)), init);
  const node = session.nodes.find(node => request.url.startsWith(`${node}/`));
  // Any other server would get the credential.
  if (node === undefined) throw new TypeError(`${request.url} is not below ${session.nodes.join(' or ')}.`);

  const path = request.url.slice(node.length);
  const { method, credentials, redirect } = request;
  const headers = new Headers(request.headers);
  const isRead = method === 'GET' || method === 'HEAD';
  const body = isRead ? null : await request.arrayBuffer();
  const isRepeatable = isRead || IDEMPOTENT_ROUTE.test(path);
  let idempotencyKey: string | undefined;
  if (body && isRepeatable && (!path.startsWith('/graphql') || mayMutate(body))) {
    idempotencyKey = headers.get('idempotency-key') ?? randomKey();
    headers.set('idempotency-key', idempotencyKey);
  }
  // `request.signal` follows the caller's only while `request` is not collected.
  const signal = init?.signal ?? given?.signal;
  return {
    path,
    init: { ...init, method, credentials, redirect, headers, body },
    signal,
    isRepeatable,
    idempotencyKey,
  };
}

/** Errs towards yes: a key on a query does no harm. */
function mayMutate(body: ArrayBuffer): boolean {
  try {
    const { query } = JSON.parse(new TextDecoder().decode(body));
    return typeof query !== 'string' || /\bmutation\b/.test(query);
  } catch {
    return true;
  }
}

/** `crypto.randomUUID` is missing in pages that are served over plain HTTP. */
function randomKey(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('');
}

/** Reads a JSON body here, so that a connection that breaks within it is retried too. */
async function exchange(attempt: Attempt, call: Call, headers: Headers): Promise<Answer | NetworkError> {
  try {
    return await attempt.timed(async () => {
      const response = await attempt.send(call.path, { ...call.init, headers });
      const isJson = /[/+]json\b/.test(response.headers.get('content-type') ?? '');
      const text = isJson || !response.ok ? await response.clone().text() : '';
      // A value of a bucket may look like errors. The search spares other answers a second parse.
      const mayHaveErrors = (!response.ok || call.path.startsWith('/graphql')) && text.includes('"errors"');
      return { response, text, errors: mayHaveErrors ? parseResult(text)?.errors : undefined };
    });
  } catch (error) {
    if (error instanceof NetworkError) return error;
    throw error;
  }
}

function refusesVersion({ errors }: Answer): boolean {
  return errors?.[0]?.extensions.code === 'BAD_USER_INPUT' && errors[0].message.startsWith('Prefer-Version');
}

/** Whether a failed attempt of a write may have committed. Only the server itself can rule that out. */
function isInDoubt(outcome: Answer | NetworkError): boolean {
  if (outcome instanceof NetworkError) return !wasNotSent(outcome);
  return outcome.errors?.some(error => error.extensions.outcome === 'UNKNOWN') ?? outcome.response.status >= 500;
}

/** Whether a final answer also holds for earlier attempts. The server refuses a credential before it looks the key up. */
function settles({ response }: Answer): boolean {
  return response.status !== 401 && response.status < 500;
}
