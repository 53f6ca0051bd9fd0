// The package with the globals of React Native, whose web APIs are missing or incomplete.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { until } from '../../../server/tests/clients/src/server.js';
import { Count, Create, count, direct, startServer } from './notes.js';
import { NO_BACKOFF, patchedPackage } from './patched.js';
import { FaultyProxy } from './proxy.js';

/** Has no `reason`, `throwIfAborted` or static methods. */
class BareSignal extends EventTarget {
  aborted = false;
}

class BareController {
  readonly signal = new BareSignal();

  abort(): void {
    if (this.signal.aborted) return;
    this.signal.aborted = true;
    this.signal.dispatchEvent(new Event('abort'));
  }
}

/** Has no `body` or `arrayBuffer`. */
class BareRequest {
  readonly url: string;
  readonly method: string;
  readonly headers: Headers;
  private readonly init: RequestInit;

  constructor(input: string | BareRequest, init: RequestInit = {}) {
    this.init = input instanceof BareRequest ? { ...input.init, ...init } : init;
    this.url = input instanceof BareRequest ? input.url : input;
    this.method = this.init.method ?? 'GET';
    this.headers = new Headers(this.init.headers);
  }

  async text(): Promise<string> {
    return String(this.init.body ?? '');
  }
}

/** Has no `body`. */
class BareResponse {
  constructor(
    { status, ok, headers, url }: Response,
    private readonly content: string,
  ) {
    Object.assign(this, { status, ok, headers, url });
  }

  clone = () => this;
  text = async () => this.content;
}

/** As `expo/fetch`, it streams. */
const streamingFetch: typeof fetch = (url, { signal, ...init } = {}) => {
  const controller = new AbortController();
  if (signal?.aborted) controller.abort();
  signal?.addEventListener('abort', () => controller.abort());
  return fetch(url, { ...init, signal: controller.signal });
};

const globals = {
  AbortController: BareController,
  AbortSignal: BareSignal,
  Request: BareRequest,
  Response: BareResponse,
  async fetch(url: string, init: RequestInit) {
    const response = await streamingFetch(url, init);
    return new BareResponse(response, await response.text());
  },
};
Object.assign(globalThis, { reactNative: globals });
const missing = 'URL, TextDecoder, TextEncoder, crypto, location, DOMException, ReadableStream, structuredClone';
const client = await patchedPackage([NO_BACKOFF], `const { ${Object.keys(globals)}, ${missing} } = reactNative;`);

const server = await startServer();
after(() => server.stop());

test('a write is retried after a lost response and a timeout, and commits once', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('lose', 'stall');
  const reasons: string[] = [];
  const db = client.connect({ url: `${proxy.url}/graphql`, timeoutMs: 500, onRetry: e => reasons.push(e.message) });
  await db.request(Create, { text: '🌱' }, { signal: new BareController().signal as AbortSignal });
  assert.match(reasons[1] ?? '', /no response within 500 ms/);
  assert.equal(new Set(proxy.sent('idempotency-key')).size, 1);
  await db.request(Create, { text: '🌱' });
  assert.equal(await count(server, '🌱'), 2);
});

test('fetch takes a Request', async () => {
  const db = client.connect({ url: server.origin });
  await db.fetch(new BareRequest(`${db.url}/kv/a/b`, { method: 'PUT', body: '"é"' }) as unknown as Request);
  assert.equal(await (await db.fetch(`${db.url}/kv/a/b`)).text(), '"é"');
});

test('an abort without a reason is an AbortError', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('stall');
  const controller = new BareController();
  const options = { signal: controller.signal as AbortSignal };
  const request = () => client.connect({ url: proxy.url }).request(Count, { text: '' }, options);
  const pending = request();
  await until('the request', () => proxy.requests.length === 1);
  controller.abort();
  await assert.rejects(pending, { name: 'AbortError' });
  await assert.rejects(request(), { name: 'AbortError' });
  assert.equal(proxy.requests.length, 1);
});

test('a subscription works with a fetch that streams, and otherwise says that it needs one', async () => {
  const live = 'subscription { notes(where: { text: { startsWith: "live" } }) { nodes { text } } }';
  await assert.rejects(client.connect({ url: server.origin }).subscribe(live).next(), /expo\/fetch/);
  const controller = new BareController();
  const db = client.connect({ url: server.origin, fetch: streamingFetch });
  const stream = db.subscribe(live, {}, { signal: controller.signal as AbortSignal });
  await stream.next();
  await direct(server).request(Create, { text: 'live 100% 🌱' });
  assert.deepEqual((await stream.next()).value?.data, { notes: { nodes: [{ text: 'live 100% 🌱' }] } });
  const pending = stream.next();
  controller.abort();
  assert.equal((await pending).done, true);
});
