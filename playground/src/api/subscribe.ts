//! Subscriptions over server-sent events. Unlike a WebSocket, `fetch` sends the same headers as any other operation, and
//! `Last-Event-ID` resumes a change stream without rewriting the user's document.

import { parseJson } from '../json';
import { type ViewAs, viewAs } from './connection';
import { type GraphQLFault, NoAnswer, StrangeAnswer } from './errors';
import { type Body, bodyOf, type Operation } from './http';
import { received, request } from './request';

export interface Subscriber {
  /** Subscribes under this view instead of the tab's. */
  view?: ViewAs;
  /** The version after which a change stream resumes. Read at every connection attempt. */
  resumeAfter(): string | undefined;
  onMessage(body: Body): void;
  /** The connection failed, and another attempt follows. */
  onInterrupted(reason: string): void;
}

const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 5_000;
/** Three of the server's keep-alive intervals. */
const SILENCE_MS_MAX = 45_000;
/** All tabs of a browser share six HTTP/1.1 connections to a server; page loads and queries need the other two. */
const CONNECTIONS_MAX = 4;
const LOST = 'The connection to the server was lost.';

/** Delivers messages, reconnecting as needed. Returns the errors that ended the subscription, or none after an abort. */
export async function subscribe(
  operation: Operation,
  subscriber: Subscriber,
  signal: AbortSignal,
): Promise<GraphQLFault[]> {
  let delay = RETRY_MS_MIN;
  const onMessage = (body: Body) => {
    delay = RETRY_MS_MIN;
    subscriber.onMessage(body);
  };
  while (!signal.aborted) {
    const faults = await withSlot(() => connect(operation, { ...subscriber, onMessage }, signal));
    if (signal.aborted) break;
    if (!faults[0]?.extensions?.retryable) return faults;
    subscriber.onInterrupted(faults[0].message);
    await new Promise(resolve => setTimeout(resolve, delay));
    delay = Math.min(2 * delay, RETRY_MS_MAX);
  }
  return [];
}

const retryable = (message: string): GraphQLFault[] => [{ message, extensions: { retryable: true } }];

async function withSlot(work: () => Promise<GraphQLFault[]>): Promise<GraphQLFault[]> {
  // Web Locks exist on localhost and over HTTPS only.
  const locks = globalThis.navigator?.locks;
  if (!locks) return work();
  for (let slot = 0; slot < CONNECTIONS_MAX; slot += 1) {
    const faults = await locks.request(`subscription.${slot}`, { ifAvailable: true }, lock => lock && work());
    if (faults) return faults;
  }
  return retryable(`This browser already runs ${CONNECTIONS_MAX} subscriptions. Stop one in another tab.`);
}

/** Reads one connection to its end, and returns why it ended. */
async function connect(operation: Operation, subscriber: Subscriber, signal: AbortSignal): Promise<GraphQLFault[]> {
  const connection = new AbortController();
  let watchdog: ReturnType<typeof setTimeout> | undefined;
  const onActivity = () => {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => connection.abort(), SILENCE_MS_MAX);
  };
  const after = subscriber.resumeAfter();
  try {
    onActivity();
    const response = await request('/graphql', {
      view: subscriber.view ?? viewAs,
      method: 'POST',
      signal: AbortSignal.any([signal, connection.signal]),
      headers: {
        ...operation.headers,
        'content-type': 'application/json',
        accept: 'text/event-stream',
        ...(after && { 'last-event-id': after }),
      },
      body: bodyOf(operation),
    });
    if (!response.body || !response.headers.get('content-type')?.startsWith('text/event-stream'))
      return await refusalOf(response);
    for await (const { type, data } of eventsOf(response.body, onActivity)) {
      if (signal.aborted || type === 'complete') return [];
      if (type !== 'next') continue;
      const body = parseJson(data) as Body;
      if (body.errors && body.data === undefined) return body.errors;
      subscriber.onMessage(body);
    }
  } catch (error) {
    if (!(error instanceof NoAnswer || signal.aborted || connection.signal.aborted)) throw error;
  } finally {
    clearTimeout(watchdog);
    connection.abort();
  }
  return retryable(LOST);
}

async function refusalOf(response: Response): Promise<GraphQLFault[]> {
  const text = await received(response.text());
  try {
    const { errors } = JSON.parse(text) as Body;
    if (errors) return errors;
  } catch {
    // A proxy answers in its own format while the server restarts.
  }
  return response.status >= 500 ? retryable(LOST) : [{ message: new StrangeAnswer(response.status, text).message }];
}

/** Parses an event stream. An event that the end of the stream cuts short is dropped. */
async function* eventsOf(stream: NonNullable<Response['body']>, onActivity: () => void) {
  const reader = stream.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  let event = { type: '', data: '' };
  for (;;) {
    const { value, done } = await received(reader.read());
    if (done) return;
    onActivity();
    const lines = value.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('event:')) event.type = line.slice('event:'.length).trim();
      else if (line.startsWith('data:')) event.data += line.slice('data:'.length);
      else if (line.trim() === '') {
        yield event;
        event = { type: '', data: '' };
      }
    }
  }
}
