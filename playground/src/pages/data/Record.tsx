//! One record: its fields to edit, its JSON, its relations in both directions.

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { allFieldsOf, type Collection, fieldNamed } from '../../collection';
import { go } from '../../router';
import { asOf } from '../../state/past';
import { collections } from '../../state/server';
import { isAdmin } from '../../state/session';
import { labelOfValue } from '../../ui/FieldDiff';
import { countOf, type Row, summary } from '../../ui/Grid';
import { named, Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { useStateOf } from '../../ui/useStateOf';
import { askAsOf } from '../past/as-of';
import { found, inverses } from './browse';
import { EraseDialog } from './Erase';
import type { Edit } from './edits';
import { Form } from './Form';
import type { RestoreTarget } from './history';
import { orHidden } from './missing';
import { RestoreDialog } from './Restore';
import { filterBack, namingOf } from './read';
import { Versions } from './Versions';

/** What is open beside the grid. */
export interface Chosen {
  collection: Collection;
  /** Nothing for a new record. */
  row?: Row;
  /** A new record that waits for its commit. */
  edit?: Edit & { kind: 'create' };
  /** The moment of time travel at which it was opened. */
  moment?: string;
  /** It was deleted, or hidden by the rules, while it was open. */
  isGone?: boolean;
}

interface Props {
  chosen: Chosen;
  /** False when time travel brings the record back: the focus stays on the slider. */
  takesFocus: boolean;
  onClose(): void;
  onDelete(row: Row): void;
}

export function RecordView({ chosen, takesFocus, onClose, onDelete }: Props) {
  const { collection, row, edit } = chosen;
  const box = useRef<HTMLDivElement>(null);
  // Opening a record moves the focus into it; a new record focuses its first field.
  useLayoutEffect(() => {
    const first = row ? null : box.current?.querySelector<HTMLElement>('form :is(input, select, textarea)');
    if (takesFocus) (first ?? box.current)?.focus();
  }, []);
  const [view, setView] = useState('Fields');
  const [restoring, setRestoring] = useState<RestoreTarget>();
  const [isErasing, setErasing] = useState(false);
  const pastVersion = asOf.value && found.value.version;
  const views = row ? named('Fields', 'Relations', 'Versions', 'JSON') : named('Fields');
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== 'Escape' || restoring || isErasing || event.defaultPrevented || event.isComposing) return;
    event.preventDefault();
    onClose();
  };
  return (
    <div ref={box} class="record" tabIndex={-1} onKeyDown={onKeyDown}>
      <div class="bar">
        <b class="title mono ellipsis">{row ? titleOf(collection, row) : `New ${collection.name}`}</b>
        <span class="grow" />
        {row && pastVersion && collection.writes.restore && (
          <button type="button" class="plain" onClick={() => setRestoring({ row, version: pastVersion })}>
            Restore…
          </button>
        )}
        {row && !asOf.value && collection.writes.delete && (
          <button type="button" class="ghost" onClick={() => onDelete(row)}>
            Delete
          </button>
        )}
        {row && !asOf.value && collection.writes.erase && (
          <button type="button" class="ghost" onClick={() => setErasing(true)}>
            Erase…
          </button>
        )}
        <button type="button" class="ghost icon" aria-label="Close the record" onClick={onClose}>
          ×
        </button>
      </div>
      <div class="bar small">
        <Tabs small label="Views of the record" tabs={views} value={view} onChange={setView} />
      </div>
      {chosen.isGone && !asOf.value && view !== 'Versions' && (
        <p class="note warn-note" role="status">
          This record no longer exists{orHidden()}.
        </p>
      )}
      <div class="grow scroll pad" role="region" aria-label="Record" tabIndex={0}>
        {view === 'Fields' && row && asOf.value && <PastFields collection={collection} row={row} />}
        {(view === 'Fields' || !row) && !asOf.value && (
          <Form collection={collection} row={row} pendingId={edit?.id} onDone={row ? undefined : onClose} />
        )}
        {view === 'Relations' && row && <Relations collection={collection} row={row} />}
        {view === 'Versions' && row && <Versions collection={collection} row={row} onRestore={setRestoring} />}
        {view === 'JSON' && row && <pre>{JSON.stringify(row, null, 2)}</pre>}
      </div>
      {row && isErasing && (
        <EraseDialog collection={collection} row={row} onClose={() => setErasing(false)} onErased={onClose} />
      )}
      {restoring && (
        <RestoreDialog collection={collection} target={restoring} onClose={() => setRestoring(undefined)} />
      )}
    </div>
  );
}

