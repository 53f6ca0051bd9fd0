//! The table of regions: where the leader is to be, which losses are survived, and how far apart they are.

import type { Region } from '../../api/cluster';
import type { Change } from './ChangeDialog';
import type { Topology } from './topology';

interface Props {
  topology: Topology;
  /** Absent if nothing can be changed. */
  onChange?(change: Change): void;
  isStale: boolean;
}

const labelOf = ({ name }: Region) => name ?? 'no region';

export function Regions({ topology, onChange, isStale }: Props) {
  const { regions, preferredRegions, leader } = topology;
  return (
    <section class="card whole" aria-labelledby="regions">
      <h2 id="regions">Regions</h2>
      <div class="scroll" role="group" aria-label="Table of regions" tabIndex={0}>
        <table class="grid nodes" aria-labelledby="regions">
          <thead>
            <tr>
              <th scope="col">region</th>
              <th scope="col">nodes</th>
              <th scope="col" class="number">
                voters
              </th>
              <th scope="col">leader</th>
              <th scope="col">its loss</th>
              {regions.map(to => (
                <th key={to.name} scope="col" class="number">
                  round trip to {labelOf(to)}
                </th>
              ))}
              {onChange && <th scope="col">actions</th>}
            </tr>
          </thead>
          <tbody>
            {regions.map(region => (
              <tr key={region.name}>
                <th scope="row">{labelOf(region)}</th>
                <td data-label="nodes">{region.nodes.join(', ')}</td>
                <td data-label="voters" class="number">
                  {region.voters.length}
                </td>
                <td data-label="leader">
                  {leader !== null && region.nodes.includes(leader) && <b>node {leader} </b>}
                  <span class="muted">{choiceOf(preferredRegions, region)}</span>
                </td>
                <td data-label="its loss" title={region.loss ?? undefined}>
                  {region.loss === null ? <span class="ok">✓ survived</span> : <span class="warn">⚠ not survived</span>}
                </td>
                {regions.map((to, at) => (
                  <td key={to.name} data-label={`to ${labelOf(to)}`} class="number">
                    {isStale ? '–' : milliseconds(region.roundTripsSeconds[at])}
                  </td>
                ))}
                {onChange && <Prefer region={region} topology={topology} onChange={onChange} isStale={isStale} />}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function choiceOf(preferred: string[], { name }: Region): string {
  const rank = name === null ? -1 : preferred.indexOf(name);
  return rank < 0 ? 'not preferred' : `choice ${rank + 1}`;
}

const milliseconds = (seconds: number | null = null) => (seconds === null ? '–' : `${Math.round(seconds * 1e3)} ms`);

function Prefer({ region: { name }, topology, onChange, isStale }: Required<Props> & { region: Region }) {
  if (name === null) return <td />;
  const isFirst = topology.preferredRegions[0] === name;
  // The server refuses a region that has lost its last node.
  const others = topology.preferredRegions.filter(
    other => other !== name && topology.regions.some(region => region.name === other),
  );
  return (
    <td class="row-actions">
      <button
        type="button"
        class="ghost"
        aria-label={isFirst ? undefined : `Prefer ${name}`}
        disabled={isStale}
        onClick={() => onChange({ kind: 'prefer', regions: isFirst ? [] : [name, ...others] })}
      >
        {isFirst ? 'Prefer no region' : 'Prefer'}
      </button>
    </td>
  );
}
