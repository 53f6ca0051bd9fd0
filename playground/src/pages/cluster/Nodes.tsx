//! The table of nodes.

import { Time } from '../../ui/Time';
import { count, size } from '../../words';
import type { Change } from './ChangeDialog';
import { obstaclesToRemoval } from './consequences';
import { pageOn } from './node-page';
import { hasRegions, type Node, type Topology } from './topology';

/** Nodes report at slightly different moments, so a smaller lag means nothing under load. */
const LAG_WARNING_ENTRIES = 1_000;

interface Props {
  topology: Topology;
  /** Absent if nothing can be changed. */
  onChange?(change: Change): void;
  isStale: boolean;
}

export function Nodes({ topology, onChange, isStale }: Props) {
  return (
    <section class="card whole" aria-labelledby="nodes">
      <h2 id="nodes">Nodes</h2>
      <div class="scroll" role="group" aria-label="Table of nodes" tabIndex={0}>
        <table class="grid nodes" aria-labelledby="nodes">
          <thead>
            <tr>
              <th scope="col">node</th>
              <th scope="col">role</th>
              <th scope="col">state</th>
              {hasRegions(topology) && <th scope="col">region</th>}
              <th scope="col">zone</th>
              <th scope="col" class="number">
                lag (entries)
              </th>
              <th scope="col" class="number">
                shards
              </th>
              <th scope="col" class="number">
                store
              </th>
              <th scope="col">peer address</th>
              {onChange && <th scope="col">actions</th>}
            </tr>
          </thead>
          <tbody>
            {topology.nodes.map(node => (
              <tr key={node.node}>
                <th scope="row">
                  <span class="narrow">node </span>
                  {node.node} <Place node={node} topology={topology} />
                </th>
                <td>{node.role === 'leader' ? <b>leader</b> : node.role}</td>
                <td class="state">{isStale ? <span class="muted">unknown</span> : <State node={node} />}</td>
                {hasRegions(topology) && <td data-label="region">{node.region ?? '–'}</td>}
                <td data-label="zone" title={node.zone ?? undefined}>
                  {node.zone || '–'}
                </td>
                <td data-label="lag" class="number">
                  <Lag entries={node.lag} />
                </td>
                <td data-label="shards" class="number">
                  {node.holds.length}
                  {node.target.length !== node.holds.length && ` → ${node.target.length}`}
                </td>
                <td data-label="store" class="number">
                  {node.storeBytes === null ? '–' : size(Number(node.storeBytes))}
                </td>
                <td class="mono address" title={node.address ?? undefined}>
                  {node.address ?? '–'}
                </td>
                {onChange && <Actions node={node} topology={topology} onChange={onChange} isStale={isStale} />}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Place({ node, topology: { nodes, self } }: { node: Node; topology: Topology }) {
  if (node.node === self) return <span class="muted">(this one)</span>;
  const url = pageOn(node.address, nodes.find(one => one.node === self)?.address, location.href);
  if (!url) return null;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      open its page
    </a>
  );
}

function State({ node }: { node: Node }) {
  if (node.reachable) return node.leaving ? <span class="warn">→ leaving</span> : <span class="ok">● up</span>;
  const since = node.unreachableSince;
  return (
    <span class="bad">
      ✗ unreachable{since && ' since '}
      {since && <Time short of={since.getTime()} />}
      {node.leaving && ', leaving'}
    </span>
  );
}

function Lag({ entries }: { entries?: number }) {
  if (entries === undefined) return <>–</>;
  return entries < LAG_WARNING_ENTRIES ? count(entries) : <span class="warn">⚠ {count(entries)}</span>;
}

function Actions({ node, topology, onChange, isStale }: Required<Props> & { node: Node }) {
  const isRemovable = obstaclesToRemoval(topology, node).length === 0;
  return (
    <td class="row-actions">
      {node.votes && node.reachable && !node.leaving && node.role !== 'leader' && (
        <button
          type="button"
          class="ghost"
          aria-label={`Make leader: node ${node.node}`}
          disabled={isStale}
          onClick={() => onChange({ kind: 'transfer', node })}
        >
          Make leader
        </button>
      )}
      {/* A node that fails while it hands over its shards has to be removed again. */}
      {!(node.leaving && node.reachable) && (
        <button
          type="button"
          class="ghost"
          aria-label={isRemovable ? `Remove node ${node.node}` : `Why not removable? Node ${node.node}`}
          disabled={isStale}
          onClick={() => onChange({ kind: isRemovable ? 'remove' : 'obstacles', node })}
        >
          {isRemovable ? 'Remove' : 'Why not removable?'}
        </button>
      )}
    </td>
  );
}
