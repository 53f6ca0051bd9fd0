//! The cell whose editor is open. What is typed there is part of its record's pending change at once, as in a form.

import { signal } from '@preact/signals';
import { messageOf } from '../../api/errors';
import type { Collection, Input } from '../../collection';
import { parseJson } from '../../json';
import { asOf, READ_ONLY } from '../../state/past';
import type { Row } from '../../ui/Grid';
import { followed, isNewer } from './conflicts';
import { type Cell, editsById, endStep, obstacleTo, put } from './edits';
import { resolve, targetOf, withLink } from './linking';
import { cellIn, cellOf, fixed, type Typed, untouched, withCell } from './typing';

export interface Draft {
  collection: Collection;
  input: Input;
  /** The record as it was seen when the cell was opened. */
  row: Row;
  /** Its pending change then, for Escape. */
  before: Typed;
  cell: Cell;
  isTouched?: boolean;
  /** Of a relation: what stands in its search. */
  name?: string;
}

/** There is at most one. */
export const draft = signal<Draft | undefined>(undefined);

export const TO_BE_DELETED = 'This record is to be deleted. Discard that change first.';

/** The change that typing into a row continues; nothing if the record is to be deleted. */
export function editOf(collection: Collection, row: Row): Typed | undefined {
  const pending = editsById.value.get(row.id);
  if (pending?.kind === 'delete') return undefined;
  // The schema may have changed since the change was begun.
  const own = pending && pending.collection !== collection ? { ...pending, collection } : pending;
  return own ? followed(own, row) : untouched(collection, row);
}

/**
 * The change that a bulk edit of these fields continues. It replaces their present values, which may differ from those
 * at which the pending change began.
 */
export function overwriteOf(collection: Collection, row: Row, fields: readonly { name: string }[]): Typed | undefined {
  const edit = editOf(collection, row);
  if (edit?.kind !== 'update' || !isNewer(row, edit.version)) return edit;
  const present = Object.fromEntries(fields.map(({ name }) => [name, row[name]]));
  return { ...edit, before: { ...edit.before, ...present } };
}

/** What a cell of this change is written by, or why it cannot be written, as a sentence. */
export function inputOf({ collection, kind }: Pick<Typed, 'collection' | 'kind'>, name: string): Input | string {
  if (kind === 'update') return fixed(collection, name) ?? (collection.update.find(one => one.name === name) as Input);
  if (asOf.value) return READ_ONLY;
  return collection.create.find(one => one.name === name && name !== 'id') ?? `The database sets ${name}.`;
}

/** Opens a cell. Answers why it cannot, as a sentence. */
export function openCell(collection: Collection, name: string, row: Row): string | undefined {
  if (asOf.value) return READ_ONLY;
  close();
  const before = editOf(collection, row);
  if (!before) return TO_BE_DELETED;
  const input = inputOf(before, name);
  if (typeof input === 'string') return input;
  const why = obstacleTo(row.id);
  if (why) return why;
  const cell = cellIn(before, input);
  endStep();
  draft.value = { collection, input, row, before, cell, name: cell.name };
  return undefined;
}

const stepOf = ({ row, input }: Draft): string => `${row.id}.${input.name}`;

export function type(cell: Cell): void {
  const open = draft.value;
  const edit = open && editOf(open.collection, open.row);
  if (open && edit && !put(withCell(edit, open.input, cell), stepOf(open)))
    draft.value = { ...open, cell, isTouched: true };
}

/** Takes what stands in the search of a relation, in place of a name that was left there earlier. */
export function typeName(name: string): void {
  const cell = draft.value?.cell;
  if (cell?.name) type({ ...cell, name: undefined });
  if (draft.value) draft.value = { ...draft.value, name };
}

/** Shows in the open cell what an undo has left of it. */
export function followUndo(): void {
  const open = draft.value;
  if (!open) return;
  const isGone = open.before.kind === 'create' && !editsById.value.has(open.row.id);
  const edit = isGone ? undefined : editOf(open.collection, open.row);
  draft.value = edit && { ...open, cell: cellIn(edit, open.input) };
}

/** Closes the cell, and keeps what was typed. */
export function close(): void {
  const open = draft.value;
  draft.value = undefined;
  if (!open?.name) return;
  const lookup = link(open, open.name).finally(() => lookups.delete(lookup));
  lookups.add(lookup);
}

/** Closes the cell, and takes back what was typed. An undo brings it back. */
export function cancel(): void {
  const open = draft.value;
  draft.value = undefined;
  if (open?.isTouched) put(open.before);
}

const lookups = new Set<Promise<void>>();

/** Waits for the names that closed cells are looking up. */
export const awaitLookups = (): Promise<unknown> => Promise.all(lookups);

/** Looks up a name while the typing goes on in other cells. Until it has led to a record, it is pending as a fault. */
async function link(closed: Draft, name: string): Promise<void> {
  const { collection, input, row, cell } = closed;
  const change = (next: (edit: Typed) => Typed) => {
    const edit = editOf(collection, row);
    if (edit) put(next(edit), stepOf(closed));
  };
  // It may be undone, discarded or replaced meanwhile.
  const isWanted = () => editsById.value.get(row.id)?.typed?.[input.name]?.name === name;
  change(edit => withCell(edit, input, { ...cell, name }));
  try {
    const key = await resolve(targetOf(collection, input) as Collection, input, name);
    const value = withLink(cell.empty ? undefined : parseJson(cell.text), input, key);
    if (isWanted()) change(edit => withCell(edit, input, cellOf(input, value)));
  } catch (error) {
    const fault = `${input.name} cannot be ${JSON.stringify(name)}. ${messageOf(error)}`;
    if (isWanted()) change(edit => ({ ...edit, faults: { ...edit.faults, [input.name]: fault } }));
  }
}
