//! What each node was at each moment, and what happened in between, as far as the serving node told.

import type { Leadership } from '../../api/cluster';
import type { Reading } from './recorder';

export const STATES = {
  leader: 'leader',
  follower: 'follower',
  candidate: 'candidate',
  down: 'unreachable',
  unknown: 'unknown',
} as const;

export type State = keyof typeof STATES;

export interface Segment {
  state: State;
  /** Of a leader. */
  term?: string;
  from: number;
  to: number;
}

function stateOf(cluster: Leadership, node: string): State | undefined {
  const member = cluster.members.find(one => one.node === node);
  if (!member) return undefined;
  // A node keeps naming its leader for a moment after it has lost it.
  if (member.reachable === false) return 'down';
  if (cluster.leader === node) return 'leader';
  if (member.role === 'CANDIDATE') return 'candidate';
  return member.reachable || node === cluster.node ? 'follower' : 'unknown';
}

/** A lane for each node, by ascending number. A reading stands for the time since the one before it. */
export function lanesOf(readings: readonly Reading[]): [node: string, segments: Segment[]][] {
  const nodes = new Set(readings.flatMap(({ cluster }) => cluster?.members.map(one => one.node) ?? []));
  const self = readings.find(({ cluster }) => cluster)?.cluster?.node;
  return [...nodes]
    .sort((a, b) => Number(a) - Number(b))
    .map(node => {
      const segments: Segment[] = [];
      readings.forEach(({ time, cluster }, at) => {
        const silent = node === self ? 'down' : 'unknown';
        const state = cluster ? stateOf(cluster, node) : silent;
        if (!state) return;
        const term = state === 'leader' ? cluster?.term : undefined;
        const from = readings[at - 1]?.time ?? time;
        const last = segments.at(-1);
        if (last?.state === state && last.term === term && last.to === from) last.to = time;
        else segments.push({ state, term, from, to: time });
      });
      return [node, segments];
    });
}

export interface ClusterEvent {
  /** Absent for what held already at the first reading. */
  time?: number;
  tone: 'ok' | 'warn' | 'bad';
  text: string;
}

/** The oldest first. */
export function eventsOf(readings: readonly Reading[]): ClusterEvent[] {
  const events: ClusterEvent[] = [];
  let before: Leadership | undefined;
  let isSilent = false;
  for (const { time, cluster } of readings) {
    const tell = (tone: ClusterEvent['tone'], text: string) => events.push({ time: before && time, tone, text });
    if (before && !cluster && !isSilent) tell('bad', `Node ${before.node}, which serves this page, does not respond.`);
    if (cluster && before && isSilent) tell('ok', `Node ${cluster.node} responds again.`);
    isSilent = !cluster;
    if (!cluster) continue;
    for (const { node, reachable } of before ? cluster.members : []) {
      const old = before?.members.find(one => one.node === node);
      if (!old) tell('ok', `Node ${node} joins.`);
      else if (reachable === false && old.reachable !== false) tell('bad', `Node ${node} does not respond.`);
      else if (reachable !== false && old.reachable === false) tell('ok', `Node ${node} responds again.`);
    }
    for (const { node } of before?.members ?? [])
      if (!cluster.members.some(one => one.node === node)) tell('warn', `Node ${node} is removed.`);
    if (cluster.leader === null) {
      if (before?.leader !== null) tell('warn', 'There is no leader.');
    } else if (cluster.leader !== before?.leader || cluster.term !== before.term) {
      tell('ok', `Node ${cluster.leader} ${before ? 'is elected' : 'leads'} in term ${cluster.term}.`);
    }
    before = cluster;
  }
  return events;
}
