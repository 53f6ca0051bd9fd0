//! The Data page: collections at the left, a grid with filter and order in the middle, one record at the right.

import { type Dispatch, type StateUpdater, useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { indexes as askIndexes, type Index } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { type Collection, isNumeric } from '../../collection';
import { go, href, replace, route } from '../../router';
import { isKey, isWriting, SHORTCUTS } from '../../shortcuts';
import { asOf, READ_ONLY } from '../../state/past';
import { collections, hidden, isEmpty, returned, schema, schemaTrouble } from '../../state/server';
import { isAdmin, isUnrestricted } from '../../state/session';
import { type Column, Grid, type Row, Value } from '../../ui/Grid';
import { Split } from '../../ui/Split';
import { toast } from '../../ui/Toast';
import { count, counted, recordsOf } from '../../words';
import { FirstSteps } from '../FirstSteps';
import { HiddenCollections, HiddenMark, hiddenColumns, NothingReadable } from '../Hidden';
import { TimeTravelBar, TimeTravelButton } from '../past/TimeTravel';
import {
  again,
  browse,
  countAll,
  found,
  inverses,
  loadDeclared,
  more,
  reading,
  served,
  trouble,
  type View,
  waiting,
} from './browse';
import { CellInput, changeCell } from './Cell';
import { DeleteDialog } from './Delete';
import { draft, fixed, isOpen } from './draft';
import { Export } from './Export';
import { type Edit, edits } from './edits';
import { Filter } from './Filter';
import { loadCurrent } from './history';
import { Import } from './Import';
import { overlay } from './overlay';
import { commitAndTell, Pending } from './Pending';
import { type Chosen, RecordView } from './Record';
import { filterBack, firstFieldOf, type Sort, tellScan } from './read';
import { searchFilter } from './search';
import { suggestIndex } from './suggest-index';
import { undoLast } from './undo';
import { takeUp } from './unsaved';
import { inWords } from './values';

const sortOf = (text: string | null): Sort | undefined =>
  text ? { field: text.replace(/^-/, ''), descending: text.startsWith('-') } : undefined;

export default function Data() {
  const { rest, parameters } = route.value;
  const collection = collections.value.find(one => one.name === rest) ?? collections.value[0];
  const where = parameters.get('where') ?? '';
  const order = parameters.get('orderBy');
  const sort = useMemo(() => sortOf(order), [order]);
  const [chosen, setChosen] = useState<Chosen>();
  const opener = useRef<Element | null>(null);
  const [dialog, setDialog] = useState<'import' | 'export' | Row>();
  const [indexes, setIndexes] = useState<Index[]>([]);
  const [pane, setPane] = useState('Records');
  const name = collection?.name;

  useEffect(() => {
    if (name && schema.value) void browse({ collection: name, filter: where, sort });
  }, [name, where, order, schema.value, asOf.value]);
  useEffect(() => {
    if (trouble.value && name) void browse({ collection: name, filter: where, sort });
  }, [returned.value]);
  useEffect(() => {
    setChosen(undefined);
  }, [name]);
  useEffect(() => {
    if (isAdmin.value) askIndexes().then(setIndexes, () => setIndexes([]));
    void loadDeclared();
  }, [schema.value, returned.value]);
  useLayoutEffect(() => {
    if (!chosen && opener.current instanceof HTMLElement) opener.current.focus();
    opener.current = chosen ? opener.current : null;
  }, [chosen]);
  useEffect(() => {
    if (schema.value) takeUp();
  }, [schema.value]);
  useKeys();
  useNewestRow(chosen, setChosen);

  if (isEmpty.value) return <FirstSteps />;
  if (!schema.value) return <p class="pad muted">{schemaTrouble.value || 'Loading'}</p>;
  if (!collection) return <NothingReadable />;

  const to = (view: View) =>
    replace('data', view.collection, {
      ...(view.filter.trim() && { where: view.filter.trim() }),
      ...(view.sort && { orderBy: `${view.sort.descending ? '-' : ''}${view.sort.field}` }),
    });
  const view: View = { collection: collection.name, filter: where, sort };
  // Between two collections the rows are still those of the one before.
  const rows = found.value.of === collection.name ? found.value.rows : [];
  const listed = found.value.moment === asOf.value ? rows.find(one => one.id === chosen?.row?.id) : undefined;
  const row = listed ?? chosen?.row;
  // A record that was opened at another moment is shown only once it has been read at this one.
  const showsRecord = chosen && (listed || chosen.moment === asOf.value);
  const choose = (next: Chosen) => {
    // What was chosen from stays the place to go back to while one record after the other is opened.
    if (!document.activeElement?.closest('[aria-label="Record"]')) opener.current = document.activeElement;
    setChosen({ ...next, moment: asOf.value });
    setPane('Record');
  };
  const create = collection.writes.create && !asOf.value ? () => choose({ collection }) : undefined;
  const openEdit = (edit: Edit) =>
    choose(
      edit.kind === 'create'
        ? { collection: edit.collection, edit }
        : { collection: edit.collection, row: edit.before },
    );
  const panes = [
    {
      name: 'Collections',
      width: 200,
      class: 'side list-side',
      content: <List chosen={collection.name} onChosen={() => setPane('Records')} />,
    },
    {
      name: 'Records',
      content: (
        <>
          <Bar view={view} to={to} open={setDialog} create={create} />
          <Notes view={view} indexes={indexes} to={to} />
          <Nothing view={view} open={setDialog} create={create} />
          <Grid
            key={collection.name}
            question={`${where} ${order} ${asOf.value}`}
            label={collection.name}
            rows={overlay.value?.rows?.(rows) ?? rows}
            columns={[
              ...columnsOf(collection, indexes, view, to, one => choose({ collection, row: one })),
              ...hiddenColumns(collection),
            ]}
            onEnd={more}
            rowMark={overlay.value?.rowMark}
            cellMark={overlay.value?.cellMark}
            onOpen={(row, column, cell) => changeCell(collection, column.name, row, cell)}
            rowClass={one =>
              [one.id === row?.id && 'chosen', edits.value.some(edit => edit.id === one.id) && 'edited']
                .filter(Boolean)
                .join(' ')
            }
          />
          {!asOf.value && <Pending open={openEdit} />}
          <Status collection={collection} />
        </>
      ),
    },
    ...(showsRecord
      ? [
          {
            name: 'Record',
            width: 360,
            content: (
              <RecordView
                key={row?.id ?? chosen.edit?.id ?? 'new'}
                chosen={{ ...chosen, row }}
                takesFocus={chosen.moment === asOf.value}
                onClose={() => {
                  setChosen(undefined);
                  setPane('Records');
                }}
                onDelete={setDialog}
              />
            ),
          },
        ]
      : []),
  ];
  return (
    <div class="page">
      <h1 class="unseen">Data</h1>
      {asOf.value && <TimeTravelBar moment={asOf.value} />}
      <Split id="data" panes={panes} shown={pane === 'Record' && !showsRecord ? 'Records' : pane} onShow={setPane} />
      {dialog === 'import' && <Import collection={collection} onClose={() => setDialog(undefined)} onDone={again} />}
      {dialog === 'export' && <Export view={view} collection={collection} onClose={() => setDialog(undefined)} />}
      {typeof dialog === 'object' && (
        <DeleteDialog collection={chosen?.collection ?? collection} row={dialog} onClose={() => setDialog(undefined)} />
      )}
    </div>
  );
}

/**
 * Keeps the open record as new as the grid, also when it is not among its rows: a form must not begin at an old
 * version.
 */
function useNewestRow(chosen: Chosen | undefined, setChosen: Dispatch<StateUpdater<Chosen | undefined>>): void {
  const id = chosen?.moment || asOf.value ? undefined : chosen?.row?.id;
  const { version, rows, moment } = found.value;
  const listed = rows.find(one => one.id === id);
  useEffect(() => {
    if (!chosen || !id || !version || moment) return;
    let isCurrent = true;
    const take = (row: Row | null) => {
      if (row && isCurrent) setChosen(open => (open && open.row?.id === id ? { ...open, row } : open));
    };
    if (listed) take(listed);
    else loadCurrent(chosen.collection, id).then(take, error => toast(messageOf(error)));
    return () => {
      isCurrent = false;
    };
  }, [id, listed ?? version]);
}

function useKeys(): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      const isUndo = isKey(event, SHORTCUTS.undo.key) && !isWriting(event.target);
      if (!(isUndo || isKey(event, SHORTCUTS.commit.key)) || document.querySelector('dialog[open]')) return;
      event.preventDefault();
      if (asOf.value) toast(READ_ONLY);
      else if (isUndo) undoLast();
      else void commitAndTell();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}

