//! The input that stands in a cell while it is open, and why it was not saved.

import type { TargetedKeyboardEvent } from 'preact';
import type { Collection } from '../../collection';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { type Row, summary, Value } from '../../ui/Grid';
import { TextArea } from '../../ui/TextArea';
import { toast } from '../../ui/Toast';
import { type Draft, discard, draft, isTouched, leave, openCell, save, type } from './draft';
import { areLinked } from './Finder';
import { RelationField } from './RelationField';
import { tellSaved } from './undo';
import { choicesOf, write } from './values';

type Control = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;

/** Opens the cell of a field and puts the cursor into it, or says why not. */
export function changeCell(collection: Collection, name: string, row: Row, cell: HTMLElement): void {
  const why = openCell(collection, name, row);
  if (why) {
    // The cell that waits may be out of sight, or of a record that is gone.
    toast(why, draft.value && { name: `Discard ${draft.value.input.name}`, act: discard });
    return;
  }
  const control = cell.querySelector<Control>('.cell :is(input, textarea, select)');
  control?.focus();
  if (control && !(control instanceof HTMLSelectElement)) control.select();
}

/** The focus goes from what stands in a cell back to the cell: the arrows go on from there. */
const giveBack = (within: Element): void => {
  const cell = within.closest('td');
  if (cell?.contains(document.activeElement)) cell.focus();
};

async function saveFrom(within: Element): Promise<void> {
  const name = draft.value?.input.name ?? '';
  if (await areLinked(finderOf(name))) await save(() => giveBack(within), tellSaved);
}

/** Where related records are searched for in the cell of a field. */
const finderOf = (name: string): string => `cell-${name}`;

function discardFrom(within: Element): void {
  if (draft.value?.busy) return;
  giveBack(within);
  discard();
}

function onKeyDown(event: TargetedKeyboardEvent<HTMLElement>): void {
  const control = event.currentTarget;
  // What is chosen from a list is chosen by the same keys, and lines are broken by one of them.
  if (event.shiftKey && event.target instanceof HTMLTextAreaElement) return;
  if (event.defaultPrevented || event.isComposing || (event.key !== 'Enter' && event.key !== 'Escape')) return;
  event.preventDefault();
  // A key that is held down opened the cell: it does not close it too.
  if (event.repeat) return;
  if (event.key === 'Escape') discardFrom(control);
  else void saveFrom(control);
}

const FAULT = 'cell-fault';
const intoSight = (element: HTMLElement | null): void =>
  element?.scrollIntoView({ block: 'nearest', inline: 'nearest' });

export function CellInput({ open }: { open: Draft }) {
  return open.input.kind === 'relation' ? <RelationInput open={open} /> : <ValueInput open={open} />;
}

/** Related records by their names, over the cells around. */
function RelationInput({ open }: { open: Draft }) {
  const { collection, input, row, text, busy, fault } = open;
  const field = collection.fields.find(one => one.name === input.name);
  const target = collections.value.find(one => one.name === field?.type);
  if (!target) return null;
  return (
    <div
      class="cell"
      onKeyDown={onKeyDown}
      onFocusOut={event => {
        if (!event.currentTarget.contains(event.relatedTarget as Node | null)) leave(open);
      }}
    >
      {/* Where a browser gives buttons no focus, it stays within. */}
      <div class="links" tabIndex={-1} role="group" aria-label={`${input.name} of ${summary(row)}`} aria-busy={busy}>
        <RelationField
          id={finderOf(input.name)}
          input={input}
          target={target}
          of={{ collection, id: row.id }}
          value={text ? parseJson(text) : undefined}
          onChange={value => type(write(input, value))}
        />
        {fault && <Fault text={fault} />}
        <Buttons busy={busy} isSame={!isTouched(open)} />
      </div>
    </div>
  );
}

function Fault({ text }: { text: string }) {
  return (
    <p id={FAULT} ref={intoSight} class="bad" role="alert">
      {text}
    </p>
  );
}

function ValueInput({ open }: { open: Draft }) {
  const { collection, input, row, text, busy, fault } = open;
  const isNullable = !collection.fields.find(one => one.name === input.name)?.required;
  const choices = choicesOf(input);
  const shared = {
    'aria-label': `${input.name} of ${summary(row)}`,
    'aria-invalid': fault ? ('true' as const) : undefined,
    'aria-describedby': fault ? FAULT : undefined,
    'aria-busy': busy,
    value: text,
    onKeyDown,
    onBlur: () => leave(open),
  };
  const below = (
    <div class="below">
      {fault && <Fault text={fault} />}
      <Buttons busy={busy} />
    </div>
  );
  if (input.type === 'String') {
    return (
      <div class="cell">
        {/* The column keeps the width that its value gives it. */}
        <span class="room" aria-hidden="true">
          <Value value={row[input.name]} />
        </span>
        <div class="over">
          <TextArea {...shared} readOnly={busy} placeholder={isNullable ? 'null' : undefined} onText={type} />
          {below}
        </div>
      </div>
    );
  }
  return (
    <div class="cell">
      {choices.length > 0 ? (
        <select {...shared} onChange={event => type(event.currentTarget.value)}>
          {isNullable && <option value="">null</option>}
          {choices.map(value => (
            <option key={value} value={value}>
              {value}
            </option>
          ))}
        </select>
      ) : (
        <input
          {...shared}
          readOnly={busy}
          placeholder={isNullable ? 'null' : undefined}
          onInput={event => type(event.currentTarget.value)}
        />
      )}
      {below}
    </div>
  );
}

/** What Enter and Escape do, for those who have no such keys: they are in sight where a finger points. */
function Buttons({ busy, isSame }: { busy: boolean; isSame?: boolean }) {
  return (
    <div class="buttons" ref={intoSight}>
      <button type="button" class="plain" disabled={busy} onClick={event => discardFrom(event.currentTarget)}>
        Discard
      </button>
      <button type="button" class="run" disabled={busy || isSame} onClick={event => void saveFrom(event.currentTarget)}>
        Save
      </button>
    </div>
  );
}
