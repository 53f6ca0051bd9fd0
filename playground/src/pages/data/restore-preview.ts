//! What a restore meets, and the rows of its comparison.

import { type Collection, dependsOnOthers, fieldNamed } from '../../collection';
import { type Difference, differencesOf, labelOfValue } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { serverNow } from '../past/as-of';
import { type Shown, shownDifferencesOf } from '../preview/shown';
import { namesOf, PROVISIONAL } from '../preview/Writes';
import { type Dependents, loadDependents } from './dependents';
import { loadCurrent, type RestoreTarget } from './history';

export interface Present {
  current: Row | null;
  now: string;
  /** Of a deleted record, for those who can read the declared schema. */
  dependents?: Dependents;
}

export interface ComparedField extends Difference {
  /** Stands in place of the new value, or explains it. */
  remark?: string;
}

export async function loadPresent(collection: Collection, target: RestoreTarget, sdl: string): Promise<Present> {
  const [current, now] = await Promise.all([loadCurrent(collection, target.row.id), serverNow()]);
  const dependents = current === null && sdl ? await loadDependents(sdl, collection, target) : undefined;
  return { current, now, dependents };
}

/** What the server would change in the record whose old version is `old`. Empty if nothing. */
export function previewedFieldsOf(preview: Shown, old: Row): ComparedField[] {
  const change = preview.changes.find(one => one.id === old.id);
  if (!change) return [];
  const fields = shownDifferencesOf(preview, change).map((one): ComparedField => {
    if (change.provisional.includes(one.name)) return { ...one, after: undefined, remark: PROVISIONAL };
    const isGone = one.field?.kind === 'reference' && one.after === null && old[one.name] && !change.byTrigger;
    return isGone ? { ...one, remark: `${labelOfValue(old[one.name], one.field)} is gone` } : one;
  });
  const links = Object.entries(change.links).map(([name, { added, removed }]) => {
    const [before, after] = [removed, added].map(ids => (ids.length > 0 ? namesOf(preview, ids) : undefined));
    return {
      name,
      before,
      after,
      field: { name, kind: 'scalar' as const, type: 'String', list: false, required: false },
    };
  });
  return [...fields, ...links];
}

/** For callers without previews: how the old version differs from the current one. */
export const oldFieldsOf = (collection: Collection, old: Row, current: Row | null): ComparedField[] =>
  differencesOf(current, old, name => fieldNamed(collection, name)).filter(
    one => !dependsOnOthers(one.field) && one.after !== undefined,
  );