function List({ chosen, onChosen }: { chosen: string; onChosen(): void }) {
  const open = (name: string) => {
    onChosen();
    if (name !== chosen) go('data', name);
  };
  return (
    <>
      <div class="bar">
        <b class="title">Collections</b>
      </div>
      <div class="grow scroll" role="region" aria-label="Collections" tabIndex={0}>
        <ul class="list">
          {collections.value.map(one => (
            <li key={one.name}>
              <button
                type="button"
                aria-current={one.name === chosen ? 'true' : undefined}
                onClick={() => open(one.name)}
              >
                <span>{one.name}</span>
              </button>
            </li>
          ))}
          <HiddenCollections />
        </ul>
      </div>
    </>
  );
}

interface BarProps {
  view: View;
  to(view: View): void;
  open(dialog: 'import' | 'export'): void;
  create?(): void;
}

function Bar({ view, to, open, create }: BarProps) {
  const [text, setText] = useState(view.filter);
  useEffect(() => setText(view.filter), [view.filter, view.collection]);
  const collection = collections.value.find(one => one.name === view.collection) as Collection;
  // The filter that a word stands for is shown, and can be changed.
  const apply = () => {
    const wanted = text.trim();
    const isWord = wanted !== '' && !wanted.startsWith('{');
    to({ ...view, filter: isWord ? searchFilter(collection, wanted) : text });
  };
  return (
    <div class="bar wraps">
      <div class="filter grow">
        {schema.value && (
          <Filter
            key={view.collection}
            schema={schema.value}
            plural={collection.plural}
            value={view.filter}
            onChange={setText}
            onApply={apply}
          />
        )}
      </div>
      <button type="button" class="plain" onClick={apply}>
        Filter
      </button>
      {view.filter && (
        <button type="button" class="ghost" onClick={() => to({ ...view, filter: '' })}>
          Clear
        </button>
      )}
      {create && (
        <button type="button" class="ghost" onClick={create}>
          New
        </button>
      )}
      {create && isUnrestricted.value && (
        <button type="button" class="ghost" onClick={() => open('import')}>
          Import
        </button>
      )}
      {isUnrestricted.value && !asOf.value && (
        <button type="button" class="ghost" onClick={() => open('export')}>
          Export
        </button>
      )}
      <TimeTravelButton />
    </div>
  );
}

