import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { connect, NetworkError, OutcomeUnknownError, VivariumError } from '@vivarium-db/client';
import { freeAddress, until, vivarium } from '../../../server/tests/clients/src/server.js';
import { Count, Create, count, direct, startServer } from './notes.js';
import { type Fault, FaultyProxy } from './proxy.js';

const server = await startServer();
after(() => server.stop());

function refusal(status: number, extensions: object): Fault {
  const body = JSON.stringify({ errors: [{ message: 'refused', extensions }] });
  return { status, headers: { 'content-type': 'application/json' }, body };
}

const failure = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => assert.fail('no error'),
    e => e,
  );

test('a mutation whose answers are lost, cut off and stalled commits once', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('lose', { cutAfter: 20 }, 'stall', { status: 502 });
  const db = connect({ url: proxy.url, timeoutMs: 1000 });
  const { createNote } = await db.request(Create, { text: 'lost' });
  assert.deepEqual(await db.request('{ notes(where: { text: { eq: "lost" } }) { nodes { id } } }'), {
    notes: { nodes: [createNote.note] },
  });
  const [key, ...later] = proxy.sent('idempotency-key');
  assert.match(String(key), /^[0-9a-f]{32}$/);
  assert.deepEqual(later.slice(0, 4), [key, key, key, key]);
  assert.equal(later.at(-1), undefined, 'a query needs no key');
});

for (const status of [500, 521, 522, 530]) {
  test(`a query, a mutation and a subscription outlast the ${status} of a proxy`, async t => {
    const proxy = await FaultyProxy.start(t, server);
    const db = connect({ url: proxy.url });
    const text = `status ${status}`;
    proxy.faults.push({ status });
    await db.request(Create, { text });
    proxy.faults.push({ status });
    assert.equal((await db.request(Count, { text })).notes.totalCount, 1);
    proxy.faults.push({ status });
    for await (const _ of db.subscribe('subscription { notes { totalCount } }')) break;
    assert.equal(proxy.requests.length, 6);
  });
}

test('a read draws no random number and reads no date, which Next.js forbids while it prerenders', async t => {
  const watched = [t.mock.method(crypto, 'getRandomValues'), t.mock.method(Math, 'random'), t.mock.method(Date, 'now')];
  const used: number[] = [];
  const fetch = async () => {
    used.push(...watched.map(({ mock }) => mock.callCount()));
    return Response.json({ data: {} });
  };
  const db = connect({ url: server.origin, fetch });
  const variables = { ratio: 0.1 + 0.2 };
  db.live('subscription ($ratio: Float) { a }', variables).get();
  db.liveList('subscription { a(first: $first, after: $after, before: $before) }', variables).get();
  await db.request('query ($ratio: Float) { a }', variables);
  assert.deepEqual(used, [0, 0, 0]);
});

test('a write follows the redirects that keep its method, and no other', async t => {
  const [proxy, other] = [await FaultyProxy.start(t, server), await FaultyProxy.start(t, server)];
  const db = connect({ url: proxy.url });
  proxy.faults.push({ status: 307, headers: { location: '/graphql' } });
  proxy.faults.push({ status: 308, headers: { location: `${other.url}/graphql` } });
  await db.request(Create, { text: 'moved' });
  assert.equal(await count(server, 'moved'), 1);
  assert.equal(new Set([...proxy.sent('idempotency-key'), ...other.sent('idempotency-key')]).size, 1);

  proxy.faults.push({ status: 302, headers: { location: `${other.url}/graphql` } });
  assert.ok((await failure(db.request(Create, { text: 'found' }))) instanceof OutcomeUnknownError);
  assert.equal(other.requests.length, 1);

  proxy.faults.push({ status: 307, headers: { location: `${other.url}/graphql` } });
  await connect({ url: proxy.url, token: 'secret' }).request(Create, { text: 'elsewhere' });
  assert.equal(proxy.sent('authorization').at(-1), 'Bearer secret');
  assert.deepEqual(other.sent('authorization'), [undefined, undefined]);
});

test('a mutation follows a redirect that a browser hides, and is never taken for a GET', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const asBrowser: typeof fetch = async (url, init) => {
    const response = await fetch(url, init);
    const isHidden = init?.redirect === 'manual' && response.headers.has('location');
    return isHidden ? Object.defineProperty(Response.error(), 'type', { value: 'opaqueredirect' }) : response;
  };
  const db = connect({ url: proxy.url, fetch: asBrowser });
  const redirect = (status: number): Fault => ({ status, headers: { location: '/graphql' } });
  proxy.faults.push(redirect(307), redirect(307));
  await db.request(Create, { text: 'hidden' });
  proxy.faults.push(redirect(302), redirect(302));
  assert.ok((await failure(db.request(Create, { text: 'hidden' }))) instanceof OutcomeUnknownError);
  assert.equal(await count(server, 'hidden'), 1);
});

