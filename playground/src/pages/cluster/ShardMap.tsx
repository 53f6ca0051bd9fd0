//! The shard map: a row of cells for each node. Every state has its own shape, and rows and columns are also told in words.

import { useState } from 'preact/hooks';
import { describeRow, describeShard, ranges } from './phrases';
import { CELLS, cellOf, SHARDS, type Topology } from './topology';

const FAULTS = {
  lacking: { mark: '!', name: 'missing replicas' },
  unavailable: { mark: '×', name: 'unavailable' },
};
const SHARDS_PER_TICK = 8;

export function ShardMap({ topology }: { topology: Topology }) {
  const [typed, setTyped] = useState('');
  const chosen = SHARDS.find(shard => typed !== '' && shard === Number(typed));
  const { unavailable, underReplicated } = topology;
  const lacking = underReplicated.filter(shard => !unavailable.includes(shard));
  const faultOf = (shard: number) =>
    unavailable.includes(shard) ? 'unavailable' : lacking.includes(shard) ? 'lacking' : undefined;
  const slot = (shard: number) => ({
    class: shard === chosen ? 'slot chosen' : 'slot',
    title: `Shard ${shard}`,
    onClick: () => setTyped(shard === chosen ? '' : String(shard)),
  });
  return (
    <section class="card whole" aria-labelledby="shards">
      <h2 id="shards">Shards</h2>
      <div class="shard-map">
        <div class="strip ticks" aria-hidden="true">
          {SHARDS.filter(shard => shard % SHARDS_PER_TICK === 0).map(shard => (
            <span key={shard}>{shard}</span>
          ))}
        </div>
        {underReplicated.length + unavailable.length > 0 && (
          <>
            <span aria-hidden="true">faults</span>
            <div
              class="strip"
              role="img"
              aria-label={`Unavailable: ${ranges(unavailable) || 'none'}. Missing replicas: ${ranges(lacking) || 'none'}.`}
            >
              {SHARDS.map(shard => (
                <span key={shard} {...slot(shard)}>
                  <Fault kind={faultOf(shard)} />
                </span>
              ))}
            </div>
          </>
        )}
        {topology.nodes.map(node => [
          <span key={`name ${node.node}`} class="ellipsis" aria-hidden="true">
            {!node.reachable && <span class="bad">✗ </span>}
            node {node.node} <span class="muted">{node.zone}</span>
          </span>,
          <div key={node.node} class="strip" role="img" aria-label={describeRow(node)}>
            {SHARDS.map(shard => (
              <span key={shard} {...slot(shard)}>
                <i class="shard" data-cell={cellOf(node, shard)} />
              </span>
            ))}
          </div>,
        ])}
      </div>
      <ul class="legend" aria-hidden="true">
        {Object.entries(CELLS).map(([cell, name]) => (
          <li key={cell}>
            <i class="shard" data-cell={cell} /> {name}
          </li>
        ))}
        {(['lacking', 'unavailable'] as const).map(kind => (
          <li key={kind}>
            <Fault kind={kind} /> {FAULTS[kind].name}
          </li>
        ))}
      </ul>
      <p class="lookup">
        <label>
          Shard{' '}
          <input
            type="number"
            min={0}
            max={SHARDS.length - 1}
            value={typed}
            onInput={event => setTyped(event.currentTarget.value)}
          />
        </label>
        <span role="status" class={chosen === undefined ? 'muted' : undefined}>
          {chosen === undefined ? 'Choose one from 0 to 63 to see where it is.' : describeShard(topology, chosen)}
        </span>
      </p>
    </section>
  );
}

function Fault({ kind }: { kind?: keyof typeof FAULTS }) {
  return (
    <i class="shard" data-fault={kind}>
      {kind && FAULTS[kind].mark}
    </i>
  );
}
