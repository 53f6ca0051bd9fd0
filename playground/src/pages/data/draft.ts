//! One field of one record, changed in its cell of the grid and saved by itself. What is typed stays until it is saved or
//! discarded, also when its row is out of sight meanwhile.

import { signal } from '@preact/signals';
import { messageOf } from '../../api/errors';
import { ask } from '../../api/http';
import type { Collection, Input } from '../../collection';
import { asOf, READ_ONLY } from '../../state/past';
import { collections, schema } from '../../state/server';
import { isUnrestricted, session } from '../../state/session';
import { atOnce } from '../../ui/atOnce';
import { countOf, type Row, summary } from '../../ui/Grid';
import { recordsOf } from '../../words';
import { renew } from './browse';
import { edits, send } from './edits';
import { selectionOf } from './read';
import { readOrNull, write } from './values';

export interface Draft {
  collection: Collection;
  input: Input;
  /** The record as somebody saw it: a save must find it so. */
  row: Row;
  text: string;
  /** It is being saved: nothing else happens to it until the answer is there. */
  busy: boolean;
  /** Why it was not saved. */
  fault: string;
}

/** The cell that is open. There is one at most. */
export const draft = signal<Draft | undefined>(undefined);

/** Why a field cannot be changed in its cell, as a sentence; nothing where it can. */
export function fixed(collection: Collection, name: string): string | undefined {
  if (asOf.value) return READ_ONLY;
  if (!collection.writes.update) return `The API does not allow changing ${recordsOf(collection)}.`;
  const input = collection.update.find(one => one.name === name);
  if (!input && session.value && !isUnrestricted.value) return `${name} is read-only, or no rule allows changing it.`;
  if (!input) return `The database sets ${name}. It cannot be changed.`;
  return (input.list && input.kind !== 'relation') || input.kind === 'value'
    ? `Open the record to edit this ${input.list ? 'list' : 'value'}.`
    : undefined;
}

export const isOpen = (collection: Collection, name: string, row: Row): boolean =>
  draft.value !== undefined &&
  draft.value.row.id === row.id &&
  draft.value.input.name === name &&
  draft.value.collection.name === collection.name;

/** What a cell begins with: its value. Of a relation it is nothing, for its text is what changes. */
const textOf = (input: Input, row: Row): string => (input.kind === 'relation' ? '' : write(input, row[input.name]));

/** Whether its text is another than the value that was seen. */
export const isTouched = ({ text, row, input }: Draft): boolean => text !== textOf(input, row);

export const isPending = (row: Row): boolean => edits.value.some(edit => edit.id === row.id);
export const PENDING = 'Commit or discard the pending changes to this record first.';

/** Opens a cell. It stands in the page when this returns; otherwise the answer is why it does not, as a sentence. */
export function openCell(collection: Collection, name: string, row: Row): string | undefined {
  const why = fixed(collection, name);
  if (why) return why;
  const other = draft.value;
  if (other && !isOpen(collection, name, row) && (other.busy || isTouched(other)))
    return `${other.input.name} of ${summary(other.row)} has unsaved changes. Save (Enter) or discard (Escape) them first.`;
  if (isPending(row)) return PENDING;
  const input = collection.update.find(one => one.name === name) as Input;
  if (!isOpen(collection, name, row))
    atOnce(() => {
      draft.value = { collection, input, row, text: textOf(input, row), busy: false, fault: '' };
    });
  return undefined;
}

/** Takes over what is typed. Only what changes the picture is drawn anew. */
export function type(text: string): void {
  const open = draft.value;
  if (!open || open.busy) return;
  if (open.fault || open.input.kind === 'relation') draft.value = { ...open, text, fault: '' };
  else open.text = text;
}

/** Closes the cell without a change; not while it is being saved. */
export function discard(): void {
  if (!draft.value?.busy) draft.value = undefined;
}

/** The focus leaves a cell: what nobody changed need not stay open. */
export function leave(left: Draft): void {
  const open = draft.value;
  if (open && isOpen(left.collection, left.input.name, left.row) && !isTouched(open) && !open.fault) discard();
}

/**
 * Saves what is typed, when the record is still as it was seen. Answers whether the cell is closed. `closing` is called
 * right before: afterwards the page may be drawn already, and the focus be lost. `saved` gets the cell as it was, and the
 * record as it is.
 */
export async function save(closing?: () => void, saved?: (open: Draft, now: Row) => void): Promise<boolean> {
  const close = () => {
    closing?.();
    draft.value = undefined;
    return true;
  };
  const open = draft.value;
  if (!open || open.busy) return false;
  const { collection, input, row, text } = open;
  if (!isTouched(open)) return close();
  let fault: string;
  let seen = row;
  try {
    if (isPending(row)) throw new Error(PENDING);
    const isNullable = !collection.fields.find(one => one.name === input.name)?.required;
    const data = { [input.name]: readOrNull(input, text, isNullable) };
    draft.value = { ...open, busy: true, fault: '' };
    const { id, _meta } = row;
    const update = { kind: 'update', collection, id, version: _meta.version, before: row, data } as const;
    const answer = await send([update], `${collection.payload} { ${selectionFor(collection)} }`);
    if (answer.refusals.length === 0) {
      const now = answer.data.e0[collection.payload];
      renew(collection.name, now);
      saved?.(open, now);
      return close();
    }
    fault = answer.refusals.map(one => one.message).join(' ');
    if (answer.refusals[0]?.code === 'PRECONDITION_FAILED') {
      seen = await readAgain(collection, row);
      renew(collection.name, seen);
      // It is what was wanted: an earlier save arrived, and its answer did not.
      if (input.kind !== 'relation' && write(input, seen[input.name]) === text) return close();
      fault = conflict(input, seen);
    }
  } catch (error) {
    fault = messageOf(error);
  }
  draft.value = { ...open, row: seen, busy: false, fault };
  return false;
}

/** What is read of a record that was written. */
export const selectionFor = (collection: Collection): string =>
  schema.value ? selectionOf(schema.value, collection, collections.value) : 'id _meta { version }';

async function readAgain(collection: Collection, row: Row): Promise<Row> {
  if (!collection.single) throw new Error('Someone else changed this record. Nothing was saved.');
  const query = `query ($id: ID!) { record: ${collection.single}(by: { id: $id }) { ${selectionFor(collection)} } }`;
  const { record } = await ask(query, { id: row.id });
  if (!record) throw new Error('Someone else deleted this record.');
  return record;
}

/** What somebody else made of the record, and what to do: from here on it is known, so a second save may write over it. */
const conflict = (input: Input, row: Row): string =>
  `Someone else changed this record. Nothing was saved. ${input.name} is ${
    shownValue(input, row[input.name]) || 'empty'
  } now: save again (Enter) to overwrite it, or discard (Escape) to keep it.`;

/** A value in a sentence; of a relation the related record, or how many there are. */
const shownValue = (input: Input, value: unknown): string =>
  input.kind === 'relation' && typeof value === 'object' && value
    ? input.many
      ? countOf(value)
      : summary(value)
    : write(input, value);
