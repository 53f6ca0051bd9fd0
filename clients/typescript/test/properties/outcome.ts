// Law: the client never says "not written" of a write that may have committed, whatever a proxy responds.
// It also reports no success without a commit, commits at most once, and reports an unknown outcome only with a reason.

import assert from 'node:assert/strict';
import type { Client } from '@vivarium-db/client';
import { type Context, CREATE_KEY, type Database, type Law, type Random } from './property.js';
import { drawForeignReply, type Exchange, JSON_TYPE, type Reply } from './scripted-proxy.js';

const SCHEMA = 'type Note @collection { id: ID! slug: String! @unique count: Int! @default(value: 0) }';
const CREATE = 'mutation ($slug: String!) { createNote(data: { slug: $slug }) { note { id } } }';
const ADD = 'mutation ($slug: String!) { updateNote(by: { slug: $slug }, increment: { count: 1 }) { note { id } } }';
const NOTE = 'query ($slug: String!) { note(by: { slug: $slug }) { id count } }';

interface Write {
  name: string;
  /** Returns whether the response is a success. */
  send(client: Client, idempotencyKey?: string): Promise<boolean>;
  commits(): Promise<number>;
}

interface Fault {
  name: string;
  act(exchange: Exchange): Promise<void>;
  /** Whether the client can tell that this attempt wrote nothing. */
  isConclusive?: boolean;
}

async function drawWrite(random: Random, { admin, control }: Database, slug: string): Promise<Write> {
  const note = async () => (await admin.request<{ note: { id: string; count: number } | null }>(NOTE, { slug })).note;
  const created = async () => Number((await note()) !== null);
  const count = async () => (await note())?.count ?? Number.NaN;
  const hits = async () => {
    const value = await (await admin.fetch(`${admin.url}/kv/hits/${slug}`)).json();
    return typeof value === 'number' ? value : 0;
  };
  const request = (query: string) => async (client: Client, idempotencyKey?: string) =>
    Boolean(await client.request(query, { slug }, { idempotencyKey }));
  const fetch = (method: string, path: string, body?: unknown, more = {}) => {
    return async (client: Client, key?: string) => {
      const headers = { ...JSON_TYPE, ...more, ...(key ? { 'idempotency-key': key } : {}) };
      const response = await client.fetch(client.url + path, { method, headers, body: JSON.stringify(body) ?? null });
      return response.ok && !(await response.text()).includes('"errors"');
    };
  };
  const revoke = async () => Number((await control(`mutation { revokeKey(name: "${slug}") }`)) !== null);
  const createKey = { query: CREATE_KEY, variables: { name: slug, role: 'reader' } };
  const writes: [string, Write['send'], Write['commits']][] = [
    ['create by request', request(CREATE), created],
    ['create by fetch', fetch('POST', '/graphql', { query: CREATE, variables: { slug } }), created],
    ['create by REST', fetch('POST', '/rest/notes', { slug }), created],
    ['create by PUT', fetch('PUT', `/kv/hits/${slug}`, 1, { 'if-none-match': '*' }), hits],
    ['increment', fetch('POST', `/kv/hits/${slug}?by=1`), hits],
    ['admin', fetch('POST', '/admin/graphql', createKey), revoke],
  ];
  const isExisting = random.percent(40);
  if (isExisting) await admin.request(CREATE, { slug });
  const path = isExisting && `/rest/notes/${(await note())?.id}`;
  const updates: typeof writes = [
    ['add', request(ADD), count],
    ['patch', fetch('PATCH', `${path}`, { count: 1 }), count],
    ['delete', fetch('DELETE', `${path}`), async () => 1 - (await created())],
    ['duplicate', request(CREATE), async () => (await created()) - 1],
  ];
  const [name, send, commits] = random.pick(isExisting ? updates : writes);
  return { name, send, commits };
}

function unavailable(members: object): Reply {
  const errors = [{ message: 'unavailable', extensions: { code: 'UNAVAILABLE', ...members } }];
  return { status: 503, headers: JSON_TYPE, body: JSON.stringify({ errors }) };
}

