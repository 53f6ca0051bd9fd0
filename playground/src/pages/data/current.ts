//! The rows that an action works on. Only those in sight of a live grid follow the writes of others, so any others are
//! read again first.

import type { Collection } from '../../collection';
import type { Row } from '../../ui/Grid';
import { chunksOf } from '../past/rows';
import { again, found, readByIds, sight, trouble } from './browse';
import { editsById } from './edits';
import { liveness } from './live';
import { orHidden } from './missing';
import { PAGE_MAX } from './read';

/** Whether the user sees these rows as the page has them. Those of the past cannot change. */
export function areInSight(rows: readonly Row[]): boolean {
  const seen = new Set(found.value.rows.slice(sight.value.first, sight.value.end).map(row => row.id));
  return found.value.moment !== undefined || rows.every(row => seen.has(row.id) || isNew(row));
}

/** Whether a change can be made from these rows: a value that only seems to be stored already would be skipped. */
export function areCurrent(rows: readonly Row[]): boolean {
  const isFollowing = !trouble.value && ['live', 'polling'].includes(liveness.value.state);
  return areInSight(rows) && (isFollowing || found.value.moment !== undefined);
}

const isNew = (row: Row): boolean => editsById.value.get(row.id)?.kind === 'create';

/** The same records in the same order, with their present values. Fails with a sentence if one was deleted. */
export async function currentRows(collection: Collection, rows: readonly Row[]): Promise<readonly Row[]> {
  if (areCurrent(rows)) return rows;

  const now = new Map<string, Row>();
  const ids = rows.filter(row => !isNew(row)).map(row => row.id);
  for (const chunk of chunksOf(ids, PAGE_MAX))
    for (const [id, row] of await readByIds(collection, chunk)) now.set(id, row);

  if (now.size < ids.length) {
    void again();
    throw new Error(
      `Someone else has deleted some of these records${orHidden('them')}. Check the rows, and try again.`,
    );
  }
  return rows.map(row => now.get(row.id) ?? row);
}
