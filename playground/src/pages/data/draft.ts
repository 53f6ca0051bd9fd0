//! The cell whose editor is open. What is typed there is part of its record's pending change at once, as in a form.

import { signal } from '@preact/signals';
import type { Collection, Input } from '../../collection';
import { asOf, READ_ONLY } from '../../state/past';
import type { Row } from '../../ui/Grid';
import { followed } from './conflicts';
import { type Cell, editsById, obstacleTo, put } from './edits';
import { cellIn, fixed, type Typed, untouched, withCell } from './typing';

export interface Draft {
  collection: Collection;
  input: Input;
  /** The record as it was seen when the cell was opened. */
  row: Row;
  /** Its pending change then, for Escape. */
  before: Typed;
  cell: Cell;
  isTouched?: boolean;
}

/** There is at most one. */
export const draft = signal<Draft | undefined>(undefined);

export const TO_BE_DELETED = 'This record is to be deleted. Discard that change first.';

/** The change that typing into a row continues; nothing if the record is to be deleted. */
export function editOf(collection: Collection, row: Row): Typed | undefined {
  const pending = editsById.value.get(row.id);
  if (pending?.kind === 'delete') return undefined;
  return pending ? followed(pending, row) : untouched(collection, row);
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
  const before = editOf(collection, row);
  if (!before) return TO_BE_DELETED;
  const input = inputOf(before, name);
  if (typeof input === 'string') return input;
  const why = obstacleTo(row.id);
  if (!why) draft.value = { collection, input, row, before, cell: cellIn(before, input) };
  return why;
}

const stepOf = ({ row, input }: Draft): string => `${row.id}.${input.name}`;

export function type(cell: Cell): void {
  const open = draft.value;
  const edit = open && editOf(open.collection, open.row);
  if (open && edit && !put(withCell(edit, open.input, cell), stepOf(open)))
    draft.value = { ...open, cell, isTouched: true };
}

/** Closes the cell, and keeps what was typed. */
export function close(): void {
  draft.value = undefined;
}

/** Closes the cell, and takes back what was typed. */
export function cancel(): void {
  const open = draft.value;
  if (open?.isTouched) put(open.before, stepOf(open));
  close();
}
