//! A change stream as a log, newest first. Its columns follow what the subscription selects.

import { useMemo, useState } from 'preact/hooks';
import type { Field } from '../../collection';
import { indent } from '../../json';
import { millisOf } from '../../moment';
import { Dialog } from '../../ui/Dialog';
import { type Difference, differencesOf, FieldDiff } from '../../ui/FieldDiff';
import { type Column, Grid, type Row, summary } from '../../ui/Grid';
import { Time } from '../../ui/Time';
import type { FieldsAt } from '../query/selected';
import type { LogEntry } from './feed';

const KIND_CLASSES: Record<string, string> = {
  CREATED: 'ok',
  ENTERED: 'ok',
  DELETED: 'bad',
  EXPIRED: 'bad',
  LEFT: 'warn',
};

/** A mutation takes its time before it commits, seldom longer before than this. */
const STAMP_DISTANCE_MS_MAX = 2_000;

export function ChangeKind({ kind }: { kind: string }) {
  return <b class={`mono ${KIND_CLASSES[kind] ?? 'field'}`}>{kind}</b>;
}

type RecordFields = ReadonlyMap<string, Field>;

/** The fields that a stream selects of its records, before and after a change. */
export function recordFieldsOf(fieldsAt: FieldsAt, root: string): RecordFields {
  const records = [...fieldsAt([root])].filter(([, field]) => field.kind === 'reference');
  return new Map(records.flatMap(([name]) => [...fieldsAt([root, name])]));
}

export function ChangeLog({ log, filter, fields }: { log: readonly LogEntry[]; filter: string; fields: RecordFields }) {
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
      head: <span class="log-time">time</span>,
      class: 'mono log-time',
      cell: ({ change }: Row) => <Time short precision="millisecond" of={change.commit.time} />,
    },
    sample.kind && { name: 'kind', cell: ({ change }: Row) => <ChangeKind kind={change.kind} /> },
    sample.id && {
      name: 'record',
      class: 'ellipsis',
      cell: ({ change }: Row) => summary({ id: change.id, ...(recordOf(change) ?? change.previous) }),
    },
    { name: 'change', class: 'log-change', cell: ({ change }) => <Fields change={change} fields={fields} /> },
  ];
  return (
    <div class="grow column change-log">
      <Grid label="Changes" rows={rows} columns={columns.filter(one => !!one)} rowKey={entry => entry.sequence} />
      {opened && (
        <Dialog label={`Change ${opened.sequence}`} onClose={() => setOpened(undefined)}>
          <div class="body" tabIndex={0}>
            <div class="version">
              <Fields change={opened.change} fields={fields} />
            </div>
            <pre>{indent(opened.json)}</pre>
          </div>
          <form method="dialog" class="buttons">
            <button type="submit" class="plain">
              Close
            </button>
          </form>
        </Dialog>
      )}
    </div>
  );
}

/** The record after the change; its field is named after the collection. */
const recordOf = (change: Row): Row | undefined =>
  Object.entries(change).find(
    ([name, value]) => !['previous', 'commit'].includes(name) && typeof value === 'object' && !Array.isArray(value),
  )?.[1];

/** Whether a field got the time of the write, as `@updatedAt` does. Without the commit's time, any time may be one. */
export function isStamp({ after }: Difference, committed: string | undefined): boolean {
  if (typeof after !== 'string' || !/^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(after)) return false;
  return !committed || Math.abs(millisOf(committed) - millisOf(after)) < STAMP_DISTANCE_MS_MAX;
}

/** Stamps come last: every write changes them, and the column cuts off what does not fit. */
function Fields({ change, fields }: { change: Row; fields: RecordFields }) {
  const record = recordOf(change);
  const differences = differencesOf(change.previous, record, name => fields.get(name));
  const lists = [change.changedFields, change.changedLinks].filter(Array.isArray);
  const changed = [...new Set<string>(lists.flat())];
  const unselected = changed.filter(name => !(name in { id: null, ...change.previous, ...record }));
  return (
    <>
      <FieldDiff differences={differences.filter(one => !isStamp(one, change.commit?.time))} />
      {unselected.length > 0 && <span class="mono muted diff">{unselected.join(', ')}</span>}
      <FieldDiff differences={differences.filter(one => isStamp(one, change.commit?.time))} />
    </>
  );
}
