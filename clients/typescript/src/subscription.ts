// A subscription over NDJSON that reconnects automatically.
// Invariant: a new connection starts after the token of the last message that was yielded.

import { Attempt, askedDelayMs, isTransient } from './attempt.js';
import { errorOf, NetworkError, parseResult, type ResponseError, VivariumError } from './errors.js';
import { decodeUtf8 } from './platform.js';
import type { Session } from './session.js';

const NEWLINE = 0x0a;
const NO_STREAMS = 'A subscription needs a `fetch` that streams responses. In React Native, pass that of `expo/fetch`.';

export interface SubscribeOptions {
  /** The `token` of the last message that was processed, or a version. It replaces the `after` of a change stream. */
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
  /** The snapshot of a live query's result, or the version up to which a change stream is complete. */
  version: string;
  /** The `after` that resumes a change stream. Unlike `version`, it is refused for a caller with other rights. */
  token: string;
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
  let delivered: { version: string; token: string; credential: string | null } | undefined;
  if (!session.mayStream) throw new TypeError(NO_STREAMS);
  for (let failures = 0; !signal?.aborted; failures++) {
    const token = await session.token();
    const headers = session.headers(options.headers, token);
    headers.set('content-type', 'application/json');
    headers.set('accept', 'application/x-ndjson');
    // A subscription starts with a strong read, which needs no version.
    headers.delete('prefer-version');
    const credential = headers.get('authorization');
    const after = delivered?.token ?? options.after;
    if (after !== undefined) headers.set('last-event-id', after);

    const attempt = new Attempt(session, signal);
    let end: Interruption;
    try {
      const connection = messages<Data>(attempt, { method: 'POST', headers, body });
      let next = await connection.next();
      for (; !next.done && !signal?.aborted; next = await connection.next()) {
        failures = 0;
        const { version } = next.value;
        // A reconnect repeats the version if nothing has committed. Another credential may see other data at it.
        if (version === delivered?.version && credential === delivered.credential) continue;
        delivered = { version, token: next.value.token, credential };
        session.observe(version);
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

    // Sending the old token of a refreshed session again would end that session.
    const isExpired = end.error instanceof VivariumError && end.error.code === 'UNAUTHENTICATED';
    // A proxy may respond with any status while the node of a running subscription restarts.
    const mayPass = end.isTransient || (delivered !== undefined && end.error instanceof NetworkError);
    if (isExpired ? (await session.token()) === token : !mayPass) throw end.error;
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
  const isStream = response.ok && /ndjson/.test(response.headers.get('content-type') ?? '');
  if (!isStream) return interruption(await attempt.timed(() => response.text()));
  if (!response.body) throw new TypeError(NO_STREAMS);

  for await (const line of lines(attempt, response.body)) {
    const result = parseResult(line);
    if (result?.data === undefined) return interruption(line);
    const version = result.extensions?.version;
    if (version === undefined) throw new TypeError('The operation is not a subscription.');
    yield { data: result.data as Data, errors: result.errors, version, token: result.extensions?.token ?? version };
  }
  throw new NetworkError(`${attempt.node} ended the stream.`);
}

/** Skips keep-alives and a truncated last line. The timeout does not run while the caller processes a message. */
async function* lines(attempt: Attempt, body: ReadableStream<Uint8Array>): AsyncGenerator<string, void> {
  const reader = body.getReader();
  let partial: Uint8Array[] = [];
  for (;;) {
    const { done, value } = await attempt.timed(() => reader.read());
    if (done) return;
    let start = 0;
    for (let end = value.indexOf(NEWLINE); end >= 0; end = value.indexOf(NEWLINE, start)) {
      const line = [...partial, value.subarray(start, end)];
      [partial, start] = [[], end + 1];
      if (line.some(part => part.length > 0)) yield decodeUtf8(line);
    }
    partial.push(value.subarray(start));
  }
}