test('two calls of one mutation commit twice', async () => {
  const db = direct(server);
  await Promise.all([db.request(Create, { text: 'twice' }), db.request(Create, { text: 'twice' })]);
  assert.equal(await count(server, 'twice'), 2);
});

test('a commit whose answer is lost is not repeated by a server that was killed after it', async t => {
  const server = await startServer(t);
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('stall');
  const created = connect({ url: proxy.url, retries: 20 }).request(Create, { text: 'killed' });
  await until('the commit', () => count(server, 'killed'));
  await server.stop('SIGKILL');
  proxy.disconnect();
  await server.start();
  await created;
  assert.ok(proxy.requests.length > 1);
  assert.equal(await count(server, 'killed'), 1);
});

for (const [name, last] of Object.entries<Fault>({
  'no answer': 'lose',
  'an unavailable node': refusal(503, { code: 'UNAVAILABLE', retryable: true }),
  'an expired credential': refusal(401, { code: 'UNAUTHENTICATED', retryable: false }),
})) {
  test(`a lost answer and then ${name} leave the outcome unknown, and the key settles it`, async t => {
    const proxy = await FaultyProxy.start(t, server);
    proxy.faults.push('lose', last);
    const error = await failure(connect({ url: proxy.url, retries: 1 }).request(Create, { text: name }));
    assert.ok(error instanceof OutcomeUnknownError);
    await direct(server).request(Create, { text: name }, { idempotencyKey: error.idempotencyKey });
    assert.equal(await count(server, name), 1);
  });
}

test('a conflict with status 200, an unknown outcome and a rate limit are retried', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push(
    refusal(200, { code: 'TRANSACTION_CONFLICT', retryable: true }),
    refusal(503, { code: 'UNAVAILABLE', retryable: false, outcome: 'UNKNOWN', retryAfterMs: 400 }),
    { status: 429, headers: { 'retry-after': '1' } },
  );
  const delays: number[] = [];
  await connect({ url: proxy.url, onRetry: (_, delay) => delays.push(delay) }).request(Create, { text: 'busy' });
  assert.deepEqual(
    delays.map(delay => [delay >= 400, delay >= 1000]),
    [
      [false, false],
      [true, false],
      [true, true],
    ],
  );
  assert.equal(await count(server, 'busy'), 1);
});

test('a wait beyond the retry window is not begun', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push(refusal(429, { code: 'RATE_LIMITED', retryable: true, retryAfterMs: 3_600_000 }));
  await assert.rejects(connect({ url: proxy.url }).request(Create, { text: 'later' }), { code: 'RATE_LIMITED' });
  assert.equal(proxy.requests.length, 1);
});

test('a full disk is a refusal, and is not retried', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push(refusal(507, { code: 'DISK_FULL', retryable: false }));
  await assert.rejects(connect({ url: proxy.url }).request(Create, { text: 'full' }), { code: 'DISK_FULL' });
  assert.equal(proxy.requests.length, 1);
});

test('a violation is thrown with its details, and not retried', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const db = connect({ url: proxy.url });
  const create = 'mutation { createNote(data: { text: "", slug: "taken" }) { note { id } } }';
  await db.request(create);
  const error = await failure(db.request(create));
  assert.ok(error instanceof VivariumError);
  assert.deepEqual([error.code, error.errors[0].extensions.inputPath], ['UNIQUE_VIOLATION', ['data', 'slug']]);
  assert.equal(proxy.requests.length, 2);
});

test('a node that is down is left for the next, and alone is a NetworkError', async () => {
  const down = `http://${await freeAddress()}`;
  await assert.rejects(connect({ url: down, retries: 1 }).request(Create, { text: 'down' }), NetworkError);
  let retries = 0;
  const db = connect({ url: [down, server.origin], onRetry: () => retries++ });
  await db.request(Create, { text: 'down' });
  assert.equal((await db.fetch(`${db.graphql}?query={__typename}`)).status, 200);
  assert.deepEqual([retries, await count(server, 'down')], [1, 1]);
});

test('an abort ends an attempt and a wait with its reason', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('stall', { status: 503, headers: { 'retry-after': '50' } });
  let isWaiting = false;
  const db = connect({ url: proxy.url, onRetry: () => (isWaiting = true) });
  const began = performance.now();
  for (const isDue of [() => proxy.requests.length === 1, () => isWaiting]) {
    const controller = new AbortController();
    const error = failure(db.request(Count, { text: '' }, { signal: controller.signal }));
    await until('the moment to abort', isDue);
    controller.abort('enough');
    assert.equal(await error, 'enough');
  }
  assert.ok(performance.now() - began < 30_000);
  assert.equal(proxy.requests.length, 2);
});

