//! What a change would do to this cluster, told before it is made. Only the server decides whether it is allowed.

import { counted } from '../../words';
import { nameNodes, nameShards } from './phrases';
import { majorityOf, type Node, replicasOn, SHARDS, serves, stayingNodes, type Topology } from './topology';

export interface Consequence {
  text: string;
  /** It risks data or availability, cannot be undone, or foretells a refusal. */
  isGrave: boolean;
  isRefusal?: boolean;
}

const plain = (text: string): Consequence => ({ text, isGrave: false });
const grave = (text: string): Consequence => ({ text, isGrave: true });
const refused = (text: string): Consequence => ({ text, isGrave: true, isRefusal: true });

export function ofReplicas(topology: Topology, replicas: number | null): Consequence[] {
  if (replicas === topology.replicas) return [plain('This is the current setting.')];
  const staying = stayingNodes(topology);
  const [before, after] = [replicasOn(topology.replicas, staying.length), replicasOn(replicas, staying.length)];
  const told = [
    plain(
      after === staying.length
        ? 'Every node will hold all data.'
        : `A node will hold ${Math.round((SHARDS.length * after) / staying.length)} of the ${SHARDS.length} shards on average.`,
    ),
  ];
  if (replicas !== null && replicas > after)
    told.push(plain(`With ${counted(staying.length, 'node')}, each shard has only ${after} until more nodes join.`));
  if (after > before)
    told.push(
      plain(`Each shard gains ${counted(after - before, 'replica')}: check that the disks have enough free space.`),
    );
  if (after < before)
    told.push(
      plain(`Each shard loses ${counted(before - after, 'replica')}, which the nodes delete from their disks.`),
    );
  if (after === 1)
    told.push(
      grave('No failure is survived: a node that is down takes its shards with it, and a lost disk loses them.'),
    );
  else if (replicas !== null) told.push(...tolerance(staying, after));
  if (topology.replicas === null) {
    told.push(
      grave('Releases without shards can never open this data again, even after a return to "all".'),
      grave(
        'Set up backups first: if a majority of the voters is lost, a node that is missing shards cannot be recovered.',
      ),
    );
  }
  const down = topology.nodes.filter(node => !node.reachable);
  if (down.length > 0)
    told.push(grave(`No response from ${nameNodes(down)}: the first setting is rejected then, and later ones wait.`));
  if (topology.paused) told.push(plain('Moves are paused: nothing moves until they are resumed.'));
  return told;
}

function tolerance(staying: readonly Node[], replicas: number): Consequence[] {
  const failures = replicas - majorityOf(replicas);
  if (failures === 0) return [grave('With 2 nodes, writes stop when either is down.')];
  const told = [
    plain(`A shard keeps its majority with ${counted(failures, 'replica')} down, and its data while one is left.`),
  ];
  const zones = [...new Set(staying.map(node => node.zone))];
  const sizes = new Set(zones.map(zone => staying.filter(node => node.zone === zone).length));
  if (sizes.size > 1 && replicas < staying.length)
    told.push(plain('The zones differ in size, so the nodes of smaller zones may hold more.'));
  if (zones.length === 2) told.push(grave('With 2 zones, losing one of them takes the majority of some shards.'));
  return told;
}

export function ofPause({ underReplicated, nodes }: Topology): Consequence[] {
  const told = [
    plain('Copies under way are completed. No other begins, and no replica is removed.'),
    plain('New nodes get no shards, and a running node cannot be removed, until moves are resumed.'),
  ];
  if (underReplicated.length > 0)
    told.push(grave(`Missing replicas of ${nameShards(underReplicated)} are not made meanwhile.`));
  const leaving = nodes.filter(node => node.leaving);
  if (leaving.length > 0) told.push(grave(`The removal of ${nameNodes(leaving)} waits.`));
  return told;
}

export const ofResume = ({ settled }: Topology): Consequence[] => [
  plain(
    settled
      ? 'Nothing waits to be moved. Shards will follow later changes of nodes and replicas.'
      : 'Waiting shards are copied and surplus replicas deleted, which takes disk and network bandwidth.',
  ),
];

