//! What is wrong with a cluster or under way in it, the gravest first, each with what to do.

import { counted } from '../../words';
import { agreeing, capitalized, nameNodes, nameShards } from './phrases';
import { majorityOf, shardsIn, shardsWithoutMajority, type Topology } from './topology';

export interface Finding {
  level: 'bad' | 'warn' | 'busy' | 'ok';
  title: string;
  advice: string;
}

export function findingsOf(topology: Topology): Finding[] {
  const checks = [leaderless, unavailable, withoutMajority, unreachable, underReplicated, paused, moving];
  const found = checks.flatMap(check => check(topology) ?? []);
  return [...(found.length > 0 ? found : [healthy(topology)]), ...topology.regionWarnings.map(ofLayout)];
}

const ofLayout = (advice: string): Finding => ({ level: 'warn', title: 'Check the regions.', advice });

function leaderless({ leader, nodes, self }: Topology): Finding | undefined {
  const voters = nodes.filter(node => node.votes);
  const reached = voters.filter(node => node.reachable).length;
  const needed = majorityOf(voters.length);
  // A node keeps naming its leader for a moment after the majority is gone.
  if (reached < needed) {
    return {
      level: 'bad',
      title: `Node ${self} reaches ${reached} of ${counted(voters.length, 'voter')}, and a leader needs ${needed}.`,
      advice: 'Writes and strong reads fail here. Start the missing nodes, or repair the network between them.',
    };
  }
  if (leader !== null) return undefined;
  return { level: 'bad', title: 'There is no leader.', advice: 'Writes and strong reads wait for an election.' };
}

function unavailable({ unavailable: shards, nodes }: Topology): Finding | undefined {
  if (shards.length === 0) return undefined;
  const holders = nodes.filter(node => !node.reachable && node.holds.some(shard => shards.includes(shard)));
  const remedy = holders.length > 0 ? ` Bring back ${nameNodes(holders)}; if that data is lost, restore a backup.` : '';
  return {
    level: 'bad',
    title: `${capitalized(nameShards(shards))} ${agreeing(shards, 'is', 'are')} unavailable.`,
    advice: `Requests that need ${agreeing(shards, 'it', 'them')} fail.${remedy}`,
  };
}

function withoutMajority(topology: Topology): Finding | undefined {
  const shards = shardsWithoutMajority(topology);
  // Without a number of replicas, only the voters' majority counts.
  if (shards.length === 0 || topology.replicas === null) return undefined;
  return {
    level: 'bad',
    title: `${capitalized(nameShards(shards))} ${agreeing(shards, 'has', 'have')} no majority of replicas.`,
    advice: 'Requests work, but no node can purge its log. From 8 GiB of log on, all writes are rejected.',
  };
}

function unreachable({ nodes, leader, unavailable }: Topology): Finding | undefined {
  const down = nodes.filter(node => !node.reachable);
  if (down.length === 0) return undefined;
  return {
    level: 'warn',
    title: `${capitalized(nameNodes(down))} ${agreeing(down, 'does', 'do')} not respond.`,
    advice:
      leader === null || unavailable.length > 0
        ? ''
        : 'The shards of such a node stay where they are. Start it again, or remove it if it is permanently lost.',
  };
}

function underReplicated({ underReplicated, unavailable, nodes }: Topology): Finding | undefined {
  const shards = underReplicated.filter(shard => !unavailable.includes(shard));
  if (shards.length === 0) return undefined;
  const isComing = (shard: number) =>
    nodes.some(node => node.reachable && shardsIn(node, 'copying', 'wanted').includes(shard));
  return {
    level: 'warn',
    title: `${capitalized(nameShards(shards))} ${agreeing(shards, 'is', 'are')} missing replicas.`,
    advice: shards.every(isComing) ? 'New replicas are planned.' : '',
  };
}

function paused({ paused, settled }: Topology): Finding | undefined {
  if (!paused) return undefined;
  const advice = settled ? 'Nothing waits to be moved.' : 'Shards wait to be moved until moves are resumed.';
  return { level: 'warn', title: 'Moves are paused.', advice };
}

function moving({ paused, settled, nodes }: Topology): Finding | undefined {
  if (paused || settled) return undefined;
  const leaving = nodes.filter(node => node.leaving);
  const advice =
    leaving.length > 0
      ? `${capitalized(nameNodes(leaving))} will be removed once ${agreeing(leaving, 'its', 'their')} shards are elsewhere.`
      : 'Reads and writes go on meanwhile.';
  const awaited = nodes.filter(node => !node.reachable && shardsIn(node, 'copying', 'wanted').length > 0);
  if (awaited.length > 0) return { level: 'warn', title: `Moves wait for ${nameNodes(awaited)}.`, advice };
  return { level: 'busy', title: 'Shards are moving.', advice };
}

function healthy({ nodes, replicas }: Topology): Finding {
  if (nodes.length === 1) return { level: 'ok', title: 'One node holds all data.', advice: '' };
  const advice =
    replicas === null || replicas >= nodes.length
      ? 'Every node holds all data.'
      : replicas === 1
        ? 'Each shard has a single replica: a lost disk loses data.'
        : `Each shard has its ${replicas} replicas.`;
  return { level: 'ok', title: `All ${nodes.length} nodes respond.`, advice };
}
