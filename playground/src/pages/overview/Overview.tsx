//! The Overview page: what the serving node does now, and what it stores. Each caller sees the parts that its key opens.

import { useEffect } from 'preact/hooks';
import { database } from '../../api/connection';
import { route } from '../../router';
import { health, isEmpty } from '../../state/server';
import { isAdmin, isMonitor, session } from '../../state/session';
import { FirstSteps } from '../FirstSteps';
import { Activity } from './Activity';
import { Pulse } from './Pulse';
import { Charts, Figures } from './Requests';
import { recording, useRecording } from './recorder';
import { Backups, Collections, Disk } from './Storage';
import './overview.css';

export default function Overview() {
  const status = health.value?.status;
  // There is no session without a leader, and the metrics are needed most then.
  const hasMetrics = isMonitor.value || !session.value;
  useEffect(() => {
    const card = document.getElementById(`overview-${route.value.rest}`);
    card?.scrollIntoView({ block: 'center' });
    card?.focus();
  }, [route.value.rest]);
  return (
    <div class="sheet overview" role="region" aria-label="Overview" tabIndex={0}>
      <div class="page-head">
        <h1>Overview</h1>
        <p>
          Database {database}
          {status && ` · node ${status.node} · Vivarium ${status.release}`}
        </p>
      </div>
      {isEmpty.value && <FirstSteps />}
      <div class="cards">
        {hasMetrics ? (
          <Node />
        ) : (
          <p class="whole muted">Requests, latency, disk and the last backup need a cluster admin or monitor key.</p>
        )}
        {isAdmin.value ? (
          <Activity />
        ) : (
          session.value && <p class="whole muted">Operations and collections need an admin key.</p>
        )}
        <Stored hasMetrics={hasMetrics} />
      </div>
    </div>
  );
}

function Node() {
  const { readings, metrics, error } = useRecording();
  const isCluster = readings.some(({ cluster }) => cluster && cluster.members.length > 1);
  return (
    <>
      {error && (
        <p class="note bad-note whole" role="alert">
          <b class="bad">✗ {error}</b>
        </p>
      )}
      <Figures readings={readings} metrics={metrics} />
      {isCluster && <Pulse />}
      <Charts readings={readings} />
    </>
  );
}

function Stored({ hasMetrics }: { hasMetrics: boolean }) {
  const { metrics } = recording.value;
  return (
    <div class="cards whole stored">
      {isAdmin.value && <Collections />}
      {hasMetrics && <Disk metrics={metrics} />}
      <Backups metrics={metrics} />
    </div>
  );
}
