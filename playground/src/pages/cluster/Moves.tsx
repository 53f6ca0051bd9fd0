//! The moves under way, by node. A copy's size is not known before it ends, so the bar counts shards.

import { counted, size } from '../../words';
import { capitalized, nameShards } from './phrases';
import { copyRate, type Move, movesOf, type Sample } from './progress';
import type { Topology } from './topology';

export function Moves({ topology, samples }: { topology: Topology; samples: readonly Sample[] }) {
  const moves = movesOf(topology);
  if (moves.length === 0) return null;
  return (
    <section class="card whole" aria-labelledby="moves">
      <h2 id="moves">Moves</h2>
      <ul class="entries moves" aria-labelledby="moves">
        {moves.map(move => {
          const { node, target } = move.node;
          return (
            <li key={node}>
              <b>node {node}</b>
              <span class="work">{describe(move, topology, copyRate(samples, node))}</span>
              {move.placed < target.length && (
                <span class="placed">
                  <span class="muted">
                    {move.placed} of {counted(target.length, 'shard')} in place
                  </span>
                  <progress aria-label={`Shards in place on node ${node}`} value={move.placed} max={target.length} />
                </span>
              )}
            </li>
          );
        })}
      </ul>
    </section>
  );
}

function describe({ node, copying, wanted, outgoing, deleting }: Move, { paused }: Topology, rate?: number): string {
  const parts: string[] = [];
  if (copying.length > 0) {
    const speed = rate === undefined ? '' : `, ${size(rate)}/s`;
    const state = node.reachable ? `${size(Number(node.copiedBytes))} so far${speed}` : 'the node does not respond';
    parts.push(`copying ${nameShards(copying)}: ${state}`);
  }
  if (wanted.length > 0) {
    const condition = !node.reachable ? ' once it responds' : paused ? ' once moves are resumed' : '';
    parts.push(`${counted(wanted.length, 'shard')} to copy${condition}`);
  }
  if (outgoing.length > 0) parts.push(`${counted(outgoing.length, 'shard')} to give up`);
  if (deleting.length > 0) parts.push(`deleting ${counted(deleting.length, 'shard')}`);
  return parts.map(part => `${capitalized(part)}.`).join(' ');
}
