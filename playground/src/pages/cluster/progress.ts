//! The work that each node has left, and how fast it copies.

import { type Node, shardsIn, type Topology } from './topology';

export interface Move {
  node: Node;
  copying: number[];
  wanted: number[];
  outgoing: number[];
  deleting: number[];
  /** How many shards of its target it holds. */
  placed: number;
}

export function movesOf({ nodes }: Topology): Move[] {
  return nodes
    .map(node => ({
      node,
      copying: shardsIn(node, 'copying'),
      wanted: shardsIn(node, 'wanted'),
      outgoing: shardsIn(node, 'outgoing'),
      deleting: shardsIn(node, 'deleting'),
      placed: shardsIn(node, 'held', 'unreachable').filter(shard => node.target.includes(shard)).length,
    }))
    .filter(move => move.copying.length + move.wanted.length + move.outgoing.length + move.deleting.length > 0);
}

export interface Sample {
  topology: Topology;
  /** When it arrived, in milliseconds since 1970. */
  time: number;
}

/** Bytes a second over the samples of a node's current copy, oldest first; nothing before there are two. */
export function copyRate(samples: readonly Sample[], id: string): number | undefined {
  const points = samples.map(({ topology, time }) => {
    const node = topology.nodes.find(one => one.node === id);
    return { time, shards: node?.copying.join(), bytes: Number(node?.copiedBytes) };
  });
  const last = points.at(-1);
  if (!last?.shards) return undefined;
  // The count starts anew with each set of shards, and when the node restarts.
  const foreign = points.findLastIndex(
    (point, at) => point.shards !== last.shards || point.bytes > (points[at + 1] ?? last).bytes,
  );
  const first = points[foreign + 1] ?? last;
  return last.time > first.time ? ((last.bytes - first.bytes) * 1000) / (last.time - first.time) : undefined;
}
