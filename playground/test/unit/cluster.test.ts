import { describe, expect, test } from 'vitest';
import type { Geography, Member, ShardNode, Shards } from '../../src/api/cluster';
import {
  type Consequence,
  ofPause,
  ofPreference,
  ofRemoval,
  ofReplicas,
  ofTransfer,
} from '../../src/pages/cluster/consequences';
import { findingsOf } from '../../src/pages/cluster/findings';
import { pageOn } from '../../src/pages/cluster/node-page';
import { describeRow, describeShard, nameShards, ranges } from '../../src/pages/cluster/phrases';
import { copyRate, movesOf } from '../../src/pages/cluster/progress';
import { cellOf, type Node, SHARDS, type Topology, topologyOf } from '../../src/pages/cluster/topology';
import { size } from '../../src/words';

type Given = Partial<ShardNode & Member>;

const NO_REGIONS: Geography = { regions: [], preferredRegions: [], regionWarnings: [] };

/** Nodes 1 and up: voters that hold everything, of which the first leads and serves the page. */
function cluster(
  given: Given[],
  shards: Partial<Shards> = {},
  leader: string | null = '1',
  geography = NO_REGIONS,
): Topology {
  const nodes = given.map((own, at): ShardNode & Member => ({
    node: String(at + 1),
    address: null,
    part: 'VOTER',
    role: String(at + 1) === leader ? 'LEADER' : 'FOLLOWER',
    unreachableSince: null,
    zone: null,
    leaving: false,
    reachable: true,
    holds: [...SHARDS],
    target: own.holds ?? [...SHARDS],
    copying: [],
    deleting: [],
    storeBytes: '0',
    copiedBytes: '0',
    appliedIndex: '100',
    ...own,
  }));
  return topologyOf({
    cluster: { node: '1', leader, term: '1', members: nodes, ...geography },
    shards: { replicas: null, paused: false, settled: true, underReplicated: [], unavailable: [], nodes, ...shards },
  });
}

const DOWN: Given = { reachable: false, role: null, appliedIndex: null };
const MOVING: Given = { holds: [0, 1, 2, 3], target: [0, 1, 2, 4, 5], copying: [4], deleting: [6] };
const nodeOf = (topology: Topology, id: number) => topology.nodes[id - 1] as Node;
const titles = (topology: Topology) => findingsOf(topology).map(({ level, title }) => `${level}: ${title}`);
const text = (told: Consequence[]) => told.map(one => `${one.isGrave ? '! ' : ''}${one.text}`).join('\n');

describe('nodes and shards', () => {
  test('lag is counted from the node that has applied most, and unknown for a silent one', () => {
    const { nodes } = cluster([{ appliedIndex: '90' }, { part: 'LEARNER' }, DOWN]);
    expect(nodes.map(node => [node.role, node.lag])).toEqual([
      ['leader', 10],
      ['learner', 0],
      ['voter', undefined],
    ]);
  });

  test('each state of a replica has its cell, and the same in words', () => {
    const topology = cluster([MOVING, { ...DOWN, holds: [4] }, { holds: [] }], { unavailable: [4] });
    const cells = SHARDS.slice(2, 8).map(shard => cellOf(nodeOf(topology, 1), shard));
    expect(cells).toEqual(['held', 'outgoing', 'copying', 'wanted', 'deleting', undefined]);
    expect(topology.nodes.map(describeRow)).toEqual([
      'Node 1. Held: 0–2. Held until it has moved: 3. Copying: 4. Wanted later: 5. Deleting: 6.',
      'Node 2. Held, but unreachable: 4.',
      'Node 3. No shards.',
    ]);
    expect(describeShard(topology, 4)).toBe('Unavailable. Copying: node 1. Held, but unreachable: node 2.');
  });

  test('a shard that its holder copies anew is not shown as held', () => {
    const topology = cluster([{ copying: [7] }]);
    expect(cellOf(nodeOf(topology, 1), 7)).toBe('copying');
    expect(movesOf(topology)[0]?.placed).toBe(63);
  });

  test('shards are named by ranges, and stores in the unit that fits', () => {
    expect(ranges([0, 1, 2, 4, 5, 9, 61, 62, 63])).toBe('0–2, 4, 5, 9, 61–63');
    expect([[7], [1, 2], SHARDS].map(nameShards)).toEqual(['shard 7', '2 shards (1, 2)', 'all 64 shards']);
    expect(nameShards(SHARDS.filter(shard => shard % 2))).toBe('32 shards');
    expect([0, 31, 1_200, 3.4e6, 5.6e9].map(size)).toEqual(['0 B', '31 B', '1.2 kB', '3.4 MB', '5.6 GB']);
  });
});

