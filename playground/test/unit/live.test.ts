//! Subscriptions whose connections are cut, refused, silent or flooded.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Feed, LOG_ENTRIES_MAX } from '../../src/pages/live/feed';
import { rootFieldOf } from '../../src/pages/query/operation';

const STREAM = 'subscription { list: noteChanges { id } }';
const COMPLETE = 'event: complete\ndata:\n\n';
const next = (body: object) => `event: next\ndata: ${JSON.stringify(body)}\n\n`;
const message = (version: string, list: unknown) => next({ data: { list }, extensions: { version } });

type Answer = (signal: AbortSignal) => Response | Promise<Response>;

/** In chunks that split lines and characters. */
const events =
  (text: string, chunkBytes = 1): Answer =>
  () => {
    const bytes = new TextEncoder().encode(text);
    const body = new ReadableStream({
      start(controller) {
        for (let at = 0; at < bytes.length; at += chunkBytes) controller.enqueue(bytes.slice(at, at + chunkBytes));
        controller.close();
      },
    });
    return new Response(body, { headers: { 'content-type': 'text/event-stream' } });
  };

/** Runs a subscription to its end, with one answer for each connection. */
async function run(query: string, ...answers: Answer[]) {
  const tokens: (string | undefined)[] = [];
  vi.stubGlobal('fetch', async (_: string, init: { headers: Record<string, string>; signal: AbortSignal }) => {
    tokens.push(init.headers['last-event-id']);
    return answers.shift()?.(init.signal);
  });
  const feed = new Feed({ query });
  await Promise.all([feed.start(), vi.runAllTimersAsync()]);
  return { feed, tokens, ids: feed.log.value?.map(entry => entry.change.id) };
}

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal('navigator', {});
});
afterEach(() => vi.useRealTimers());

test('a stream resumes after its last whole message, through every kind of interruption', async () => {
  const { feed, tokens, ids } = await run(
    STREAM,
    events(`${message('1', [{ id: 'ä' }])}:\n\n${message('2', [])}${message('3', [{ id: 'b' }]).slice(0, -1)}`),
    () => Promise.reject(new TypeError('refused')),
    () => new Response('Bad Gateway', { status: 502 }),
    () => Response.json({ errors: [{ message: 'busy', extensions: { retryable: true } }] }, { status: 429 }),
    signal => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    events(message('3', [{ id: 'b' }, { id: 'c' }]) + COMPLETE),
  );
  expect(tokens).toEqual([undefined, '2', '2', '2', '2', '2']);
  expect(ids).toEqual(['c', 'b', 'ä']);
  expect(feed.resumedAfter.value).toBe('2');
});

test.each([
  events(next({ errors: [{ message: 'no' }] }) + COMPLETE),
  () => Response.json({ errors: [{ message: 'no' }] }, { status: 401 }),
])('a refusal is shown and not retried', async answer => {
  const { feed, tokens } = await run(STREAM, answer);
  expect([feed.status.value, feed.faults.value, tokens.length]).toEqual(['failed', [{ message: 'no' }], 1]);
});

test('the log keeps the newest changes and counts all', async () => {
  const flood = Array.from({ length: LOG_ENTRIES_MAX + 5 }, (_, id) => ({ id }));
  const { feed, ids } = await run(
    STREAM,
    events(message('1', flood) + message('2', [{ id: 'last' }]) + COMPLETE, 4096),
  );
  expect([ids?.length, ids?.[0], ids?.at(-1), feed.received.value]).toEqual([
    LOG_ENTRIES_MAX,
    'last',
    6,
    flood.length + 1,
  ]);
});

test('a live query marks new and changed rows, but not rows that moved', async () => {
  const { feed, tokens } = await run(
    'subscription { list: priceChanges { nodes { id n } } }',
    events(message('1', { nodes: [{ id: 'a' }, { id: 'b', n: 1 }] })),
    events(message('2', { nodes: [{ id: 'c' }, { id: 'a' }, { id: 'b', n: 2 }] }) + COMPLETE),
  );
  expect(feed.rows.value.map(row => row.changedAt !== undefined)).toEqual([true, false, true]);
  expect(tokens).toEqual([undefined, undefined]);
});

test('an empty connection has no rows', async () => {
  const { feed } = await run(
    'subscription { list: notes { nodes { id } } }',
    events(message('1', { nodes: [] }) + COMPLETE),
  );
  expect([feed.received.value, feed.rows.value]).toEqual([1, []]);
});

test('the root field is found through fragments', () => {
  expect(rootFieldOf('subscription { ...A } fragment A on Subscription { ... { a: b } }')).toBe('b');
  expect(rootFieldOf('subscription { ...A } fragment A on Subscription { ...A }')).toBeUndefined();
});
