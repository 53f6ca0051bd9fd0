//! The control plane's operations on members and shards. A refused change fails with the server's reason.

import { admin } from './admin';

export interface Member {
  node: string;
  /** Null for a node that never met another. */
  address: string | null;
  part: 'EXPECTED' | 'LEARNER' | 'VOTER' | 'LEAVING';
  role: 'LEADER' | 'FOLLOWER' | 'CANDIDATE' | null;
  unreachableSince: string | null;
}

export interface ShardNode {
  node: string;
  zone: string | null;
  leaving: boolean;
  reachable: boolean;
  /** What the shard map assigns to the node. */
  holds: number[];
  /** What it holds once all moves are done. */
  target: number[];
  copying: number[];
  deleting: number[];
  storeBytes: string | null;
  /** Of the current or the last copy. */
  copiedBytes: string | null;
  appliedIndex: string | null;
}

export interface Shards {
  /** Null: every node holds every shard. */
  replicas: number | null;
  paused: boolean;
  settled: boolean;
  underReplicated: number[];
  unavailable: number[];
  nodes: ShardNode[];
}

export interface Region {
  /** Null for the nodes that name none. */
  name: string | null;
  nodes: string[];
  voters: string[];
  /** What its loss would cost; null if the others go on. */
  loss: string | null;
  /** To each region, in the order of their list. */
  roundTripsSeconds: (number | null)[];
}

export interface Geography {
  regions: Region[];
  /** Where the leader is to be, the best first. */
  preferredRegions: string[];
  regionWarnings: string[];
}

export interface ClusterReport {
  caller: { clusterAdmin: boolean };
  cluster: { node: string; leader: string | null; term: string; members: Member[] } & Geography;
  shards: Shards;
}

/** The cluster as the node that serves the page sees it. Needs no leader. */
export const loadCluster = (signal: AbortSignal) =>
  admin<ClusterReport>(
    `{ caller { clusterAdmin }
      cluster { node leader term members { node address part role unreachableSince }
        preferredRegions regionWarnings regions { name nodes voters loss roundTripsSeconds } }
      shards { replicas paused settled underReplicated unavailable nodes { node zone leaving reachable
        holds target copying deleting storeBytes copiedBytes appliedIndex } } }`,
    undefined,
    signal,
  );

async function change(
  parameters: string,
  field: string,
  variables?: Record<string, unknown>,
  signal?: AbortSignal,
): Promise<void> {
  const query = `mutation ${parameters} { result: ${field} { __typename ... on RefusedChange { reason } } }`;
  const { reason } = (await admin<{ result: { reason?: string } }>(query, variables, signal)).result;
  if (reason !== undefined) throw new Error(reason);
}

export const setReplicas = (replicas: number | null) =>
  change('($replicas: Int)', 'setReplicas(replicas: $replicas)', { replicas });

export const pauseMoves = () => change('', 'pauseShardMoves');

export const resumeMoves = () => change('', 'resumeShardMoves');

/** Resolves when the node is gone. Once it hands over its shards, the removal goes on without the request. */
export const removeMember = (node: string, signal: AbortSignal) =>
  change('($node: BigInt!)', 'removeMember(node: $node)', { node }, signal);

export const transferLeadership = (to: string) => change('($to: BigInt)', 'transferLeadership(to: $to)', { to });

export const preferRegions = (regions: string[]) =>
  change('($regions: [String!]!)', 'preferRegions(regions: $regions)', { regions });

export interface Leadership {
  /** The node that answers. */
  node: string;
  leader: string | null;
  term: string;
  members: (Pick<Member, 'node' | 'address' | 'role'> & { reachable: boolean | null })[];
}

/** Who leads, as the serving node sees it. Needs no leader, and waits for no other node. */
export const loadLeadership = async (signal: AbortSignal) =>
  (
    await admin<{ cluster: Leadership }>(
      '{ cluster { node leader term members { node address role reachable } } }',
      undefined,
      signal,
    )
  ).cluster;
