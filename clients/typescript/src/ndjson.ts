// One connection of a subscription, as a streamed HTTP response. It is loaded on demand, since most pages have a socket.

import type { Attempt } from './attempt.js';
import { NetworkError, parseResult } from './errors.js';
import { type Interruption, type Message, messageOf, refusalOf } from './message.js';
import { decodeUtf8, hasStreamingFetch } from './platform.js';
import type { Session } from './session.js';

const NEWLINE = 0x0a;
const NO_STREAMS = 'A subscription needs a WebSocket, or a `fetch` that streams, such as `expo/fetch`.';

export async function* overHttp<Data>(
  session: Session,
  attempt: Attempt,
  body: string,
  after: string | undefined,
  headers: Headers,
): AsyncGenerator<Message<Data>, Interruption> {
  if (!session.options.fetch && !hasStreamingFetch()) throw new TypeError(NO_STREAMS);
  headers.set('content-type', 'application/json');
  headers.set('accept', 'application/x-ndjson');
  // A subscription starts with a strong read, which needs no version.
  headers.delete('prefer-version');
  if (after !== undefined) headers.set('last-event-id', after);
  const response = await attempt.timed(() => attempt.send('/graphql', { method: 'POST', headers, body }));
  const isStream = response.ok && /ndjson/.test(response.headers.get('content-type') ?? '');
  if (!isStream) return refusalOf(response, await attempt.timed(() => response.text()));
  if (!response.body) throw new TypeError(NO_STREAMS);

  for await (const line of lines(attempt, response.body)) {
    const result = parseResult(line);
    if (result?.data === undefined) return refusalOf(response, line);
    yield messageOf(result);
  }
  throw new NetworkError(`${attempt.node} closed the stream.`);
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