describe('findings', () => {
  test('only a cluster with nothing wrong and nothing under way is called well', () => {
    expect(titles(cluster([{}]))).toEqual(['ok: One node holds all data.']);
    expect(titles(cluster([{}, {}, {}]))).toEqual(['ok: All 3 nodes respond.']);
    expect(titles(cluster([{}, {}, {}], {}, null))).toEqual(['bad: There is no leader.']);
    expect(titles(cluster([{}, {}], { settled: false }))).toEqual(['busy: Shards are moving.']);
    expect(titles(cluster([{}, {}], { settled: false, paused: true }))).toEqual(['warn: Moves are paused.']);
  });

  test('moves to a node that is down are not called under way', () => {
    const topology = cluster([{}, {}, { ...DOWN, holds: [], target: [1] }], { settled: false });
    expect(titles(topology)).toEqual(['warn: Node 3 does not respond.', 'warn: Moves wait for node 3.']);
  });

  test('learners do not count for the majority, whoever is still called the leader', () => {
    const topology = cluster([{}, DOWN, DOWN, { part: 'LEARNER' }, { part: 'LEARNER' }]);
    expect(titles(topology)[0]).toBe('bad: Node 1 reaches 1 of 3 voters, and a leader needs 2.');
  });

  test('the gravest comes first, and an unavailable shard names the nodes that have it', () => {
    const rest = { holds: SHARDS.slice(2) };
    const topology = cluster([{ holds: SHARDS.slice(1) }, rest, rest, ...Array(2).fill({ ...DOWN, holds: [0, 1] })], {
      replicas: 3,
      unavailable: [0],
      underReplicated: [0, 1],
    });
    expect(titles(topology)).toEqual([
      'bad: Shard 0 is unavailable.',
      'bad: Shard 1 has no majority of replicas.',
      'warn: Nodes 4 and 5 do not respond.',
      'warn: Shard 1 is missing replicas.',
    ]);
    expect(findingsOf(topology)[0]?.advice).toContain('Bring back nodes 4 and 5');
  });
});

describe('moves', () => {
  test('only nodes with work are listed', () => {
    expect(movesOf(cluster([{}, MOVING]))).toMatchObject([
      { node: { node: '2' }, copying: [4], wanted: [5], outgoing: [3], deleting: [6], placed: 3 },
    ]);
  });

  test('a rate spans one copy: not the one before, nor a restart', () => {
    const rate = (...points: [number[], number][]) =>
      copyRate(
        points.map(([copying, bytes], at) => ({
          topology: cluster([{ copying, copiedBytes: String(bytes) }]),
          time: at * 2_000,
        })),
        '1',
      );
    expect(rate([[1], 100])).toBeUndefined();
    expect(rate([[1], 100], [[], 500])).toBeUndefined();
    expect(rate([[1], 100], [[1], 100])).toBe(0);
    expect(rate([[1], 0], [[2], 1_000], [[2], 1_100], [[2], 1_400])).toBe(100);
    expect(rate([[1], 900], [[1], 0], [[1], 60])).toBe(30);
  });
});