function PastFields({ collection, row: { _meta, ...fields } }: { collection: Collection; row: Row }) {
  const label = (name: string, value: unknown) => {
    const field = fieldNamed(collection, name);
    return field?.kind === 'many' && value ? countOf(value) : labelOfValue(value, field);
  };
  return (
    <table class="values mono">
      <tbody>
        {Object.entries(fields).map(([name, value]) => (
          <tr key={name}>
            <th scope="row" class="field">
              {name}
            </th>
            <td>{label(name, value)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** The id stands below it: a record without a name needs it only once. */
const titleOf = (collection: Collection, row: Row): string =>
  summary(row) === row.id ? collection.name : summary(row);

const SHOWN = 20;

function Relations({ collection, row }: { collection: Collection; row: Row }) {
  // The row has the names and counts of its relations, and follows the writes of others.
  const subject = JSON.stringify([row, asOf.value]);
  const [data, setData] = useStateOf<Row>(subject);
  const [fault, setFault] = useStateOf<string>(subject);
  const relations = allFieldsOf(collection).filter(field => field.kind === 'many' || field.kind === 'reference');
  useEffect(() => {
    if (!collection.single || relations.length === 0) return;
    const naming = (type: string) => `{ __typename ${namingOf(collections.value.find(one => one.name === type))} }`;
    const fields = relations.map(field =>
      field.kind === 'many'
        ? `${field.name}(first: ${SHOWN}) { totalCount nodes ${naming(field.type)} }`
        : `${field.name} ${naming(field.type)}`,
    );
    askAsOf(`query ($id: ID!) { ${collection.single}(by: { id: $id }) { id ${fields.join(' ')} } }`, {
      id: row.id,
    }).then(
      answer => setData(answer[collection.single as string]),
      error => setFault(messageOf(error)),
    );
  }, [subject]);
  if (relations.length === 0) return <p class="muted">{collection.name} has no relations.</p>;
  if (fault) return <p class="bad">{fault}</p>;
  const open = (type: string, filter: string | undefined) => {
    if (filter) go('data', type, { where: filter });
    else if (!isAdmin.value) toast(`Open ${type} and filter it: only admins can look up the other side of a relation.`);
    else toast(`${type} has no field that leads back here. Declare the other side with @relation(inverse:).`);
  };
  const one = (id: string) => `{ id: { eq: ${JSON.stringify(id)} } }`;
  return (
    <>
      {relations.map(field => {
        const value = data?.[field.name];
        const records: Row[] = field.kind === 'many' ? (value?.nodes ?? []) : value ? [value] : [];
        const target = collections.value.find(each => each.name === field.type);
        return (
          <section key={field.name}>
            <h3>
              <span class="field">{field.name}</span> → {field.type}{' '}
              {field.isDerived && value && <span class="muted">{value.totalCount} computed</span>}
              {!field.isDerived && field.kind === 'many' && value && (
                <button
                  type="button"
                  class="link"
                  onClick={() =>
                    open(
                      field.type,
                      target && filterBack(target, inverses.value.get(`${collection.name}.${field.name}`), row.id),
                    )
                  }
                >
                  all {value.totalCount}
                </button>
              )}
            </h3>
            <ul class="entries">
              {records.map(({ __typename, ...record }) => (
                <li key={record.id}>
                  <button type="button" class="open" onClick={() => open(__typename, one(record.id))}>
                    {summary(record)}
                  </button>
                </li>
              ))}
            </ul>
            {data && records.length === 0 && (
              <p class="muted">{value === undefined ? 'Not known at this moment' : 'None'}</p>
            )}
          </section>
        );
      })}
    </>
  );
}