export function ofTransfer({ leader, nodes, preferredRegions }: Topology, to: Node): Consequence[] {
  const best = preferredRegions.find(name => nodes.some(node => node.region === name && node.votes && node.reachable));
  const told = [
    plain(`Node ${to.node} takes over${leader === null ? '' : ` from node ${leader}`}. No shard moves.`),
    plain('Writes wait during the handover, usually for less than a second.'),
  ];
  if (best !== undefined && best !== to.region)
    told.push(grave(`Leadership will return to ${best} within about a minute, because that region is preferred.`));
  return told;
}

export function ofPreference({ regions }: Topology, [first, ...others]: string[]): Consequence[] {
  if (first === undefined) return [plain('The leader stays where it is, and any voter may win the next election.')];
  const told = [
    plain(`A voter in ${first} takes over once it has kept up for 30 seconds.`),
    plain('Each write and each strong read of another region then takes a round trip to it.'),
  ];
  if (others.length > 0) told.push(plain(`While it is lost, the leader moves to ${others.join(', else ')}.`));
  if (!regions.some(region => region.name === first && region.voters.length > 0))
    told.push(grave(`${first} has no voter, so it cannot lead yet.`));
  return told;
}

export function ofRemoval(topology: Topology, node: Node): Consequence[] {
  const others = stayingNodes(topology).filter(other => other.node !== node.node);
  const told = [
    grave(`This cannot be undone: node ${node.node} can never rejoin with its data directory.`),
    ...shardsAfterRemoval(topology, node, others),
    ...votersAfterRemoval(node, others),
  ];
  if (node.node === topology.leader) told.push(plain('It leads now. Writes wait until another node has taken over.'));
  if (node.node === topology.self)
    told.push(grave('It serves this page, which loses its server. Open the page of another node to go on.'));
  return told;
}

/** Why the server would refuse to remove a node now. */
export const obstaclesToRemoval = (topology: Topology, node: Node): string[] =>
  ofRemoval(topology, node).flatMap(({ text, isRefusal }) => (isRefusal ? [text] : []));

function shardsAfterRemoval({ replicas, paused, nodes }: Topology, node: Node, others: Node[]): Consequence[] {
  const isServedElsewhere = (shard: number) => nodes.some(other => other.node !== node.node && serves(other, shard));
  const last = node.holds.filter(shard => !isServedElsewhere(shard));
  if (!node.reachable && last.length > 0)
    return [
      refused(
        `It has the only known replica of ${nameShards(last)}. Start it again; if its data is lost, restore a backup.`,
      ),
    ];
  if (node.reachable && paused)
    return [refused('Moves are paused, so it cannot hand over its shards. Resume them first.')];
  if (node.holds.length === 0) return [plain('It holds no shards.')];
  if (replicas === null) return [plain('The other nodes hold all data.')];
  if (others.length < replicas)
    return [grave(`Each shard is left with ${counted(others.length, 'replica')} instead of ${replicas}.`)];
  const shards = counted(node.holds.length, 'shard');
  if (node.reachable)
    return [
      plain(`It first hands its ${shards} to the others, whose disks need free space. Keep it running until it stops.`),
    ];
  const when = paused ? 'once moves are resumed' : 'afterwards';
  return [plain(`It is removed immediately. The others copy its ${shards} from the remaining replicas ${when}.`)];
}

function votersAfterRemoval(node: Node, others: Node[]): Consequence[] {
  if (!node.votes) return [];
  const voters = others.filter(other => other.votes);
  const spare = voters.filter(other => other.reachable).length - majorityOf(voters.length);
  if (spare < 0) return [refused('Too few of the other voters respond. Start them first.')];
  if (others.some(other => other.role === 'learner' && other.reachable))
    return [plain('A learner takes its vote once it has caught up.')];
  const left = `That leaves ${counted(voters.length, 'voter')}`;
  return [
    spare === 0 ? grave(`${left}: the next failure stops all writes.`) : plain(`${left}; ${spare} more may fail.`),
  ];
}
