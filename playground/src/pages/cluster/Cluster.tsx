//! The Cluster page: what is wrong, the nodes, where the shards are, and what moves.

import { useState } from 'preact/hooks';
import { useCommands } from '../../ui/commands';
import { type Change, ChangeDialog } from './ChangeDialog';
import { type Finding, findingsOf } from './findings';
import { Moves } from './Moves';
import { Nodes } from './Nodes';
import { ShardMap } from './ShardMap';
import { useSamples } from './useSamples';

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
    <div class="page pane cluster">
      <div class="bar wraps">
        <h1 class="title">Cluster</h1>
        <span class="facts muted">
          {topology && !isAlone && `replicas: ${topology.replicas ?? 'all'} · term ${topology.term}`}
        </span>
        <div class="check">
          {actions.map(({ name, act }, at) => (
            // By position: the focus stays on the button when Pause becomes Resume.
            <button key={at} type="button" class="plain" disabled={error !== undefined} onClick={act}>
              {name}
            </button>
          ))}
        </div>
        {isAdmin === false && <span class="read-only muted">Read only: changes need a cluster admin key.</span>}
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          <b class="bad">✗ {error}</b>
          {latest &&
            `This is the state of ${new Date(latest.time).toLocaleTimeString()}. Other nodes serve this page too.`}
        </p>
      )}
      {!topology && !error && <p class="pad muted">Loading</p>}
      {topology && (
        <div class="grow scroll" role="region" aria-label="State of the cluster" tabIndex={0}>
          {/* An old "all is well" must not stand beside a server that is gone. */}
          <div role="status" aria-label="Findings">
            {!error && findingsOf(topology).map(finding => <FindingNote key={finding.title} {...finding} />)}
          </div>
          <Nodes topology={topology} onChange={isAdmin && !isAlone ? setChange : undefined} isStale={!!error} />
          {isAlone ? (
            <Alone hasAddress={topology.nodes[0]?.address !== null} />
          ) : (
            <>
              <ShardMap topology={topology} />
              {!error && <Moves topology={topology} samples={samples} />}
            </>
          )}
        </div>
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
    <section class="alone" aria-labelledby="alone">
      <h2 id="alone">Add nodes</h2>
      <p>Three nodes survive the failure of one. With more, the data can be spread over them in 64 shards.</p>
      {!hasAddress && (
        <p>
          First restart this server with <code>--cluster-listen HOST:PORT</code>, where the others will reach it.
        </p>
      )}
      <p>This prints the commands for a new node, given that node's address:</p>
      <pre>vivarium cluster add HOST:PORT --url {location.origin}</pre>
    </section>
  );
}
