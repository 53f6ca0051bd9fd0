//! Members and shards as one list of nodes, and what each node has of each shard.

import type { ClusterReport, Geography, Member, ShardNode, Shards } from '../../api/cluster';

export const SHARDS: readonly number[] = Array.from({ length: 64 }, (_, shard) => shard);

export interface Node extends ShardNode {
  address: string | null;
  role: 'leader' | 'candidate' | 'follower' | 'voter' | 'learner' | 'joining' | 'leaving';
  votes: boolean;
  region: string | null;
  /** Log entries that it has yet to apply. */
  lag?: number;
  unreachableSince?: Date;
}

export interface Topology extends Omit<Shards, 'nodes'>, Geography {
  /** The node that serves the page. */
  self: string;
  leader: string | null;
  term: string;
  nodes: Node[];
}

export function topologyOf({ cluster, shards }: Omit<ClusterReport, 'caller'>): Topology {
  const { node: self, leader, term, regions, preferredRegions, regionWarnings } = cluster;
  const newest = Math.max(...shards.nodes.map(node => Number(node.appliedIndex)));
  const nodes = shards.nodes.map((node): Node => {
    const member = cluster.members.find(one => one.node === node.node);
    const since = member?.unreachableSince;
    return {
      ...node,
      leaving: node.leaving || member?.part === 'LEAVING',
      address: member?.address ?? null,
      role: roleOf(member),
      votes: member?.part === 'VOTER',
      region: regions.find(region => region.nodes.includes(node.node))?.name ?? null,
      // Every node learns what the others have applied, while only the leader knows their replication lag.
      lag: node.appliedIndex === null ? undefined : newest - Number(node.appliedIndex),
      unreachableSince: since ? new Date(Number(since) / 1000) : undefined,
    };
  });
  return { ...shards, self, leader, term, nodes, regions, preferredRegions, regionWarnings };
}

export const hasRegions = ({ regions }: Topology): boolean => regions.some(region => region.name !== null);

function roleOf(member: Member | undefined): Node['role'] {
  if (member?.role === 'LEADER') return 'leader';
  if (!member || member.part === 'EXPECTED') return 'joining';
  if (member.part === 'LEARNER') return 'learner';
  if (member.part === 'LEAVING') return 'leaving';
  if (member.role === null) return 'voter';
  return member.role === 'CANDIDATE' ? 'candidate' : 'follower';
}

/** What a node has of a shard, in the order of the legend. */
export const CELLS = {
  held: 'held',
  outgoing: 'held until it has moved',
  copying: 'copying',
  wanted: 'wanted later',
  deleting: 'deleting',
  unreachable: 'held, but unreachable',
} as const;

export type Cell = keyof typeof CELLS;

export function cellOf(node: Node, shard: number): Cell | undefined {
  // The store's report comes first: the map also assigns a shard that its holder has to copy anew.
  if (node.copying.includes(shard)) return 'copying';
  if (node.deleting.includes(shard)) return 'deleting';
  if (!node.holds.includes(shard)) return node.target.includes(shard) ? 'wanted' : undefined;
  if (!node.reachable) return 'unreachable';
  return node.target.includes(shard) ? 'held' : 'outgoing';
}

export const shardsIn = (node: Node, ...cells: Cell[]): number[] =>
  SHARDS.filter(shard => cells.some(cell => cell === cellOf(node, shard)));

export const serves = (node: Node, shard: number): boolean => {
  const cell = cellOf(node, shard);
  return cell === 'held' || cell === 'outgoing';
};

export const stayingNodes = ({ nodes }: Topology): Node[] => nodes.filter(node => !node.leaving);

/** A cluster with fewer nodes than replicas has one on each. */
export const replicasOn = (replicas: number | null, nodes: number): number => Math.min(replicas ?? nodes, nodes);

export const majorityOf = (members: number): number => Math.floor(members / 2) + 1;

/** Shards that are served, but by less than a majority of their replicas. Those about to be given up do not count. */
export function shardsWithoutMajority({ nodes, unavailable }: Topology): number[] {
  return SHARDS.filter(shard => {
    const among = (list: 'holds' | 'target') => nodes.filter(node => node[list].includes(shard)).length;
    const majority = majorityOf(Math.min(among('holds'), among('target')));
    return !unavailable.includes(shard) && nodes.filter(node => serves(node, shard)).length < majority;
  });
}
