//! One record: its fields to edit, its JSON, its relations in both directions.

import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import type { Collection, Input } from '../../collection';
import { parseJson } from '../../json';
import { go } from '../../router';
import { asOf } from '../../state/past';
import { collections, schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import { newId } from '../../state/store';
import { labelOfValue } from '../../ui/FieldDiff';
import { type Row, summary } from '../../ui/Grid';
import { named, Tabs } from '../../ui/Tabs';
import { TextArea } from '../../ui/TextArea';
import { toast } from '../../ui/Toast';
import { recordsOf } from '../../words';
import { askAsOf } from '../past/as-of';
import { declared, found, inverses } from './browse';
import { type Edit, edits, put } from './edits';
import { areLinked } from './Finder';
import type { RestoreTarget } from './history';
import { RelationField } from './RelationField';
import { RestoreDialog } from './Restore';
import { filterBack, nameFieldOf } from './read';
import { defaultsOf, hasUnseen } from './rules';
import { type Cell, unfinished } from './unsaved';
import { Versions } from './Versions';
import { asInput, choicesOf, isJson, patchOf, read, write } from './values';

/** What is open beside the grid. */
export interface Chosen {
  collection: Collection;
  /** Nothing for a new record. */
  row?: Row;
  /** A new record that waits for its commit. */
  edit?: Edit & { kind: 'create' };
  /** The moment of time travel at which it was opened. */
  moment?: string;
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
  const pastVersion = asOf.value && found.value.version;
  const views = row ? named('Fields', 'Relations', 'Versions', 'JSON') : named('Fields');
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== 'Escape' || restoring || event.defaultPrevented || event.isComposing) return;
    event.preventDefault();
    onClose();
  };
  return (
    <div ref={box} class="record" tabIndex={-1} onKeyDown={onKeyDown}>
      <div class="bar">
        <b class="title mono ellipsis">{row ? titleOf(collection, row) : `New ${collection.name}`}</b>
        <span class="grow" />
        {row && pastVersion && collection.writes.restore && (
          <button
            type="button"
            class="plain"
            onClick={() => setRestoring({ row, version: pastVersion, isInOldSchema: true })}
          >
            Restore…
          </button>
        )}
        {row && !asOf.value && collection.writes.delete && (
          <button type="button" class="ghost" onClick={() => onDelete(row)}>
            Delete
          </button>
        )}
        <button type="button" class="ghost icon" aria-label="Close the record" onClick={onClose}>
          ×
        </button>
      </div>
      <div class="bar small">
        <Tabs small label="Views of the record" tabs={views} value={view} onChange={setView} />
      </div>
      <div class="grow scroll pad" role="region" aria-label="Record" tabIndex={0}>
        {view === 'Fields' && row && asOf.value && <PastFields collection={collection} row={row} />}
        {(view === 'Fields' || !row) && !asOf.value && (
          <Form collection={collection} row={row} edit={edit} onDone={row ? undefined : onClose} />
        )}
        {view === 'Relations' && row && <Relations collection={collection} row={row} />}
        {view === 'Versions' && row && <Versions collection={collection} row={row} onRestore={setRestoring} />}
        {view === 'JSON' && row && <pre>{JSON.stringify(row, null, 2)}</pre>}
      </div>
      {restoring && (
        <RestoreDialog collection={collection} target={restoring} onClose={() => setRestoring(undefined)} />
      )}
    </div>
  );
}

