// Law: under writes, loads and broken sockets, a live list comes to equal one query over its range.

import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import type { Client, Document } from '@vivarium-db/client';
// Unlike Node's own WebSocket, this one can drop its connection without a close frame.
import { WebSocket } from 'ws';
import { until } from '../../../../server/tests/clients/src/server.js';
import type { Context, Law, Random } from './property.js';

interface Edge {
  cursor: string;
  node: { id: string; rank: number };
}

type Variables = { room: string; first?: number; after?: string | undefined };
type List = Document<{ docs: { edges: Edge[] } }, Variables>;

const ORDERS = ['{ rank: ASC }', '{ rank: DESC }', '{ id: DESC }'];
const CREATE = 'mutation ($data: [DocCreate!]!) { createDocs(data: $data) { docs { id } } }';
const UPDATE = 'mutation ($id: ID!, $data: DocUpdate) { updateDoc(by: { id: $id }, data: $data) { doc { id } } }';
const DELETE = 'mutation ($ids: [ID!]) { deleteDocs(where: { id: { in: $ids } }) { commit { version } } }';
const STEPS = 14;
/** Few, so that records tie, and fall between the cursors of a cut. */
const RANKS = 8;

const listOf = (
  kind: string,
  order: string,
): List => `${kind} ($room: String!, $first: Int, $after: String, $before: String) {
  docs(where: { room: { eq: $room } }, orderBy: ${order}, first: $first, after: $after, before: $before) {
    edges { cursor node { id rank } }
  }
}`;

/** A burst of equal ranks overfills one page, and a deletion of neighbours empties some. */
async function drawWrite(random: Random, admin: Client, room: string, edges: Edge[]): Promise<string> {
  const start = random.below(edges.length || 1);
  const ids = edges.slice(start, start + 1 + random.below(6)).map(edge => edge.node.id);
  const kind = ids.length > 0 ? random.pick(['create', 'burst', 'move', 'leave', 'delete'] as const) : 'create';
  const rank = random.below(RANKS);
  if (kind === 'delete') await admin.request(DELETE, { ids });
  else if (kind === 'move') await admin.request(UPDATE, { id: ids[0], data: { rank } });
  else if (kind === 'leave') await admin.request(UPDATE, { id: ids[0], data: { room: 'other' } });
  else {
    const draw = () => ({ room, rank: kind === 'burst' ? rank : random.below(RANKS) });
    await admin.request(CREATE, { data: random.list(1 + random.below(9), draw) });
  }
  return kind;
}

async function checkCase({ random, client }: Context, admin: Client, token: string, room: string) {
  const order = random.pick(ORDERS);
  const pageSize = 1 + random.below(4);
  const sockets: WebSocket[] = [];
  class Recorded extends WebSocket {
    constructor(url: string, protocol: string) {
      super(url, protocol);
      sockets.push(this);
    }
  }
  const db = client.connect({ url: admin.url, token, WebSocket: Recorded });
  const list = db.liveList(listOf('subscription', order), { room }, { pageSize });
  const query = async (after?: string) =>
    (await admin.request(listOf('query', order), { room, first: 1000, after })).docs.edges;
  const steps = [`${order} in pages of ${pageSize}`];
  /** The last position before the newest page that was asked for. */
  let loaded: string | undefined;
  let repeated: unknown;

  const settle = async () => {
    const truth = await query();
    const range = Math.min(truth.length - (await query(loaded)).length + pageSize, truth.length);
    const isEqual = () => {
      const { nodes, hasMore, loading, loadingMore } = list.get();
      const expected = truth.slice(0, Math.max(nodes.length, range)).map(edge => edge.node);
      return !loading && !loadingMore && isDeepStrictEqual(nodes, expected) && hasMore === truth.length > nodes.length;
    };
    await until('the list', isEqual).catch(() => {
      const ranks = (nodes: Edge['node'][]) => nodes.map(node => node.rank).join('');
      const { nodes, error } = list.get();
      const all = ranks(truth.map(edge => edge.node));
      assert.fail(`the list differs: ${ranks(nodes)} for ${range} of ${all} after ${steps.join('; ')} (${error})`);
    });
    return truth;
  };

  const stop = list.subscribe(({ nodes }) => {
    if (new Set(nodes.map(node => node.id)).size < nodes.length) repeated = nodes;
  });
  try {
    for (let step = 0; step < STEPS; step++) {
      const action = random.pick(['write', 'write', 'write', 'load', 'load', 'race', 'cut'] as const);
      steps.push(action === 'write' ? await drawWrite(random, admin, room, await query()) : action);
      if (action === 'cut') sockets.at(-1)?.terminate();
      if (action === 'load') {
        const truth = await settle();
        if (list.get().hasMore) loaded = truth[list.get().nodes.length - 1]?.cursor;
      }
      if (action === 'load' || action === 'race') list.get().loadMore();
      if (random.percent(30)) await settle();
    }
    await settle();
    assert.equal(repeated, undefined, 'a record was shown twice');
  } finally {
    stop();
  }
}

export const liveList: Law = {
  name: 'a live list equals one query over its range',
  quickSeeds: 1,
  casesPerSeed: 6,
  plantedBugs: [
    {
      name: 'a page that `first` has cut off is taken for complete',
      edit: ['live-list.js', 'length >= capacity', 'length > capacity'],
      failure: /the list differs/,
    },
  ],
  async run(context) {
    const index = context.random.pick(['', '@index(fields: ["room", "rank"])']);
    const db = await context.database(
      `type Doc @collection ${index} @access(to: [READ], role: "app") { id: ID! room: String! rank: Int! }`,
    );
    const token = await db.key('app', 'app');
    for (let index = 0; index < this.casesPerSeed; index++) await checkCase(context, db.admin, token, `room ${index}`);
  },
};
