//! Shards and nodes as parts of sentences.

import { CELLS, type Cell, cellOf, type Node, SHARDS, shardsIn, type Topology } from './topology';

/** "0–3, 7, 8" for ascending numbers. */
export function ranges(numbers: readonly number[]): string {
  const runs: number[][] = [];
  for (const number of numbers) {
    const run = runs.at(-1);
    if (run?.at(-1) === number - 1) run.push(number);
    else runs.push([number]);
  }
  return runs.map(run => (run.length > 2 ? `${run[0]}–${run.at(-1)}` : run.join(', '))).join(', ');
}

/** A longer list would bury its sentence, and the map shows the same. */
const LIST_CHARACTERS_MAX = 32;

/** "shard 7", "5 shards (0–3, 7)", "all 64 shards". */
export function nameShards(shards: readonly number[]): string {
  if (shards.length === SHARDS.length) return `all ${SHARDS.length} shards`;
  const list = ranges(shards);
  if (shards.length === 1) return `shard ${list}`;
  return `${shards.length} shards${list.length > LIST_CHARACTERS_MAX ? '' : ` (${list})`}`;
}

const LIST = new Intl.ListFormat('en-GB');

/** "node 2", "nodes 2, 3 and 5". */
export const nameNodes = (nodes: readonly Node[]): string =>
  `${nodes.length === 1 ? 'node' : 'nodes'} ${LIST.format(nodes.map(node => node.node))}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** The form of a verb that agrees with a list. */
export const agreeing = (list: readonly unknown[], one: string, many: string): string =>
  list.length === 1 ? one : many;

const KINDS = Object.keys(CELLS) as Cell[];

/** A node's row of the shard map, for those who cannot see it. */
export function describeRow(node: Node): string {
  const parts = KINDS.map(cell => [CELLS[cell], ranges(shardsIn(node, cell))]).filter(([, shards]) => shards);
  return `Node ${node.node}. ${parts.map(([name, shards]) => `${capitalized(`${name}`)}: ${shards}.`).join(' ') || 'No shards.'}`;
}

/** A shard's column of the shard map. */
export function describeShard(topology: Topology, shard: number): string {
  const parts = KINDS.flatMap(cell => {
    const nodes = topology.nodes.filter(node => cellOf(node, shard) === cell);
    return nodes.length > 0 ? [`${capitalized(CELLS[cell])}: ${nameNodes(nodes)}.`] : [];
  });
  if (topology.unavailable.includes(shard)) parts.unshift('Unavailable.');
  else if (topology.underReplicated.includes(shard)) parts.unshift('Missing replicas.');
  return parts.join(' ');
}