test('reads carry the newest version seen', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const db = connect({ url: proxy.url });
  await db.request(Create, { text: 'mine' });
  const written = db.version;
  assert.match(written ?? '', /^\d{16}$/);
  db.observe('5');
  await db.request(Count, { text: 'mine' });
  const other = connect({ url: proxy.url, readYourWrites: false });
  other.observe(written);
  await other.request(Count, { text: 'mine' });
  assert.deepEqual(proxy.sent('prefer-version'), [undefined, written, undefined]);
});

test('a version that a restored database lacks is forgotten', async () => {
  const db = direct(server);
  db.observe('9000000000000000');
  await db.request('query @consistency(level: STALE) { notes { totalCount } }');
  assert.ok(Number(db.version) < 9e15);
});

test('fetch takes a Request, retries an increment once, and leaves a value alone that looks like errors', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const { fetch, url } = connect({ url: proxy.url });
  proxy.faults.push('lose');
  assert.equal(await (await fetch(new Request(`${url}/kv/hits/home?by=1`, { method: 'POST' }))).json(), 1);
  const value = { errors: [{ message: '', extensions: { code: 'UNAVAILABLE', retryable: true } }] };
  await fetch(new Request(`${url}/kv/logs/last`, { method: 'PUT', body: JSON.stringify(value) }));
  assert.deepEqual(await (await fetch(new URL(`${url}/kv/logs/last`))).json(), value);
  assert.equal(proxy.requests.length, 4);
});

test('fetch sends a write once where the server ignores idempotency keys', async t => {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('lose');
  const db = connect({ url: proxy.url });
  const error = await failure(db.fetch(`${db.url}/auth/refresh`, { method: 'POST' }));
  assert.ok(error instanceof OutcomeUnknownError);
  assert.deepEqual([error.idempotencyKey, proxy.requests.length], ['', 1]);
});

test('fetch returns the responses of routes without idempotency keys', async () => {
  const db = direct(server);
  const send = async (method: string, path: string, body: string | null) =>
    (await db.fetch(db.url + path, { method, headers: { 'content-type': 'application/json' }, body })).status;
  assert.equal(await send('POST', '/collections', '{"name":"things"}'), 201);
  assert.equal(await send('POST', '/collections', '{"name":"things"}'), 409);
  assert.equal(await send('POST', '/admin/import', '{"collection":"Thing","rows":[]}'), 200);
  assert.equal(await send('DELETE', '/collections/things', null), 204);
  assert.equal(await send('POST', '/admin/graphql', '{"query":"mutation { nothing }"}'), 200);
  assert.equal(await send('POST', '/auth/sign-in', '{"email":"a@example.com","password":"long enough"}'), 404);
});

test('fetch recognizes the responses to streamed, batched, persisted and explained mutations', async () => {
  const db = direct(server);
  const send = async (body: object, more = {}) => {
    const headers = { 'content-type': 'application/json', ...more };
    return (await db.fetch(db.graphql, { method: 'POST', headers, body: JSON.stringify(body) })).text();
  };
  const [valid, invalid] = [{ query: Create, variables: { text: 'forms' } }, { query: 'mutation { nothing }' }];
  for (const accept of ['application/json', 'text/event-stream', 'application/x-ndjson']) {
    assert.match(await send(valid, { accept }), /createNote/);
    assert.match(await send(invalid, { accept }), /GRAPHQL_VALIDATION_FAILED/);
  }
  assert.match(await send([valid]), /createNote/);
  assert.match(await send([invalid]), /GRAPHQL_VALIDATION_FAILED/);
  assert.match(await send([valid, valid]), /BAD_USER_INPUT/);
  assert.match(await send(valid, { 'x-explain': 'plan' }), /"plan"/);
  const persistedQuery = { version: 1, sha256Hash: '0'.repeat(64) };
  assert.match(await send({ extensions: { persistedQuery } }), /PERSISTED_QUERY_NOT_FOUND/);
  assert.equal(await count(server, 'forms'), 4);
});

test('a timeout of the control plane leaves the outcome unknown', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const errors = [{ message: 'timed out', extensions: { code: 'DEADLINE_EXCEEDED' } }];
  const headers = { 'content-type': 'application/json', 'x-request-id': '1' };
  proxy.faults.push({ status: 200, headers, body: JSON.stringify({ data: null, errors }) });
  const db = connect({ url: proxy.url });
  const init = { method: 'POST', body: '{"query":"mutation { a }"}' };
  await assert.rejects(db.fetch(`${db.url}/admin/graphql`, init), OutcomeUnknownError);
});

