//! The fields of a record, to edit. What is typed is part of the record's pending change at once; a new record gets one
//! when it is added.

import type { TargetedKeyboardEvent } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Collection, Input } from '../../collection';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { isAdmin } from '../../state/session';
import { newId } from '../../state/store';
import type { Row } from '../../ui/Grid';
import { TextArea } from '../../ui/TextArea';
import { recordsOf } from '../../words';
import { declared } from './browse';
import { type Cell, edits, isCommitting, obstacleTo, put } from './edits';
import { areLinked } from './Finder';
import { RelationField } from './RelationField';
import { defaultsOf } from './rules';
import { cellIn, cellOf, isPartly, type Typed, untouched, withCell } from './typing';
import { unfinished } from './unsaved';
import { choicesOf, isJson } from './values';

interface Props {
  collection: Collection;
  /** Nothing for a new record. */
  row?: Row;
  /** Of a new record that is pending already. */
  pendingId?: string;
  onDone?(): void;
}

/** What must be given comes first; the id last, for the server gives one. */
const inOrder = (inputs: readonly Input[]): Input[] => {
  const rank = ({ name, required }: Input) => (name === 'id' ? 2 : required ? 0 : 1);
  return inputs.toSorted((one, other) => rank(one) - rank(other));
};

/** A new record as it was left when its form was closed. */
function resumed(collection: Collection): Typed {
  const kept = unfinished.get(collection.name) ?? {};
  let edit: Typed = { kind: 'create', collection, id: `new-${newId()}`, data: {} };
  for (const input of collection.create) {
    const cell = kept[input.name];
    if (cell && !cell.empty) edit = withCell(edit, input, cell);
  }
  return edit;
}

/** The edit that a form shows, and what changes it. `latest` is right also before the form is drawn anew. */
function useEdit({ collection, row, pendingId, onDone }: Props) {
  const [unadded, setUnadded] = useState(() => resumed(collection));
  const newest = useRef(unadded);
  const id = row?.id ?? pendingId;
  const pending = () => edits.value.find((one): one is Typed => one.id === id && one.kind !== 'delete');
  const latest = () => pending() ?? (row ? untouched(collection, row) : newest.current);
  // It was committed or discarded: adding it again would create a second record.
  const isGone = pendingId !== undefined && !pending();
  useEffect(() => {
    if (isGone) onDone?.();
  }, [isGone]);
  const change = (input: Input, cell: Cell) => {
    const next = withCell(latest(), input, cell);
    if (id !== undefined) return void put(next);
    newest.current = next;
    setUnadded(next);
    unfinished.set(collection.name, next.typed ?? {});
  };
  return { latest, change, obstacle: id && obstacleTo(id) };
}

