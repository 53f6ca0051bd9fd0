//! What typing into a form makes of a pending change. It holds only the fields that were touched, and keeps the record
//! and the version at which the typing began.

import { messageOf } from '../../api/errors';
import type { Collection, Input } from '../../collection';
import { schema } from '../../state/server';
import type { Row } from '../../ui/Grid';
import { declared } from './browse';
import type { Cell, Edit } from './edits';
import { hasUnseen } from './rules';
import { asInput, patchOf, read, write } from './values';

export type Typed = Edit & { kind: 'create' | 'update' };

export const cellOf = (input: Input, value: unknown): Cell => ({
  text: write(input, value),
  empty: value === null || value === undefined,
});

/** An edit of a record that changes nothing yet. */
export const untouched = (collection: Collection, row: Row): Typed => ({
  kind: 'update',
  collection,
  id: row.id,
  version: row._meta.version,
  before: row,
  data: {},
});

/** Whether the page sees only a part of what an embedded value holds. */
export const isPartly = ({ fields }: Collection, { name, kind }: Input): boolean =>
  kind === 'value' && hasUnseen(declared.value, fields.find(one => one.name === name)?.type ?? '');

/** What a field held when the typing began. Of a relation it is nothing, for its text is what changes. */
function originalOf(edit: Typed, input: Input): unknown {
  if (edit.kind === 'create' || input.kind === 'relation') return undefined;
  const value = edit.before[input.name];
  return input.kind === 'value' ? asInput(schema.value?.getType(input.type), value) : value;
}

/** What the form shows in a field. */
export const cellIn = (edit: Typed, input: Input): Cell =>
  edit.typed?.[input.name] ?? cellOf(input, input.name in edit.data ? edit.data[input.name] : originalOf(edit, input));

const without = <T>(members: Record<string, T> = {}, name: string): Record<string, T> =>
  Object.fromEntries(Object.entries(members).filter(([other]) => other !== name));

/** The edit after one field was changed. A text that is no value replaces the field's last value by a fault. */
export function withCell(edit: Typed, input: Input, cell: Cell): Typed {
  const { name } = input;
  const data = without(edit.data, name);
  const faults = without(edit.faults, name);
  const merge = without(edit.kind === 'update' ? edit.merge : {}, name);
  const original = originalOf(edit, input);
  const was = cellOf(input, original);
  try {
    if (edit.kind === 'create' && cell.empty && input.required) throw new Error(`${name} is required.`);
    if (cell.text !== was.text || cell.empty !== was.empty) {
      data[name] = cell.empty ? null : read(input, cell.text);
      if (!cell.empty && !was.empty && isPartly(edit.collection, input)) merge[name] = patchOf(original, data[name]);
    }
  } catch (error) {
    faults[name] = messageOf(error);
  }
  return { ...edit, data, faults, typed: { ...edit.typed, [name]: cell }, ...(edit.kind === 'update' && { merge }) };
}
