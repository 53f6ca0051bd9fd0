//! A change stream as a log, newest first. Its columns follow what the subscription selects.

import { useMemo, useState } from 'preact/hooks';
import { indent } from '../../json';
import { localTime } from '../../moment';
import { Dialog } from '../../ui/Dialog';
import { differencesOf, FieldDiff } from '../../ui/FieldDiff';
import { type Column, Grid, type Row, summary } from '../../ui/Grid';
import type { LogEntry } from './feed';

const KIND_CLASSES: Record<string, string> = {
  CREATED: 'ok',
  ENTERED: 'ok',
  DELETED: 'bad',
  EXPIRED: 'bad',
  LEFT: 'warn',
};

export function ChangeKind({ kind }: { kind: string }) {
  return <b class={`mono ${KIND_CLASSES[kind] ?? 'field'}`}>{kind}</b>;
}

export function ChangeLog({ log, filter }: { log: readonly LogEntry[]; filter: string }) {
  const [opened, setOpened] = useState<Row>();
  const rows = useMemo(
    () => (filter ? log.filter(entry => entry.json.toLowerCase().includes(filter.toLowerCase())) : log),
    [log, filter],
  );
  const sample = rows[0]?.change;
  if (!sample)
    return <p class="grow pad muted">{log.length > 0 ? 'No change matches the filter.' : 'No changes yet.'}</p>;
  const columns: (Column | undefined)[] = [
    {
      name: '#',
      number: true,
      cell: entry => (
        <button
          type="button"
          class="link"
          aria-label={`Show change ${entry.sequence}`}
          onClick={() => setOpened(entry)}
        >
          {entry.sequence}
        </button>
      ),
    },
    sample.commit?.time && {
      name: 'time',
      class: 'mono',
      cell: ({ change }: Row) => localTime(change.commit.time).slice(11),
    },
    sample.kind && { name: 'kind', cell: ({ change }: Row) => <ChangeKind kind={change.kind} /> },
    sample.id && {
      name: 'record',
      class: 'ellipsis',
      cell: ({ change }: Row) => summary({ id: change.id, ...(recordOf(change) ?? change.previous) }),
    },
    { name: 'change', class: 'wide', cell: ({ change }) => <Fields change={change} /> },
  ];
  return (
    <>
      <Grid label="Changes" rows={rows} columns={columns.filter(one => !!one)} rowKey={entry => entry.sequence} />
      {opened && (
        <Dialog label={`Change ${opened.sequence}`} onClose={() => setOpened(undefined)}>
          <pre class="body" tabIndex={0}>
            {indent(opened.json)}
          </pre>
          <form method="dialog" class="buttons">
            <button type="submit" class="plain">
              Close
            </button>
          </form>
        </Dialog>
      )}
    </>
  );
}

/** The record after the change; its field is named after the collection. */
const recordOf = (change: Row): Row | undefined =>
  Object.entries(change).find(
    ([name, value]) => !['previous', 'commit'].includes(name) && typeof value === 'object' && !Array.isArray(value),
  )?.[1];

function Fields({ change }: { change: Row }) {
  const record = recordOf(change);
  const differences = differencesOf(change.previous, record);
  const changed: string[] = Array.isArray(change.changedFields) ? change.changedFields : [];
  const unselected = changed.filter(name => !(name in { id: null, ...change.previous, ...record }));
  return (
    <>
      <FieldDiff differences={differences} />
      <span class="mono muted">{unselected.join(', ')}</span>
    </>
  );
}
