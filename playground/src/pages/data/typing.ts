//! What typing into a cell or a form makes of a pending change. It holds only the fields that were touched, and keeps the record
//! and the version at which the typing began.

import { computed } from '@preact/signals';
import { messageOf } from '../../api/errors';
import { type Collection, fieldNamed, type Input } from '../../collection';
import { localTime, parseMoment } from '../../moment';
import { asOf, READ_ONLY } from '../../state/past';
import { schema } from '../../state/server';
import { isUnrestricted, session } from '../../state/session';
import type { Row } from '../../ui/Grid';
import { recordsOf } from '../../words';
import { declared } from './browse';
import type { Cell, Edit } from './edits';
import { hasUnseen } from './rules';
import { asInput, isObject, membersOf, patchOf, read, write } from './values';

export type Typed = Edit & { kind: 'create' | 'update' };

export const EMPTY: Cell = { text: '', empty: true };

/** A time is edited as the grid shows it, with as much of a fraction as it has. */
const timeToEdit = (moment: string): string => localTime(moment).replace(/\.?0+(Z?)$/, '$1');

export const cellOf = (input: Input, value: unknown): Cell => ({
  text:
    input.type === 'DateTime' && typeof value === 'string' && parseMoment(value)
      ? timeToEdit(value)
      : write(input, value),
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
export function isPartly(collection: Collection, { name, kind }: Input): boolean {
  if (kind !== 'value') return false;
  const type = fieldNamed(collection, name)?.type ?? '';
  const { sdl, types } = unseen.value;
  if (!types.has(type)) types.set(type, hasUnseen(sdl, type));
  return types.get(type) as boolean;
}

/** By type, for each declared schema: finding out parses all of it. */
const unseen = computed(() => ({ sdl: declared.value, types: new Map<string, boolean>() }));

export const isNullable = (collection: Collection, name: string): boolean => !fieldNamed(collection, name)?.required;

/** Why a field of existing records cannot be changed, as a sentence; nothing where it can. */
export function fixed(collection: Collection, name: string): string | undefined {
  if (asOf.value) return READ_ONLY;
  if (fieldNamed(collection, name)?.isDerived) return `${name} is computed from other records. It cannot be changed.`;
  if (!collection.writes.update) return `The API does not allow changing ${recordsOf(collection)}.`;
  const input = collection.update.find(one => one.name === name);
  if (!input && session.value && !isUnrestricted.value) return `${name} is read-only, or no rule allows changing it.`;
  if (!input) return `The database sets ${name}. It cannot be changed.`;
  return input.list && isPartly(collection, input)
    ? `${name} may have hidden or read-only members. An edit here would remove them.`
    : undefined;
}

/** What a field held when the typing began. Of a relation it is nothing, for its text is what changes. */
function originalOf(edit: Typed, input: Input): unknown {
  if (edit.kind === 'create' || input.kind === 'relation') return undefined;
  const value = edit.before[input.name];
  return input.kind === 'value' ? asInput(schema.value?.getType(input.type), value) : value;
}

/** What the form shows in a field. */
export const cellIn = (edit: Typed, input: Input): Cell =>
  edit.typed?.[input.name] ?? cellOf(input, input.name in edit.data ? edit.data[input.name] : originalOf(edit, input));

export const without = <T>(members: Record<string, T> = {}, name: string): Record<string, T> =>
  Object.fromEntries(Object.entries(members).filter(([other]) => other !== name));

/** A patch may leave out what a whole value must have. */
function requireMembers(input: Input, value: unknown): void {
  if (input.kind !== 'value') return;
  for (const one of [value].flat().filter(isObject)) {
    for (const member of membersOf(input)) {
      const name = `${input.name}.${member.name}`;
      if (member.required && one[member.name] === undefined) throw new Error(`${name} is required.`);
      requireMembers({ ...member, name }, one[member.name]);
    }
  }
}

/** The edit after one field was changed. A text that is no value replaces the field's last value by a fault. */
export function withCell(edit: Typed, input: Input, cell: Cell): Typed {
  const { name } = input;
  const data = without(edit.data, name);
  const faults = without(edit.faults, name);
  const merge = without(edit.kind === 'update' ? edit.merge : {}, name);
  const original = originalOf(edit, input);
  const was = cellOf(input, original);
  try {
    if (cell.name) throw new Error(`${name} has no record for ${JSON.stringify(cell.name)} yet. Choose one.`);
    if (edit.kind === 'create' && cell.empty && input.required) throw new Error(`${name} is required.`);
    if (cell.text !== was.text || cell.empty !== was.empty) {
      if (cell.empty && !isNullable(edit.collection, name)) throw new Error(`${name} is required.`);
      const value = cell.empty ? null : read(input, cell.text);
      const isPatch = !cell.empty && !was.empty && isPartly(edit.collection, input);
      if (!cell.empty && !isPatch) requireMembers(input, value);
      data[name] = value;
      if (isPatch) merge[name] = patchOf(original, value);
    }
  } catch (error) {
    faults[name] = messageOf(error);
  }
  return { ...edit, data, faults, typed: { ...edit.typed, [name]: cell }, ...(edit.kind === 'update' && { merge }) };
}
