// A subscription over NDJSON that reconnects by itself.
// Invariant: a new connection starts after the version of the last message that the caller was given.

import { Attempt, askedDelayMs, isTransient } from './attempt.js';
import { errorOf, NetworkError, parseResult, type ResponseError, VivariumError } from './errors.js';
import type { Session } from './session.js';

export interface SubscribeOptions {
  /** The `version` of the last message that was processed. It replaces the `after` argument of a change stream. */
  after?: string | undefined;
  operationName?: string | undefined;
  headers?: HeadersInit | undefined;
  /** Ends the iteration, without an error. */
  signal?: AbortSignal | undefined;
}

export interface Message<Data> {
  data: Data;
  /** The errors of fields that are null in `data`. */
  errors: ResponseError[] | undefined;
  /** The snapshot of a live query's result, or the resume token of a change stream. */
  version: string;
}

/** Why a connection ended. */
interface Interruption {
  error: VivariumError | NetworkError;
  isTransient: boolean;
  askedMs: number;
}

export async function* subscribe<Data>(
  session: Session,
  body: string,
  options: SubscribeOptions,
): AsyncGenerator<Message<Data>, void> {
  const { signal } = options;
  const began = performance.now();
  let delivered: string | undefined;
  for (let failures = 0; !signal?.aborted; failures++) {
    const token = await session.token();
    const headers = session.headers(options.headers, token);
    headers.set('content-type', 'application/json');
    headers.set('accept', 'application/x-ndjson');
    // A subscription starts with a strong read, which needs no version.
    headers.delete('prefer-version');
    const after = delivered ?? options.after;
    if (after !== undefined) headers.set('last-event-id', after);

    const attempt = new Attempt(session, signal);
    let end: Interruption;
    try {
      const connection = messages<Data>(attempt, { method: 'POST', headers, body });
      let next = await connection.next();
      for (; !next.done && !signal?.aborted; next = await connection.next()) {
        failures = 0;
        // A new connection repeats the version if nothing was committed meanwhile.
        if (next.value.version === delivered) continue;
        delivered = next.value.version;
        session.observe(delivered);
        yield next.value;
      }
      if (!next.done) return;
      end = next.value;
    } catch (error) {
      if (signal?.aborted) return;
      if (!(error instanceof NetworkError)) throw error;
      end = { error, isTransient: true, askedMs: 0 };
    } finally {
      attempt.close();
    }

    // Presenting the old token of a refreshed session again would end that session.
    const isExpired = end.error instanceof VivariumError && end.error.code === 'UNAUTHENTICATED';
    if (isExpired ? (await session.token()) === token : !end.isTransient) throw end.error;
    const delayMs = session.delayMs(failures, end.askedMs);
    // Until the first message the limits of a request apply, so that a wrong URL is reported.
    if (delivered === undefined && !session.mayRetry(failures, performance.now() + delayMs - began)) throw end.error;
    if (!isExpired) session.avoid(attempt.node);
    await session.pause(end.error, delayMs, signal);
  }
}

/** The messages of one connection. */
async function* messages<Data>(attempt: Attempt, init: RequestInit): AsyncGenerator<Message<Data>, Interruption> {
  const response = await attempt.timed(() => attempt.send('/graphql', init));
  const interruption = (text: string): Interruption => {
    const error = errorOf(response, text);
    const errors = error instanceof VivariumError ? error.errors : undefined;
    return {
      error,
      isTransient: isTransient(response.status, errors),
      askedMs: askedDelayMs(response.headers, errors),
    };
  };
  if (!response.ok || !response.body) return interruption(await attempt.timed(() => response.text()));

  for await (const line of lines(attempt, response.body)) {
    const result = parseResult(line);
    if (result?.data === undefined) return interruption(line);
    const version = result.extensions?.version;
    if (version === undefined) throw new TypeError('The operation is not a subscription.');
    yield { data: result.data as Data, errors: result.errors, version };
  }
  throw new NetworkError(`${attempt.node} ended the stream.`);
}

/** Leaves out keep-alives, and a last line that was cut off. The time limit does not run while the caller works. */
async function* lines(attempt: Attempt, body: ReadableStream<Uint8Array>): AsyncGenerator<string, void> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let partial = '';
  for (;;) {
    const { done, value } = await attempt.timed(() => reader.read());
    if (done) return;
    const parts = decoder.decode(value, { stream: true }).split('\n');
    parts[0] = partial + parts[0];
    partial = parts.pop() ?? '';
    yield* parts.filter(line => line !== '');
  }
}
