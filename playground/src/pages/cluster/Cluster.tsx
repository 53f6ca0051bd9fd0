//! The Cluster page: what is wrong, the nodes, where the shards are, and what moves.

import { useState } from 'preact/hooks';
import { MAIN, urlOf } from '../../api/connection';
import { clockText } from '../../moment';
import { Card } from '../../ui/Card';
import { useCommands } from '../../ui/commands';
import { Pulse } from '../overview/Pulse';
import { type Change, ChangeDialog } from './ChangeDialog';
import { type Finding, findingsOf } from './findings';
import { Moves } from './Moves';
import { Nodes } from './Nodes';
import { Regions } from './Regions';
import { ShardMap } from './ShardMap';
import { hasRegions } from './topology';
import { useSamples } from './useSamples';
import './cluster.css';

export default function Cluster() {
  const { samples, isAdmin, error, refresh } = useSamples();
  const [change, setChange] = useState<Change>();
  const latest = samples.at(-1);
  const topology = latest?.topology;
  const isAlone = topology?.nodes.length === 1;
  const hasShardActions =
    isAdmin && topology !== undefined && (!isAlone || topology.replicas !== null || topology.paused);
  const actions = hasShardActions
    ? [
        { name: 'Set replicas', act: () => setChange({ kind: 'replicas' }) },
        topology.paused
          ? { name: 'Resume moves', act: () => setChange({ kind: 'resume' }) }
          : { name: 'Pause moves', act: () => setChange({ kind: 'pause' }) },
      ]
    : [];
  useCommands('cluster', error ? [] : actions, [hasShardActions, topology?.paused, error]);

  return (
    <div class="sheet cluster" role="region" aria-label="State of the cluster" tabIndex={0}>
      <div class="page-head">
        <h1>Cluster</h1>
        <p>{topology && !isAlone && `replicas: ${topology.replicas ?? 'all'} · term ${topology.term}`}</p>
        <div class="check">
          {actions.map(({ name, act }, at) => (
            // By position: the focus stays on the button when Pause becomes Resume.
            <button key={at} type="button" class="plain" disabled={error !== undefined} onClick={act}>
              {name}
            </button>
          ))}
        </div>
        {isAdmin === false && <span class="muted">Read only: changes need a cluster admin key.</span>}
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          <b class="bad">✗ {error}</b>
          {latest && `This is the state of ${clockText(latest.time)}. Other nodes serve this page too.`}
        </p>
      )}
      {!topology && !error && <p class="muted">Loading</p>}
      {topology && (
        <>
          {/* An old "all is well" must not stand beside a server that is gone. */}
          <div role="status" aria-label="Findings">
            {!error && findingsOf(topology).map(finding => <FindingNote key={finding.title} {...finding} />)}
          </div>
          <div class="cards">
            <Nodes topology={topology} onChange={isAdmin && !isAlone ? setChange : undefined} isStale={!!error} />
            {hasRegions(topology) && (
              <Regions topology={topology} onChange={isAdmin && !isAlone ? setChange : undefined} isStale={!!error} />
            )}
            <ShardMap topology={topology} />
            {!isAlone && !error && <Moves topology={topology} samples={samples} />}
            <Pulse />
            {isAlone && <Alone hasAddress={topology.nodes[0]?.address !== null} />}
          </div>
        </>
      )}
      {change && topology && (
        <ChangeDialog
          change={change}
          topology={topology}
          onClose={() => {
            // A slow change may end after its dialog was closed and another opened.
            setChange(open => (open === change ? undefined : open));
            refresh();
          }}
        />
      )}
    </div>
  );
}

const MARKS = { bad: '✗', warn: '⚠', busy: '→', ok: '✓' };

function FindingNote({ level, title, advice }: Finding) {
  return (
    <p class={`note ${level}-note`}>
      <b class={level === 'busy' ? undefined : level}>
        <span aria-hidden="true">{MARKS[level]}</span> {title}
      </b>{' '}
      <span>{advice}</span>
    </p>
  );
}

function Alone({ hasAddress }: { hasAddress: boolean }) {
  return (
    <div class="cards whole">
      <Card title="Add nodes">
        <p>Three nodes survive the failure of one. With more, the data can be spread over them in 64 shards.</p>
        {!hasAddress && (
          <p>
            First restart this server with <code>--cluster-listen HOST:PORT</code>, where the others will reach it.
          </p>
        )}
        <p>This prints the commands for a new node, given that node's address:</p>
        <pre>vivarium cluster add HOST:PORT --url {urlOf('', MAIN)}</pre>
      </Card>
      <Card title="Try a cluster on one machine">
        <p>The demo starts three nodes with the example shop, and prints the command that kills the leader.</p>
        <p>Open this page on another node to watch the election, and the writes that go on.</p>
        <pre>vivarium demo --nodes 3</pre>
        <p>
          With <code>--regions 3</code>, its nodes are as far apart as continents.
        </p>
      </Card>
    </div>
  );
}
