//! What is stored: the collections with their counts, the node's disk, and its backups.

import { useState } from 'preact/hooks';
import { database, MAIN } from '../../api/connection';
import { type Metrics, total } from '../../api/metrics';
import { timeText } from '../../moment';
import { href } from '../../router';
import { useCounts } from '../../state/counts';
import { collections, schema } from '../../state/server';
import { isAdmin, privileges } from '../../state/session';
import { Amounts } from '../../ui/Amounts';
import { Card } from '../../ui/Card';
import { saveRoute } from '../../ui/download';
import { FormDialog } from '../../ui/FormDialog';
import { Time } from '../../ui/Time';
import { duration, size } from '../../words';

/** The limits of the alerts that come with Vivarium. */
const BACKUP_AGE_MS_MAX = 26 * 3_600_000;
const FOLLOW_LAG_SECONDS_MAX = 300;

export function Collections() {
  const counts = useCounts();
  const amounts = collections.value.map(({ name }) => ({ name, href: href('data', name), size: counts.get(name) }));
  return (
    <Card title="Collections" aside={<a href={href('schema')}>Map of the schema</a>}>
      {schema.value ? <Amounts amounts={amounts} /> : <p class="empty">Not known now.</p>}
    </Card>
  );
}

export function Disk({ metrics }: { metrics?: Metrics }) {
  if (!metrics) {
    return (
      <Card title="Disk" id="overview-disk">
        <p class="empty">Not known now.</p>
      </Card>
    );
  }
  const of = (name: string) => total(metrics, name);
  const [free, reserve] = [of('disk_free_bytes'), of('disk_reserve_bytes')];
  const [tone, state] = of('disk_stalled')
    ? ['bad', 'stalled']
    : free < reserve
      ? ['bad', 'full: writes are rejected']
      : of('disk_full_nodes')
        ? ['bad', 'another node is full']
        : free < 2 * reserve
          ? ['warn', 'nearly full']
          : ['ok', 'has free space'];
  const sizes = {
    Free: free,
    'Reserve, which writes leave free': reserve,
    Store: of('node_store_bytes'),
    Log: of('node_log_bytes'),
    // The server measures it on Linux only.
    'Memory of the process': of('process_resident_memory_bytes') || undefined,
  };
  const badge = (
    <span class="badge" data-tone={tone}>
      {state}
    </span>
  );
  return (
    <Card title="Disk" id="overview-disk" aside={badge}>
      <dl class="facts">
        {Object.entries(sizes).map(([name, bytes]) => [
          <dt key={name}>{name}</dt>,
          <dd key={`${name} value`}>{bytes === undefined ? '–' : size(bytes)}</dd>,
        ])}
      </dl>
    </Card>
  );
}

export function Backups({ metrics }: { metrics?: Metrics }) {
  const [isAsking, setAsking] = useState(false);
  const last = metrics && total(metrics, 'backup_last_success_timestamp_seconds') * 1_000;
  const lag = metrics ? total(metrics, 'backup_follow_lag_seconds') : Number.NaN;
  // NaN unless the cluster backs itself up, and 0 until a moment is known.
  const restorable = (metrics?.get('backup_restorable_timestamp_seconds')?.[0]?.value ?? Number.NaN) * 1_000;
  const isOwn = !Number.isNaN(restorable);
  const isRecent = last !== undefined && Date.now() - last < BACKUP_AGE_MS_MAX;
  const badge = metrics && (
    <span class="badge" data-tone={isRecent ? 'ok' : 'warn'}>
      {isRecent ? 'recent' : last ? 'older than a day' : 'none seen'}
    </span>
  );
  return (
    <Card title="Backups" id="overview-backups" aside={badge}>
      {metrics && (
        <dl class="facts">
          <dt>Last through this node</dt>
          <dd>{last ? <Time of={last} /> : 'none since it started'}</dd>
          <dt>Continuous</dt>
          <dd class={lag > FOLLOW_LAG_SECONDS_MAX ? 'warn' : undefined}>
            {Number.isNaN(lag) ? 'none' : `${duration(lag * 1_000)} behind`}
          </dd>
          {isOwn && (
            <>
              <dt>Restorable until</dt>
              <dd class={Date.now() - restorable > FOLLOW_LAG_SECONDS_MAX * 1_000 ? 'warn' : undefined}>
                {restorable ? <Time of={restorable} /> : 'no moment yet'}
              </dd>
            </>
          )}
        </dl>
      )}
      <p class="muted">
        {isOwn
          ? 'The cluster backs itself up. This shows where, and any failure:'
          : 'To keep the newest 14, run this every night:'}
      </p>
      <pre>{isOwn ? 'vivarium status' : 'vivarium backup --out /backups --keep 14'}</pre>
      {isAdmin.value && (
        <p>
          <button type="button" class="plain" onClick={() => setAsking(true)}>
            Download a backup
          </button>
        </p>
      )}
      {isAsking && <BackupDialog onClose={() => setAsking(false)} />}
    </Card>
  );
}

function BackupDialog({ onClose }: { onClose(): void }) {
  const isWhole = database === MAIN && privileges.value?.clusterAdmin;
  const save = () =>
    saveRoute('/admin/backup', `vivarium-${isWhole ? '' : `${database}-`}${timeText(Date.now(), 'day')}.backup`);
  return (
    <FormDialog
      title={`Download a backup of ${isWhole ? 'all databases' : database}?`}
      action="Download"
      isReadOnly
      onSubmit={save}
      onClose={onClose}
    >
      <p>The file is not encrypted, and holds everything that the rules hide, password hashes included.</p>
      <p class="muted">
        Check it with <code>vivarium backup verify FILE</code>. For a large database or an encrypted file, use{' '}
        <code>vivarium backup</code>.
      </p>
    </FormDialog>
  );
}