export function Form(props: Props) {
  const { collection, row, pendingId, onDone } = props;
  const inputs = row ? collection.update : inOrder(collection.create);
  const { latest, change, obstacle } = useEdit(props);
  const [fault, setFault] = useState('');
  const defaults = useMemo(() => defaultsOf(declared.value, collection.name), [declared.value, collection.name]);
  const add = async (event: SubmitEvent) => {
    event.preventDefault();
    // What is changed in a record is pending already.
    if (row || !(await areLinked())) return;
    for (const input of inputs) if (input.required) change(input, cellIn(latest(), input));
    const invalid = inputs.find(input => latest().faults?.[input.name]);
    if (invalid) return document.getElementById(idOf(invalid))?.focus();
    const why = pendingId ? undefined : put(latest());
    if (why) return setFault(why);
    if (!pendingId) unfinished.delete(collection.name);
    onDone?.();
  };
  if (inputs.length === 0)
    return (
      <p class="muted">
        The API does not allow {row ? 'changing' : 'creating'} {recordsOf(collection)}.
      </p>
    );
  const edit = latest();
  const hintOf = ({ name, required }: Input) =>
    row ? 'null' : required ? 'required' : (defaults.get(name) ?? (isAdmin.value ? 'null' : 'optional'));
  return (
    <form class="form" onSubmit={event => void add(event)}>
      {row && edit.kind === 'update' && <Origin row={row} version={edit.version} />}
      {obstacle && !isCommitting.value && <p class="warn">{obstacle}</p>}
      {inputs.map(input => (
        <FieldInput
          key={input.name}
          input={input}
          cell={cellIn(edit, input)}
          fault={edit.faults?.[input.name]}
          of={row && { collection, id: row.id }}
          target={targetOf(collection, input)}
          hint={hintOf(input)}
          nullable={!collection.fields.find(one => one.name === input.name)?.required}
          isFixed={row !== undefined && input.list && isPartly(collection, input)}
          isLocked={Boolean(obstacle)}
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
          {pendingId ? 'Done' : 'Add to pending changes'}
        </button>
      )}
    </form>
  );
}

/** The version that is edited, which may be older than the row. */
function Origin({ row, version }: { row: Row; version: string }) {
  return (
    <>
      <p class="mono muted">
        id {row.id} · version {version}
      </p>
      {BigInt(row._meta.version) > BigInt(version) && (
        <p class="warn" role="status">
          This record has a newer version than the one that you are editing. A commit will be refused.
        </p>
      )}
    </>
  );
}

const idOf = ({ name }: Input): string => `field-${name}`;

/** Enter does what it does in a field of one line. */
function submit(event: TargetedKeyboardEvent<HTMLTextAreaElement>): void {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  event.currentTarget.form?.requestSubmit();
}

interface FieldInputProps {
  input: Input;
  cell: Cell;
  /** Why the text is no value. */
  fault?: string;
  /** The record that is changed. */
  of?: { collection: Collection; id: string };
  /** What a relation leads to. */
  target?: Collection;
  /** What stands where nothing is given. */
  hint: string;
  nullable: boolean;
  /** A list whose values hold more than the page sees: writing it would lose that. */
  isFixed: boolean;
  /** The record cannot get a pending change now. */
  isLocked: boolean;
  onChange(cell: Cell): void;
}

const targetOf = ({ fields }: Collection, { name, kind }: Input): Collection | undefined =>
  kind === 'relation'
    ? collections.value.find(one => one.name === fields.find(field => field.name === name)?.type)
    : undefined;

function FieldInput(props: FieldInputProps) {
  const { input, cell, fault, of, target, isLocked, onChange } = props;
  const id = idOf(input);
  const type = target?.name ?? input.type;
  return (
    <div class="form-row">
      <label htmlFor={id}>
        <span class="field">{input.name}</span>{' '}
        <small class="type">
          {input.list || input.many ? `[${type}]` : type}
          {input.required ? '!' : ''}
        </small>
      </label>
      {target ? (
        <RelationField
          id={id}
          input={input}
          target={target}
          of={of}
          isLocked={isLocked}
          value={cell.empty ? undefined : parseJson(cell.text)}
          onChange={value => onChange(cellOf(input, value))}
        />
      ) : (
        <ValueField {...props} />
      )}
      {fault && (
        <p id={`${id}-fault`} class="bad fault" role="alert">
          {fault}
        </p>
      )}
    </div>
  );
}

function ValueField({ input, cell, fault, of, hint, nullable, isFixed, isLocked, onChange }: FieldInputProps) {
  const id = idOf(input);
  const isNew = !of;
  // As in a cell, no text is null where there can be one; a new record is given nothing then.
  const set = (text: string) => onChange({ text, empty: text === '' && (isNew || nullable) });
  const marked = {
    id,
    'aria-invalid': fault ? ('true' as const) : undefined,
    'aria-describedby': fault ? `${id}-fault` : undefined,
  };
  const shared = { ...marked, class: 'grow mono', value: cell.text, placeholder: hint, readOnly: isFixed || isLocked };
  const choices = choicesOf(input);
  return (
    <>
      {choices.length > 0 ? (
        <select
          {...marked}
          class="grow"
          disabled={isLocked}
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
        disabled={cell.empty || shared.readOnly || (!isNew && !nullable)}
        onClick={() => onChange({ text: '', empty: true })}
      >
        {isNew ? 'clear' : 'null'}
      </button>
    </>
  );
}