describe('consequences', () => {
  const four = (shards: Partial<Shards>, last: Given = {}) => cluster([{}, {}, {}, last], shards);
  const removal = (topology: Topology, id: number) => text(ofRemoval(topology, nodeOf(topology, id)));

  test('of replicas: the share of a node, what is deleted, what is survived, and what is for good', () => {
    const first = text(ofReplicas(four({}), 3));
    expect(first).toMatch(
      /48 of the 64 shards.*loses 1 replica.*1 replica down.*! Releases without.*! Set up backups/s,
    );
    expect(text(ofReplicas(four({ replicas: 3 }), 1))).toMatch(/16 of the 64.*! No failure is survived[^\n]*$/s);
    expect(text(ofReplicas(four({ replicas: 3 }), 5))).toMatch(/only 4 until more nodes join.*gains 1 replica/s);
    expect(text(ofReplicas(four({ replicas: 3 }), 3))).toBe('This is the current setting.');
    expect(text(ofReplicas(four({}, { zone: 'b' }), 3))).toMatch(/zones differ in size.*! With 2 zones/s);
    expect(text(ofReplicas(four({}, DOWN), 3))).toContain('! No response from node 4');
  });

  test('of a pause: repairs and removals wait', () => {
    const told = text(ofPause(four({ underReplicated: [3] }, { leaving: true })));
    expect(told).toMatch(/! Missing replicas of shard 3.*! The removal of node 4 waits/s);
  });

  test('of a removal: where the shards go', () => {
    expect(removal(four({ replicas: 3 }), 4)).toContain('first hands its 64 shards to the others');
    expect(removal(four({ replicas: 3 }, DOWN), 4)).toContain('removed immediately');
    expect(removal(four({ replicas: 5 }), 4)).toContain('! Each shard is left with 3 replicas instead of 5.');
    expect(removal(four({ replicas: 3, paused: true }), 4)).toContain('! Moves are paused');
    const last = cluster([{ holds: [0] }, { holds: [1] }, { ...DOWN, holds: [1, 2] }], { replicas: 1 });
    expect(removal(last, 3)).toContain('! It has the only known replica of shard 2');
  });

  test('of a removal: the voters that remain, the leader, and the page itself', () => {
    expect(removal(four({}), 4)).toMatch(/That leaves 3 voters; 1 more may fail.$/);
    expect(removal(four({}, DOWN), 2)).toContain('! That leaves 3 voters: the next failure stops all writes.');
    expect(removal(cluster([{}, {}, DOWN]), 2)).toContain('! Too few of the other voters respond');
    expect(removal(four({}, { part: 'LEARNER' }), 2)).toContain('A learner takes its vote');
    expect(removal(four({}), 1)).toMatch(/It leads now.*! It serves this page/s);
  });
});

test("another node's page is linked only where its address follows from this one's", () => {
  expect(pageOn('127.0.0.1:4102', '127.0.0.1:4100', 'http://localhost:4000/#/cluster')).toBe(
    'http://localhost:4002/#/cluster',
  );
  expect(pageOn('db2:7000', 'db1:7000', 'https://db1/apis/?db=a')).toBe('https://db2/apis/?db=a');
  expect(pageOn('db2:7000', 'db1:7000', 'https://balancer/')).toBeUndefined();
  expect(pageOn('db2:7001', 'db1:7000', 'http://db1:4000/')).toBeUndefined();
  expect(pageOn('127.0.0.1:7001', '127.0.0.1:7000', 'http://127.0.0.1:4000/')).toBeUndefined();
  expect(pageOn(null, 'db1:7000', 'http://db1:4000/')).toBeUndefined();
});

describe('regions', () => {
  const region = (name: string, nodes: string[], voters = nodes) => ({
    name,
    nodes,
    voters,
    loss: null,
    roundTripsSeconds: [],
  });
  const geography = {
    regions: [region('east', ['1']), region('south', ['3'], []), region('west', ['2'])],
    preferredRegions: ['south', 'east'],
    regionWarnings: ['The preferred region south has no voter, so it cannot lead. Add one.'],
  };
  const topology = cluster([{}, {}, { part: 'LEARNER' }], {}, '1', geography);

  test('a weak layout is a warning beside the state of the nodes', () => {
    expect(findingsOf(topology).slice(1)).toEqual([
      { level: 'warn', title: 'Check the regions.', advice: geography.regionWarnings[0] },
    ]);
  });

  test('a transfer out of the best region that can lead is said to be undone', () => {
    expect(text(ofTransfer(topology, nodeOf(topology, 2)))).toContain('! Leadership will return to east');
    expect(text(ofTransfer(topology, nodeOf(topology, 1)))).not.toContain('!');
  });

  test('a preference for a region without a voter is grave', () => {
    expect(text(ofPreference(topology, ['south']))).toContain('! south has no voter');
    expect(text(ofPreference(topology, ['west', 'east']))).not.toContain('!');
  });
});