function Notes({ view, indexes, to }: { view: View; indexes: Index[]; to(view: View): void }) {
  const { warning } = served.value;
  const sorted = view.sort && !serves(indexes, view.collection, view.sort.field) ? view.sort.field : undefined;
  const first = sorted ?? firstFieldOf(view.filter);
  const field = first && !['and', 'or', 'not'].includes(first) ? first : undefined;
  // What is looked for within a text, for instance, no index leads to.
  const isIndexed = field !== undefined && serves(indexes, view.collection, field) !== undefined;
  const suggest =
    isAdmin.value && !asOf.value && field && !isIndexed ? () => void suggestIndex(view.collection, field) : undefined;
  const collection = collections.value.find(one => one.name === view.collection);
  return (
    <>
      {trouble.value && (
        <p class="note bad-note" role="alert">
          {trouble.value}
        </p>
      )}
      {warning && !trouble.value && (
        <p class="note warn-note">
          <span class="grow">
            <b class="warn">⚠</b>{' '}
            {waiting.value && collection
              ? tellScan({ collection, sorted: sorted !== undefined, field, isIndexed })
              : warning}
          </span>
          {waiting.value && (
            <button type="button" class="plain" onClick={() => void browse(view, true)}>
              {sorted ? 'Sort' : 'Filter'} anyway
            </button>
          )}
          {waiting.value && (
            <button type="button" class="ghost" onClick={() => to({ collection: view.collection, filter: '' })}>
              Cancel
            </button>
          )}
          {suggest && (
            <button type="button" class="plain" onClick={suggest}>
              Add index on {field}
            </button>
          )}
        </p>
      )}
    </>
  );
}

/** What to do where there are no records. */
function Nothing({ view, open, create }: Omit<BarProps, 'to'>) {
  const { of, rows, more } = found.value;
  const collection = collections.value.find(one => one.name === view.collection);
  if (!collection || of !== view.collection || rows.length > 0 || more || waiting.value || trouble.value) return null;
  if (view.filter) return <p class="note muted">No {recordsOf(collection)} match this filter.</p>;
  return (
    <p class="note">
      <span class="grow">
        No {recordsOf(collection)}{' '}
        {isUnrestricted.value ? (asOf.value ? 'at this moment' : 'yet') : 'are visible under the rules'}.
      </span>
      {create && (
        <>
          <button type="button" class="plain" onClick={create}>
            Add a record
          </button>
          {isUnrestricted.value && (
            <button type="button" class="plain" onClick={() => open('import')}>
              Import a file
            </button>
          )}
        </>
      )}
    </p>
  );
}

/** The index of a collection that begins with a field. */
const serves = (indexes: readonly Index[], collection: string, field: string): Index | undefined =>
  indexes.find(one => one.collection === collection && one.ready && one.fields[0] === field);

