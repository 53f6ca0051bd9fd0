//! How the rows of a moment differ from those of another state, as marks for the grid.

import { type Collection, fieldNamed } from '../../collection';
import { differencesOf, labelsOf } from '../../ui/FieldDiff';
import type { Mark, Row } from '../../ui/Grid';
import { orHidden } from '../data/missing';

/** What the rows are compared with: the present, or the state before the chosen commit. */
export type Baseline = 'now' | 'before';

export interface RowComparison {
  mark: Mark;
  cells: ReadonlyMap<string, Mark>;
}

const TITLE_CHARS_MAX = 200;
/** A longer value would not fit beside the cell's own. */
const NOTE_CHARS_MAX = 12;

/** `other` is the record in the baseline, if it exists there. Undefined if they do not differ. */
export function compareRow(
  collection: Collection,
  baseline: Baseline,
  row: Row,
  other: Row | undefined,
): RowComparison | undefined {
  const isNow = baseline === 'now';
  const cells = new Map<string, Mark>();
  if (!other)
    return {
      mark: isNow
        ? { kind: 'deleted', title: `Deleted since${orHidden()}` }
        : { kind: 'added', title: 'Created by this commit' },
      cells,
    };
  for (const difference of differencesOf(row, other, name => fieldNamed(collection, name))) {
    // One of the two schemas lacks the field.
    if (difference.before === undefined || difference.after === undefined) continue;
    const text = difference.field?.kind === 'many' ? (difference.after as Row).totalCount : labelsOf(difference)[1];
    const title = `${isNow ? 'Now' : 'Before'}: ${String(text).slice(0, TITLE_CHARS_MAX)}`;
    const note = String(text).length <= NOTE_CHARS_MAX ? `${isNow ? '→' : 'was'} ${text}` : undefined;
    cells.set(difference.name, { kind: 'changed', title, note });
  }
  const title = isNow ? 'Changed since' : 'Changed by this commit';
  return cells.size > 0 ? { mark: { kind: 'changed', title }, cells } : undefined;
}

export const DELETED_BY_COMMIT: RowComparison = {
  mark: { kind: 'deleted', title: 'Deleted by this commit' },
  cells: new Map(),
};

const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** The server orders ids by the bytes that they encode. */
function compareIds(a: string, b: string): number {
  let at = 0;
  while (at < a.length - 1 && a[at] === b[at]) at += 1;
  return BASE64URL.indexOf(a.charAt(at)) - BASE64URL.indexOf(b.charAt(at));
}

/** Puts deleted rows where they stood if the rows are in the order of their ids, and first otherwise. */
export function withDeleted(rows: readonly Row[], deleted: readonly Row[], isSorted: boolean): readonly Row[] {
  if (deleted.length === 0) return rows;
  const all = [...deleted, ...rows];
  return isSorted ? all : all.sort((a, b) => compareIds(a.id, b.id));
}