test('a violation resolves an earlier attempt, because the server has looked up the key', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const create = 'mutation { createNote(data: { text: "", slug: "resolved" }) { note { id } } }';
  await direct(server).request(create);
  proxy.faults.push('lose');
  await assert.rejects(connect({ url: proxy.url }).request(create), { code: 'UNIQUE_VIOLATION' });
});

test('a mutation succeeds through a gateway that drops the response headers', async () => {
  const gateway: typeof fetch = async (url, init) => Response.json(await (await fetch(url, init)).json());
  await connect({ url: server.origin, fetch: gateway }).request(Create, { text: 'gateway' });
  assert.equal(await count(server, 'gateway'), 1);
});

test('many requests share one listener of a signal', async () => {
  const [db, { signal }] = [direct(server), new AbortController()];
  await Promise.all(Array.from({ length: 12 }, () => db.request(Count, { text: '' }, { signal })));
  assert.equal(getEventListeners(signal, 'abort').length, 1);
});

test('fetch gives the credential to no other server', async t => {
  const other = await FaultyProxy.start(t, server);
  await assert.rejects(connect({ url: server.origin, token: 'secret' }).fetch(`${other.url}/graphql`), TypeError);
  assert.equal(other.requests.length, 0);
});

test('a database and a token select the data and the caller', async t => {
  const server = await startServer(t);
  const url = server.origin;
  vivarium('database', 'create', 'blog', '--url', url);
  vivarium('schema', 'apply', 'test/schema.graphql', '--database', 'blog', '--url', url);
  const key = vivarium('key', 'create', 'tests', '--role', 'admin', '--url', url);
  await connect({ url, database: 'blog', token: async () => key }).request(Create, { text: 'blog' });
  const totals = [`${url}/db/blog/graphql`, `${url}/`].map(async url => {
    return (await connect({ url, token: key }).request(Count, { text: 'blog' })).notes.totalCount;
  });
  assert.deepEqual(await Promise.all(totals), [1, 0]);
  await assert.rejects(connect({ url, token: `${key}x` }).request(Count, { text: '' }), { code: 'UNAUTHENTICATED' });
});

test('wrong options and values are refused before anything is sent', async () => {
  for (const url of ['localhost:4000', 'http://ann:secret@localhost', []])
    assert.throws(() => connect({ url }), TypeError);
  assert.throws(() => connect({ url: server.origin, database: '../admin' }), TypeError);
  const create = 'mutation ($n: BigInt) { createNote(data: { text: "", views: $n }) { note { views } } }';
  await assert.rejects(direct(server).request(create, { n: Number.NaN }), TypeError);
  assert.deepEqual(await direct(server).request(create, { n: 2n ** 62n + 1n }), {
    createNote: { note: { views: '4611686018427387905' } },
  });
  // @ts-expect-error: a required variable is missing
  await assert.rejects(direct(server).request(Create), { code: 'BAD_USER_INPUT' });
  // @ts-expect-error: a variable has another type
  await assert.rejects(direct(server).request(Create, { text: 1 }), { code: 'BAD_USER_INPUT' });
});

test('ErrorCode has the codes of the manual', () => {
  const codes = (path: string, pattern: RegExp) => readFileSync(path, 'utf8').match(pattern) ?? assert.fail(path);
  const declared = new Set(codes('src/errors.ts', /(?<=\| ')[A-Z_]+/g));
  assert.deepEqual(
    codes('../../docs/reference/errors.md', /(?<=^\| `)[A-Z_]+(?=.*^## Kinds$)/gms).filter(code => !declared.has(code)),
    [],
  );
});

test('the leader is spared, unless the other node has just failed', async () => {
  const hosts: string[] = [];
  const db = connect({
    url: ['http://leader.test', 'http://other.test'],
    fetch: async url => {
      // No node is known to be nearer.
      if (String(url).endsWith('/health/live')) throw new TypeError('down');
      const [host = ''] = new URL(String(url)).host.split('.');
      if (hosts.push(host) === 3) throw new TypeError('down');
      return Response.json({ data: {} }, { headers: host === 'leader' ? { 'vivarium-avoid': 'leader' } : {} });
    },
  });
  for (let nth = 0; nth < 4; nth++) await db.request('{ __typename }');
  assert.deepEqual(hosts, ['leader', 'other', 'other', 'leader', 'leader']);
});

test('maxStaleness reaches the server, which checks it', async () => {
  const db = connect({ url: server.origin, maxStaleness: 'PT5S' });
  await db.request(Create, { text: 'bounded' });
  assert.equal((await db.request(Count, { text: 'bounded' })).notes.totalCount, 1);
  await assert.rejects(connect({ url: server.origin, maxStaleness: '5s' }).request('{ __typename }'), /PT5S/);
});