function PastFields({ collection, row: { _meta, ...fields } }: { collection: Collection; row: Row }) {
  const isMany = (name: string) => collection.fields.some(field => field.name === name && field.kind === 'many');
  return (
    <table class="values mono">
      <tbody>
        {Object.entries(fields).map(([name, value]) => (
          <tr key={name}>
            <th scope="row" class="field">
              {name}
            </th>
            <td>{isMany(name) && value ? summary(value) : labelOfValue(value)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** The id stands below it: a record without a name needs it only once. */
const titleOf = (collection: Collection, row: Row): string =>
  summary(row) === row.id ? collection.name : summary(row);

/** A value of a record as its form shows it. */
const shownOf = (input: Input, value: unknown): unknown =>
  input.kind === 'value' ? asInput(schema.value?.getType(input.type), value) : value;

const cellOf = (value: unknown): Cell => ({ text: write(value), empty: value === null || value === undefined });

/** What must be given comes first; the id last, for the server gives one. */
const inOrder = (inputs: readonly Input[]): Input[] => {
  const rank = ({ name, required }: Input) => (name === 'id' ? 2 : required ? 0 : 1);
  return inputs.toSorted((one, other) => rank(one) - rank(other));
};

function Form({ collection, row, edit, onDone }: Chosen & { onDone?(): void }) {
  const inputs = row ? collection.update : inOrder(collection.create);
  const pending = edits.value.find(one => one.id === row?.id);
  const start = () => {
    const kept = row || edit ? undefined : unfinished.get(collection.name);
    const data = pending?.kind === 'update' ? { ...row, ...pending.data } : (edit?.data ?? row ?? {});
    return Object.fromEntries(
      inputs.map(input => {
        // What a record is linked to is no change: the field of the relation looks for it.
        const from = input.kind === 'relation' && row ? (pending?.kind === 'update' ? pending.data : {}) : data;
        return [input.name, kept?.[input.name] ?? cellOf(shownOf(input, (from as Row)[input.name]))];
      }),
    );
  };
  const [cells, setCells] = useState<Record<string, Cell>>(start);
  const [fault, setFault] = useState('');
  const defaults = useMemo(() => defaultsOf(declared.value, collection.name), [declared.value, collection.name]);
  useEffect(() => {
    if (row && !pending) setCells(start());
  }, [row, pending === undefined]);

  /** As they are, drawn or not. */
  const latest = useRef(cells);
  latest.current = cells;

  /** Whether the page sees only a part of what an embedded value holds. */
  const isPartly = ({ name, kind }: Input) =>
    kind === 'value' && hasUnseen(declared.value, collection.fields.find(one => one.name === name)?.type ?? '');

  const change = (input: Input, cell: Cell) => {
    const next = { ...latest.current, [input.name]: cell };
    latest.current = next;
    setCells(next);
    setFault('');
    if (!row && !edit) unfinished.set(collection.name, next);
    if (!row) return;
    try {
      const data: Record<string, unknown> = {};
      const merge: Record<string, unknown> = {};
      for (const one of inputs) {
        const now = next[one.name] as Cell;
        const before = one.kind === 'relation' ? undefined : shownOf(one, row[one.name]);
        const was = cellOf(before);
        if (now.text === was.text && now.empty === was.empty) continue;
        data[one.name] = now.empty ? null : read(one, now.text);
        if (!now.empty && !was.empty && isPartly(one)) merge[one.name] = patchOf(before, data[one.name]);
      }
      const { id, _meta } = row;
      const why = put({ kind: 'update', collection, id, version: _meta.version, before: row, data, merge });
      if (why) setFault(why);
    } catch (error) {
      setFault(messageOf(error));
    }
  };
  const add = async (event: SubmitEvent) => {
    event.preventDefault();
    // What is changed in a record is pending already.
    if (row || !(await areLinked())) return;
    try {
      const data: Record<string, unknown> = {};
      for (const one of inputs) {
        const now = latest.current[one.name] as Cell;
        if (!now.empty) data[one.name] = read(one, now.text);
        else if (one.required) throw new Error(`${one.name} is required.`);
      }
      const why = put({ kind: 'create', collection, id: edit?.id ?? `new-${newId()}`, data });
      if (why) throw new Error(why);
      if (!edit) unfinished.delete(collection.name);
      onDone?.();
    } catch (error) {
      setFault(messageOf(error));
    }
  };
  if (inputs.length === 0)
    return (
      <p class="muted">
        The API does not allow {row ? 'changing' : 'creating'} {recordsOf(collection)}.
      </p>
    );
  return (
    <form class="form" onSubmit={event => void add(event)}>
      {row && (
        <p class="mono muted">
          id {row.id} · version {row._meta?.version}
        </p>
      )}
      {inputs.map(input => (
        <FieldInput
          key={input.name}
          input={input}
          cell={cells[input.name] as Cell}
          of={row && { collection, id: row.id }}
          target={targetOf(collection, input)}
          isNew={!row}
          hint={
            row
              ? 'null'
              : input.required
                ? 'required'
                : (defaults.get(input.name) ?? (isAdmin.value ? 'null' : 'optional'))
          }
          nullable={!collection.fields.find(one => one.name === input.name)?.required}
          isFixed={row !== undefined && input.list && isPartly(input)}
          onChange={cell => change(input, cell)}
        />
      ))}
      {fault && (
        <p class="bad" role="alert">
          {fault}
        </p>
      )}
      {!row && (
        <button type="submit" class="run">
          {edit ? 'Update pending change' : 'Add to pending changes'}
        </button>
      )}
    </form>
  );
}

/** Enter does what it does in a field of one line. */
function submit(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  event.currentTarget.form?.requestSubmit();
}

interface FieldInputProps {
  input: Input;
  cell: Cell;
  /** The record that is changed. */
  of?: { collection: Collection; id: string };
  /** What a relation leads to. */
  target?: Collection;
  isNew: boolean;
  /** What stands where nothing is given. */
  hint: string;
  nullable: boolean;
  /** A list whose values hold more than the page sees: writing it would lose that. */
  isFixed: boolean;
  onChange(cell: Cell): void;
}

const targetOf = ({ fields }: Collection, { name, kind }: Input): Collection | undefined =>
  kind === 'relation'
    ? collections.value.find(one => one.name === fields.find(field => field.name === name)?.type)
    : undefined;

function FieldInput({ input, cell, of, target, isNew, hint, nullable, isFixed, onChange }: FieldInputProps) {
  const id = `field-${input.name}`;
  // As in a cell, no text is null where there can be one; a new record is given nothing then.
  const set = (text: string) => onChange({ text, empty: text === '' && (isNew || nullable) });
  const shared = { id, class: 'grow mono', value: cell.text, placeholder: hint };
  const choices = choicesOf(input);
  if (target) {
    return (
      <div class="form-row">
        <label htmlFor={id}>
          <span class="field">{input.name}</span>{' '}
          <small class="type">
            {input.many ? `[${target.name}]` : target.name}
            {input.required ? '!' : ''}
          </small>
        </label>
        <RelationField
          id={id}
          input={input}
          target={target}
          of={of}
          value={cell.empty ? undefined : parseJson(cell.text)}
          onChange={value => onChange(cellOf(value))}
        />
      </div>
    );
  }
  return (
    <div class="form-row">
      <label htmlFor={id}>
        <span class="field">{input.name}</span>{' '}
        <small class="type">
          {input.list ? `[${input.type}]` : input.type}
          {input.required ? '!' : ''}
        </small>
      </label>
      {choices.length > 0 ? (
        <select
          id={id}
          class="grow"
          value={cell.empty ? '' : cell.text}
          onChange={event =>
            event.currentTarget.value ? set(event.currentTarget.value) : onChange({ text: '', empty: true })
          }
        >
          <option value="">{hint}</option>
          {choices.map(value => (
            <option key={value} value={value}>
              {value}
            </option>
          ))}
        </select>
      ) : isJson(input) ? (
        <textarea
          {...shared}
          rows={2}
          readOnly={isFixed}
          title={isFixed ? 'These values have hidden or read-only fields. An edit here would remove them.' : undefined}
          onInput={event => set(event.currentTarget.value)}
        />
      ) : input.type === 'String' ? (
        <TextArea {...shared} onText={set} onKeyDown={submit} />
      ) : (
        <input {...shared} onInput={event => set(event.currentTarget.value)} />
      )}
      <button
        type="button"
        class="ghost"
        aria-label={isNew ? `Clear ${input.name}` : `Set ${input.name} to null`}
        disabled={cell.empty || isFixed || (!isNew && !nullable)}
        onClick={() => onChange({ text: '', empty: true })}
      >
        {isNew ? 'clear' : 'null'}
      </button>
    </div>
  );
}

const SHOWN = 20;

function Relations({ collection, row }: { collection: Collection; row: Row }) {
  const [data, setData] = useState<Row>();
  const [fault, setFault] = useState('');
  const relations = collection.fields.filter(field => field.kind === 'many' || field.kind === 'reference');
  useEffect(() => {
    if (!collection.single || relations.length === 0) return;
    const name = (type: string) => nameFieldOf(collections.value.find(one => one.name === type)) ?? '';
    const fields = relations.map(field =>
      field.kind === 'many'
        ? `${field.name}(first: ${SHOWN}) { totalCount nodes { id ${name(field.type)} } }`
        : `${field.name} { id ${name(field.type)} }`,
    );
    askAsOf(`query ($id: ID!) { ${collection.single}(by: { id: $id }) { ${fields.join(' ')} } }`, { id: row.id }).then(
      answer => setData(answer[collection.single as string]),
      error => setFault(messageOf(error)),
    );
  }, [row.id, asOf.value]);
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
              {field.kind === 'many' && value && (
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
              {records.map(record => (
                <li key={record.id}>
                  <button type="button" class="open" onClick={() => open(field.type, one(record.id))}>
                    {summary(record)}
                  </button>
                </li>
              ))}
            </ul>
            {data && records.length === 0 && <p class="muted">None</p>}
          </section>
        );
      })}
    </>
  );
}
