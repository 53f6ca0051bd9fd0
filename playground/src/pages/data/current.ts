//! The rows that an action works on. Only those in sight follow the writes of others, so the rest is read again first.

import type { Collection } from '../../collection';
import type { Row } from '../../ui/Grid';
import { chunksOf } from '../past/rows';
import { again, found, readByIds, sight } from './browse';
import { editsById } from './edits';
import { PAGE_MAX } from './read';

/** Whether the user sees these rows as the page has them. Those of the past cannot change. */
export function areInSight(rows: readonly Row[]): boolean {
  const seen = new Set(found.value.rows.slice(sight.value.first, sight.value.end).map(row => row.id));
  return found.value.moment !== undefined || rows.every(row => seen.has(row.id) || isNew(row));
}

const isNew = (row: Row): boolean => editsById.value.get(row.id)?.kind === 'create';

/** The same records in the same order, with their present values. Fails with a sentence if one was deleted. */
export async function currentRows(collection: Collection, rows: readonly Row[]): Promise<readonly Row[]> {
  if (areInSight(rows)) return rows;

  const now = new Map<string, Row>();
  const ids = rows.filter(row => !isNew(row)).map(row => row.id);
  for (const chunk of chunksOf(ids, PAGE_MAX))
    for (const [id, row] of await readByIds(collection, chunk)) now.set(id, row);

  if (now.size < ids.length) {
    void again();
    throw new Error('Someone else has deleted some of these records. Check the rows, and try again.');
  }
  return rows.map(row => now.get(row.id) ?? row);
}
