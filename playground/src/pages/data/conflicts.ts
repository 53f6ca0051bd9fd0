//! Pending changes and what others wrote meanwhile. A change follows its record to a newer version if it touches none of
//! the fields that differ; otherwise the user decides.

import { computed, signal } from '@preact/signals';
import { dependsOnOthers, fieldNamed } from '../../collection';
import { type Difference, differencesOf } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { found, readByIds } from './browse';
import { drop, type Edit, edits, isCommitting, isNothing, isUnknown, putAll } from './edits';
import { cellIn, withCell, without } from './typing';

type OfRecord = Edit & { kind: 'update' | 'delete' };

export interface Conflict {
  edit: OfRecord;
  /** Null if the record is gone. */
  now: Row | null;
  differences: Difference[];
}

/** The records as a refused commit found them. */
const reread = signal<ReadonlyMap<string, Row | null>>(new Map());

export const isNewer = (row: Row, version: string): boolean => BigInt(row._meta.version) > BigInt(version);

const touches = (edit: OfRecord, name: string): boolean =>
  edit.kind === 'delete' || name in edit.data || name in (edit.faults ?? {});

/** Links are added and removed one by one, so those of others stay. */
const clashesOf = (edit: OfRecord, now: Row): Difference[] =>
  differencesOf(edit.before, now, name => fieldNamed(edit.collection, name)).filter(
    ({ name, field }) => !dependsOnOthers(field) && touches(edit, name),
  );

/** The same change of a newer version. A field that has the wanted value by now is no change any more. */
function rebased(edit: OfRecord, now: Row): OfRecord {
  const moved = { ...edit, before: now, version: now._meta.version };
  if (edit.kind === 'delete' || moved.kind === 'delete') return moved;
  const typed = Object.entries(edit.typed ?? {}).filter(([name]) => touches(edit, name));
  let next: OfRecord = { ...moved, typed: Object.fromEntries(typed) };
  for (const input of edit.collection.update)
    if (input.kind !== 'relation' && touches(edit, input.name))
      next = withCell(next as typeof moved, input, cellIn(edit, input)) as OfRecord;
  return next;
}

/** The edit on the given version of its record, if it can follow. */
export function followed<T extends Edit>(edit: T, now: Row): T {
  if (edit.kind === 'create' || !isNewer(now, edit.version) || clashesOf(edit, now).length > 0) return edit;
  return rebased(edit, now) as T;
}

const clashes = computed((): ReadonlyMap<string, Conflict> => {
  const all = new Map<string, Conflict>();
  if (edits.value.length === 0) return all;
  const listed = new Map(found.value.moment ? [] : found.value.rows.map(row => [row.id, row]));
  for (const edit of edits.value) {
    if (edit.kind === 'create') continue;
    const [shown, read] = [listed.get(edit.id), reread.value.get(edit.id)];
    const now = shown && !(read && isNewer(read, shown._meta.version)) ? shown : read;
    if (now === null) all.set(edit.id, { edit, now, differences: [] });
    else if (now && isNewer(now, edit.version)) {
      const differences = clashesOf(edit, now);
      if (differences.length > 0) all.set(edit.id, { edit, now, differences });
    }
  }
  return all;
});

/** By the id of their records. Until a commit has its response, a newer version may be its own. */
export const conflicts = computed(
  (): ReadonlyMap<string, Conflict> => (isCommitting.value || isUnknown.value ? new Map() : clashes.value),
);

/** After a refused commit: reads the records again, and answers whether a retry can pass. */
export async function merge(): Promise<boolean> {
  const list = edits.value.filter(edit => edit.kind !== 'create');
  const rows = new Map<string, Row | null>();
  try {
    for (const collection of new Set(list.map(edit => edit.collection))) {
      const ids = list.filter(edit => edit.collection === collection).map(edit => edit.id);
      const now = await readByIds(collection, ids);
      for (const id of ids) rows.set(id, now.get(id) ?? null);
    }
  } catch {
    // The refusal is shown as the server gave it.
    return false;
  }
  const before = edits.value;
  const next = before.map(edit => {
    const now = rows.get(edit.id);
    return now ? followed(edit, now) : edit;
  });
  reread.value = rows;
  const hasMoved = next.some((edit, at) => edit !== before[at]);
  if (hasMoved) edits.value = next.filter(edit => !isNothing(edit));
  return hasMoved && clashes.value.size === 0;
}

/** Forgets what a refused commit found: a deleted record may be restored. */
export function forgetReread(): void {
  reread.value = new Map();
}

/** Writes over what the others wrote, at the next commit. */
export const keepMine = (all: readonly Conflict[]): string | undefined =>
  putAll(all.flatMap(({ edit, now }) => (now ? rebased(edit, now) : [])));

/** Gives up the fields that clash, and keeps the rest of each change. */
export function keepTheirs(all: readonly Conflict[]): string | undefined {
  const kept: Edit[] = [];
  for (const { edit, now, differences } of all) {
    if (!now || edit.kind === 'delete') {
      drop(edit.id);
      continue;
    }
    let next = edit;
    for (const { name } of differences) {
      const [data, faults, merge] = [without(next.data, name), without(next.faults, name), without(next.merge, name)];
      next = { ...next, data, faults, merge };
    }
    kept.push(rebased(next, now));
  }
  return putAll(kept);
}
