//! The bar of the selected records, and the dialog that gives all of them one value.

import { useSignal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { fieldNamed, type Input } from '../../collection';
import { parseJson } from '../../json';
import { asOf } from '../../state/past';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { useLifetime } from '../../ui/useLifetime';
import { count, countedRecords } from '../../words';
import { copy, recordsIn, type Sheet } from './actions';
import { found } from './browse';
import { currentRows } from './current';
import { overwriteOf, TO_BE_DELETED } from './draft';
import { type Cell, EDITS_MAX, isNothing, isPending, putAll } from './edits';
import { areLinked } from './Finder';
import { RelationField } from './RelationField';
import { cellOf, EMPTY, fixed, isNullable, withCell } from './typing';
import { ValueEditor } from './ValueEditor';

interface Props {
  /** With the selected rows only. */
  sheet: Sheet;
  /** The field that has the cursor. */
  field?: string;
  selectAll?(): void;
  remove(): void;
  onClear(): void;
}

export function SelectionBar({ sheet, field, selectAll, remove, onClear }: Props) {
  const { collection, rows } = sheet;
  const [isSetting, setSetting] = useState(false);
  const inputs = collection.update.filter(input => !fixed(collection, input.name));
  const { total = found.value.more ? undefined : found.value.rows.length } = found.value;
  return (
    <div class="bar wraps selection" role="group" aria-label="Selected records">
      <b role="status">{count(rows.length)} selected</b>
      {selectAll && (
        <button type="button" class="ghost" onClick={selectAll}>
          {total === undefined
            ? `Select up to ${count(EDITS_MAX)}`
            : total > EDITS_MAX
              ? `Select the first ${count(EDITS_MAX)}`
              : `Select all ${count(total)}`}
        </button>
      )}
      {rows.length >= EDITS_MAX && <span class="muted">This is the most that one commit holds.</span>}
      <span class="grow" />
      {inputs.length > 0 && (
        <button type="button" class="plain" onClick={() => setSetting(true)}>
          Set a field…
        </button>
      )}
      <button type="button" class="plain" onClick={() => void copy(recordsIn(sheet))}>
        Copy
      </button>
      {collection.writes.delete && !asOf.value && (
        <button type="button" class="plain" onClick={remove}>
          Delete…
        </button>
      )}
      <button type="button" class="ghost icon" aria-label="Clear the selection" onClick={onClear}>
        ×
      </button>
      {isSetting && inputs.length > 0 && (
        <SetDialog sheet={sheet} inputs={inputs} field={field} onClose={() => setSetting(false)} />
      )}
    </div>
  );
}

const FINDER = 'set-finder';

function SetDialog({
  sheet: { collection, rows },
  inputs,
  field,
  onClose,
}: {
  sheet: Sheet;
  inputs: Input[];
  field?: string;
  onClose(): void;
}) {
  const [input, setInput] = useState(inputs.find(one => one.name === field) ?? (inputs[0] as Input));
  // A name that is linked while the form is submitted must be seen at once.
  const cell = useSignal(EMPTY);
  const [fault, setFault] = useState('');
  const target = collections.value.find(one => one.name === fieldNamed(collection, input.name)?.type);
  const isOptional = isNullable(collection, input.name);
  const set = (next: Cell) => {
    cell.value = next;
    setFault('');
  };
  // Cancel ends a submit that is still reading.
  const lifetime = useLifetime();
  const submit = async () => {
    if (!(await areLinked(FINDER))) return;
    if (input.kind === 'relation' && cell.value.empty) return setFault('Choose a record.');
    const value = cell.value;
    const current = await currentRows(collection, rows);
    if (lifetime.aborted) return;

    const begun = current.flatMap(row => overwriteOf(collection, row, [input]) ?? []);
    if (begun.length === 0) return setFault(TO_BE_DELETED);
    const list = begun.map(edit => withCell(edit, input, value));
    // The stored value takes back a pending one.
    const isUnchanged = list.every(isNothing) && !current.some(isPending);
    const why =
      list.find(edit => edit.faults?.[input.name])?.faults?.[input.name] ??
      (isUnchanged ? 'All of them have this value already.' : putAll(list));
    if (why) setFault(why);
    else onClose();
  };
  return (
    <Dialog label="Set a field" onClose={onClose}>
      <form
        class="set-field"
        onSubmit={event => {
          event.preventDefault();
          submit().catch(error => setFault(messageOf(error)));
        }}
      >
        <div class="body form">
          <h2>Change {countedRecords(rows.length, collection)}</h2>
          <select
            aria-label="Field"
            value={input.name}
            onChange={event => {
              setInput(inputs[event.currentTarget.selectedIndex] as Input);
              set(EMPTY);
            }}
          >
            {inputs.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
          {input.kind === 'relation' && target ? (
            <RelationField
              key={input.name}
              id={FINDER}
              input={input}
              target={target}
              value={cell.value.empty ? undefined : parseJson(cell.value.text)}
              onChange={value => set(cellOf(input, value))}
            />
          ) : (
            <ValueEditor
              key={input.name}
              input={input}
              cell={cell.value}
              label="Value"
              hint={isOptional ? 'null' : 'required'}
              isOptional={isOptional}
              faultId={fault && 'set-fault'}
              onChange={set}
            />
          )}
          {input.many && <p class="muted">These are linked in addition to those that each record has.</p>}
          {fault && (
            <p id="set-fault" class="bad" role="alert">
              {fault}
            </p>
          )}
        </div>
        <div class="buttons">
          <button type="button" class="ghost" onClick={onClose}>
            Cancel
          </button>
          <button type="submit" class="run">
            Add to pending changes
          </button>
        </div>
      </form>
    </Dialog>
  );
}