function drawFault(random: Random): Fault {
  if (random.percent(25)) {
    // The server refuses these before it looks up the idempotency key.
    const [name, respond] = random.pick<[string, (it: Exchange) => Promise<Reply>]>([
      ['bad token', it => it.forward(it.path, { authorization: 'Bearer vivk_0' })],
      ['bad host', it => it.forward(it.path, { host: 'example.test' })],
      ['no database', it => it.forward(it.path.replace('/law/', '/none/'))],
      ['busy', async () => unavailable({ retryable: true })],
    ]);
    return { name, act: async it => it.reply(await respond(it)), isConclusive: true };
  }
  const foreign = drawForeignReply(random);
  const name = random.pick([
    'reset',
    'close',
    'stall',
    'cut',
    'unknown',
    '502',
    '502',
    'foreign',
    'foreign',
    'foreign',
  ]);
  const [isForwarded, hasLength] = [name === 'cut' || random.percent(60), random.percent(50)];
  const act = async (it: Exchange) => {
    const real = isForwarded ? await it.forward() : undefined;
    if (name === 'cut' && real && real.body.length > 1) {
      if (!hasLength) delete real.headers['content-length'];
      it.reply({ ...real, body: real.body.slice(0, -1) });
    } else if (name === 'unknown') it.reply(unavailable({ retryable: false, outcome: 'UNKNOWN' }));
    else if (name === '502') it.reply({ status: 502, headers: {}, body: '' });
    else if (name === 'foreign') it.reply({ ...foreign, headers: { ...foreign.headers, location: it.incoming.url } });
    else if (name === 'reset' && !it.incoming.socket.destroyed) it.incoming.socket.resetAndDestroy();
    else if (name !== 'stall') it.outgoing.destroy();
  };
  const detail = name === 'foreign' ? ` ${foreign.status} ${foreign.body}` : '';
  return { name: `${name}${detail} ${isForwarded ? 'after' : 'before'} forwarding`, act };
}

async function checkCase({ random, client, proxy }: Context, db: Database, keys: string[], slug: string) {
  const write = await drawWrite(random, db, slug);
  const faults = random.list(random.pick([0, 1, 2, 2, 2, 3, 4]), () => drawFault(random));
  // A unique key stops a second commit under another credential, which has its own idempotency keys.
  const laterKey = random.pick(['same', 'same', 'same', 'failing', write.name.startsWith('create') ? 'other' : 'same']);
  let asked = 0;
  const token = () => {
    if (asked++ > 0 && laterKey === 'failing') throw new client.NetworkError('The refresh has failed.');
    return keys[Number(asked > 1 && laterKey === 'other')];
  };
  const script = [...faults];
  const timeoutMs = faults.some(fault => fault.name.startsWith('stall')) ? 100 : 60_000;
  const options = { database: 'law', token, retries: random.below(5), timeoutMs };
  const outcome = await proxy.route(
    async it => (script.length > 0 ? script.shift()?.act(it) : it.reply(await it.forward())),
    url => write.send(client.connect({ url, ...options })).catch((error: Error) => error),
  );

  const story = `${write.name}, ${JSON.stringify(faults.map(fault => fault.name))}, key ${laterKey}: ${outcome}`;
  const [commits, isValid] = [await write.commits(), write.name !== 'duplicate'];
  if (!(outcome instanceof client.OutcomeUnknownError)) {
    if (outcome instanceof Error) assert.match(outcome.name, /^(Network|Vivarium)Error$/, story);
    assert.equal(commits, Number(outcome === true), `${commits} commits, but ${story}`);
    assert.ok(faults.length > 0 || (outcome === true) === isValid, story);
    return;
  }
  assert.ok(!faults.every(fault => fault.isConclusive), `the outcome is known, but ${story}`);
  assert.ok(commits <= 1, `${commits} commits, but ${story}`);
  assert.equal(outcome.idempotencyKey === '', write.name === 'admin', story);
  if (write.name === 'admin' || laterKey === 'other') return;
  const retried = write.send(client.connect({ url: db.admin.url, token: keys[0] }), outcome.idempotencyKey);
  await (isValid ? retried : assert.rejects(retried, { code: 'UNIQUE_VIOLATION' }));
  assert.equal(await write.commits(), Number(isValid), `the retry with the key, after ${story}`);
}

export const outcome: Law = {
  name: 'a write that may have committed is never denied',
  quickSeeds: 1,
  casesPerSeed: 24,
  plantedBugs: [
    {
      name: 'any refusal by the server resolves the earlier attempts',
      edit: ['fetch.js', 'verdict === "absent"', 'verdict === "refused"'],
      failure: /1 commits, but/,
    },
  ],
  async run(context) {
    const db = await context.database(SCHEMA);
    const keys = [await db.key('one', 'admin'), await db.key('other', 'admin')];
    for (let index = 0; index < this.casesPerSeed; index++) await checkCase(context, db, keys, `note-${index}`);
  },
};
