// Law: a live query ends on the true state, across writes, broken connections, proxy errors and new tokens.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual } from 'node:util';
import { connect } from '@vivarium-db/client';
import type { Context, Database, Law } from './property.js';
import { drawForeignReply, type Exchange } from './scripted-proxy.js';

const ROLES = ['a', 'b', 'c'];
const CONDITIONS = ['org: { eq: ROLE }', 'org: { ne: ROLE }', 'or: [{ org: { eq: ROLE } }, { rank: { gt: 2 } }]'];
const QUERIES = ['docs { nodes { org rank } }', 'docs(where: { rank: { lt: 3 } }) { totalCount nodes { id } }'];
const UPDATE = 'mutation ($id: ID!, $data: DocUpdate) { updateDoc(by: { id: $id }, data: $data) { doc { id } } }';
const CREATE = 'mutation ($data: [DocCreate!]!) { createDocs(data: $data) { docs { id } } }';

const lastLine = (code: string) =>
  `${JSON.stringify({ errors: [{ message: 'ended', extensions: { code, retryable: false } }] })}\n`;

/** The last connection ends with an error after the true state, so nothing waits for a time. */
async function checkCase({ random, client, proxy }: Context, db: Database, keys: string[], ids: string[]) {
  const query = random.pick(QUERIES);
  const steps: string[] = [];
  let [key, connectionsLeft] = [random.pick(keys), 1 + random.below(4)];
  const truth = () => connect({ url: db.admin.url, token: key }).request(`{ ${query} }`);

  const handle = async (exchange: Exchange) => {
    if (steps.length > 0 && random.percent(25)) {
      const reply = drawForeignReply(random);
      steps.push(JSON.stringify(reply));
      return exchange.reply(reply);
    }
    const upstream = await exchange.open();
    const lines = createInterface({ input: upstream.on('error', () => {}) })
      .on('error', () => {})
      [Symbol.asyncIterator]();
    exchange.outgoing.writeHead(200, { 'content-type': upstream.headers['content-type'], connection: 'close' });
    const relay = async () => {
      const line: string = (await lines.next()).value ?? assert.fail('the server has ended the stream');
      exchange.outgoing.write(`${line}\n`);
      return line && JSON.parse(line).data;
    };
    let relayed = await relay();
    const writes = random.pick([0, 0, 1, 2]);
    for (let index = 0; index < writes; index++) {
      await db.admin.request(UPDATE, {
        id: random.pick(ids),
        data: { org: random.pick(ROLES), rank: random.below(5) },
      });
    }
    if (connectionsLeft === 0 || random.percent(50)) {
      for (const state = await truth(); !isDeepStrictEqual(relayed, state);) relayed = await relay();
    }
    upstream.destroy();
    const end = connectionsLeft-- > 0 ? random.pick(['close', 'cut', 'expire', 'expire'] as const) : 'finish';
    if (end === 'expire' || (end !== 'finish' && random.percent(50)))
      key = random.pick(keys.filter(one => one !== key));
    steps.push(`${writes} writes, ${end}, then key ${keys.indexOf(key)}`);
    const endings = { close: '', cut: '{"data":', expire: lastLine('UNAUTHENTICATED'), finish: lastLine('NOT_FOUND') };
    exchange.outgoing.end(endings[end]);
  };

  let shown: unknown;
  await proxy.route(handle, async url => {
    // If the proxy fails, the client would reconnect indefinitely.
    const signal = AbortSignal.timeout(120_000);
    const db = client.connect({ url, database: 'law', token: () => key });
    const show = async () => {
      for await (const { data } of db.subscribe(`subscription { ${query} }`, {}, { signal })) shown = data;
    };
    await assert.rejects(show, { code: 'NOT_FOUND', message: 'ended' });
  });
  assert.deepEqual(shown, await truth(), `a stale result after ${steps.join('; ')}`);
}

export const live: Law = {
  name: 'a live query ends on the true state',
  quickSeeds: 1,
  casesPerSeed: 6,
  plantedBugs: [
    {
      name: 'a message is skipped by its version alone',
      edit: ['subscription.js', ' && credential === delivered.credential', ''],
      failure: /a stale result/,
    },
  ],
  async run(context) {
    const { random } = context;
    const rules = ROLES.map(role => {
      const condition = random.pick(CONDITIONS).replace('ROLE', `"${role}"`);
      return `@access(to: [READ], role: "${role}", where: { ${condition} })`;
    });
    const db = await context.database(`type Doc @collection ${rules.join(' ')} { id: ID! org: String! rank: Int! }`);
    const keys = await Promise.all(ROLES.map(role => db.key(role, role)));
    const data = [...ROLES, ...ROLES].map(org => ({ org, rank: random.below(5) }));
    const { createDocs } = await db.admin.request<{ createDocs: { docs: { id: string }[] } }>(CREATE, { data });
    const ids = createDocs.docs.map(doc => doc.id);
    for (let index = 0; index < this.casesPerSeed; index++) await checkCase(context, db, keys, ids);
  },
};
