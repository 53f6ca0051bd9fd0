//! The audit log of the database or of the cluster, newest first, and the check of its hash chain.

import { useState } from 'preact/hooks';
import { type AuditLog, loadAudit, verifyAudit } from '../../api/access';
import { privileges } from '../../state/session';
import { Tabs } from '../../ui/Tabs';
import { Time } from '../../ui/Time';
import { useLoaded } from '../../ui/useLoaded';
import { counted } from '../../words';
import { Listing, millisOfMicros, usePages } from './Listing';

const COLUMNS = ['entry', 'time', 'actor', 'action', 'detail'];
const LOGS = [
  { id: 'database', name: 'This database' },
  { id: 'cluster', name: 'Cluster' },
];

export function Audit() {
  const [log, setLog] = useState<AuditLog>('database');
  const [checks, setChecks] = useState(0);
  const select = (id: string) => {
    setLog(id as AuditLog);
    setChecks(0);
  };
  return (
    <>
      <div class="bar">
        {privileges.value?.clusterAdmin && <Tabs small label="Logs" tabs={LOGS} value={log} onChange={select} />}
        <span class="grow" />
        <button type="button" class="plain" onClick={() => setChecks(checks + 1)}>
          Verify
        </button>
      </div>
      <div role="status">{checks > 0 && <Verification key={checks} log={log} />}</div>
      <Entries key={log} log={log} />
    </>
  );
}

function Entries({ log }: { log: AuditLog }) {
  const { rows, error, pager } = usePages(before => loadAudit(log, before));
  return (
    <>
      <Listing
        label="Audit log"
        columns={COLUMNS}
        stacks
        error={error}
        empty="No entries yet. Changes to keys, rules and users appear here."
      >
        {rows?.map(row => (
          <tr key={row.sequence}>
            <td class="mono">{row.sequence}</td>
            <td>
              <Time of={millisOfMicros(row.atMicros)} />
            </td>
            <td>{row.actor}</td>
            <td class="mono">{row.action}</td>
            <td class="wrap access-detail">{row.detail}</td>
          </tr>
        ))}
      </Listing>
      {pager}
    </>
  );
}

function Verification({ log }: { log: AuditLog }) {
  const { value, error } = useLoaded(() => verifyAudit(log));
  if (!value) return <p class={error ? 'note bad-note' : 'note muted'}>{error ?? 'Verifying'}</p>;
  if (value.brokenAt !== null) return <p class="note bad-note">✗ The hash chain breaks at entry {value.brokenAt}.</p>;
  return (
    <p class="note">
      <b class="ok">✓ The hash chain of {counted(Number(value.rows), 'entry', 'entries')} is intact.</b>
      {value.newestHash && (
        <span class="muted">
          Newest hash: <code>{value.newestHash}</code>
        </span>
      )}
    </p>
  );
}
