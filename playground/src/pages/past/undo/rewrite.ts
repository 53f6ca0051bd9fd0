//! A collection without `@history` has no restore, but it keeps its recent past. Its updates are undone by writing the old
//! values again.

import type { Collection } from '../../../collection';
import { schema } from '../../../state/server';
import { type Difference, differencesOf } from '../../../ui/FieldDiff';
import type { Row } from '../../../ui/Grid';
import { asInput } from '../../data/values';
import type { Declarations } from './declarations';
import type { Link } from './links';
import type { WrittenCollection, WrittenRecord } from './written';

/** The restored fields in which two versions of a record differ. */
export function restoredDifferences(
  declared: Declarations,
  collection: Collection,
  from?: Row,
  to?: Row,
): Difference[] {
  const fields = new Map(declared.restoredFields(collection).map(field => [field.name, field]));
  return differencesOf(from, to, name => fields.get(name)).filter(one => one.field);
}

/** Why writing the old values would not be exact; undefined if it would. */
export function rewriteFault(declared: Declarations, { collection, records }: WrittenCollection): string | undefined {
  if (declared.hasHiddenValues(collection)) return 'the old values of its hidden fields cannot be read';
  for (const { before, after } of records) {
    if (!before || !after) continue;
    const newer = declared.restoredFields(collection).find(field => !(field.name in before));
    if (newer) return `its field ${newer.name} was added or renamed later`;
    for (const { name, field, after: old } of restoredDifferences(declared, collection, after, before)) {
      if (field?.isFile && old) return `only a restore can bring back the file of ${name}`;
      if (!collection.update.some(input => input.name === name)) return `its field ${name} cannot be written`;
      if (declared.isOneToOne(collection, name)) return `writing ${name} could take it from another record`;
    }
  }
  return undefined;
}

/** The data of an update that brings back a record's old values, and those of the `removed` links that were its own. */
export function oldDataOf(
  declared: Declarations,
  collection: Collection,
  { id, before, after }: WrittenRecord,
  removed: readonly Link[],
): Record<string, unknown> {
  const data: Record<string, unknown> = {};
  for (const { name, field, after: old } of restoredDifferences(declared, collection, after, before)) {
    const input = collection.update.find(one => one.name === name);
    if (field?.kind === 'reference') data[name] = old ? { connect: { id: (old as Row).id } } : { disconnect: true };
    else data[name] = input?.kind === 'value' ? asInput(schema.value?.getType(input.type), old) : old;
  }
  const own = removed.filter(link => link.from === id);
  for (const relation of new Set(own.map(link => link.relation)))
    data[relation.field.name] = {
      connect: own.filter(one => one.relation === relation).map(one => ({ id: one.to.id })),
    };
  return data;
}