function columnsOf(
  collection: Collection,
  indexes: readonly Index[],
  view: View,
  to: (view: View) => void,
  choose: (row: Row) => void,
): Column[] {
  return collection.fields.map((field, at): Column => {
    const sorted = view.sort?.field === field.name ? (view.sort.descending ? 'descending' : 'ascending') : undefined;
    const index = field.name === 'id' ? { name: 'id' } : serves(indexes, collection.name, field.name);
    const turn = () => {
      if (sorted === 'descending') to({ ...view, sort: undefined });
      else to({ ...view, sort: { field: field.name, descending: sorted === 'ascending' } });
    };
    const head = collection.orders.includes(field.name) ? (
      <button
        type="button"
        class={index ? 'indexed' : ''}
        title={
          index ? `Indexed by ${index.name}` : isAdmin.value ? 'Not indexed: sorting reads all records' : undefined
        }
        onClick={turn}
      >
        {field.name}
        {sorted && (sorted === 'ascending' ? ' ↑' : ' ↓')}
      </button>
    ) : (
      field.name
    );
    return {
      name: field.name,
      head,
      sorted,
      number: isNumeric(field),
      class: field.name === 'id' ? 'mono' : undefined,
      readOnly: fixed(collection, field.name) !== undefined,
      cell: row => {
        if (at === 0) return <RowButton row={row} choose={choose} />;
        return !asOf.value && draft.value && isOpen(collection, field.name, row) ? (
          <CellInput open={draft.value} />
        ) : (
          <>
            <RelationOrValue collection={collection} field={field} row={row} />
            {['reference', 'many'].includes(field.kind) && !fixed(collection, field.name) && (
              <Pen open={cell => changeCell(collection, field.name, row, cell)} />
            )}
          </>
        );
      },
    };
  });
}

/** What F2 does, for a mouse: a click on a relation follows it. */
function Pen({ open }: { open(cell: HTMLElement): void }) {
  return (
    <button
      type="button"
      class="pen"
      aria-hidden="true"
      tabIndex={-1}
      title="Edit"
      onClick={event => open(event.currentTarget.closest('td') as HTMLElement)}
    >
      <svg viewBox="0 0 16 16" width="12" height="12">
        <path d="M3 13l.6-2.8L11 2.8l2.2 2.2-7.4 7.4z" fill="none" stroke="currentColor" stroke-width="1.3" />
      </svg>
    </button>
  );
}

function RowButton({ row, choose }: { row: Row; choose(row: Row): void }) {
  return (
    <button type="button" class="link mono" tabIndex={-1} onClick={() => choose(row)}>
      {String(row.id).slice(-10)}
    </button>
  );
}

function RelationOrValue({
  collection,
  field,
  row,
}: {
  collection: Collection;
  field: Collection['fields'][number];
  row: Row;
}) {
  const value = row[field.name];
  if (asOf.value && value === undefined && field.kind !== 'many')
    return <span class="muted">not in the schema then</span>;
  const masked = value === null && hidden.value.nulls.get(`${collection.name}.${field.name}`);
  if (masked) return <HiddenMark text={masked} />;
  if (value && field.kind === 'value') return <Value value={inWords(value) || value} />;
  // Of many relations only the first ones are counted.
  const shown =
    value === undefined && field.kind === 'many' ? <span class="muted">›</span> : <Value value={value} field={field} />;
  if ((value && field.kind === 'reference') || field.kind === 'many') {
    const target = collections.value.find(one => one.name === field.type);
    const filter =
      field.kind === 'reference'
        ? `{ id: { eq: ${JSON.stringify(value.id)} } }`
        : target && filterBack(target, inverses.value.get(`${collection.name}.${field.name}`), row.id);
    if (target && filter) {
      return (
        <a class="reference" tabIndex={-1} href={href('data', field.type, { where: filter })}>
          {shown}
        </a>
      );
    }
  }
  return shown;
}

function Status({ collection }: { collection: Collection }) {
  const { of, rows, more, version, total } = found.value;
  const isRead = of === collection.name && (rows.length > 0 || !more);
  return (
    <div class="status" role="status">
      <span>{!isRead ? 'Not read' : more ? `First ${count(rows.length)}` : counted(rows.length, 'record')}</span>
      {served.value.index && <span>index {served.value.index}</span>}
      {reading.value && <span>reading</span>}
      {isRead && total !== undefined && <span>{count(total)} in total</span>}
      {isRead && total === undefined && (
        <button type="button" class="link" onClick={() => countAll().catch(error => toast(messageOf(error)))}>
          Count all
        </button>
      )}
      <span class="grow" />
      {version && <span>version {version}</span>}
    </div>
  );
}
