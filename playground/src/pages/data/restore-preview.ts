//! What a restore will write. It promises no value that the server decides when it commits.

import { type Collection, fieldNamed } from '../../collection';
import { shifted } from '../../moment';
import { collections } from '../../state/server';
import { type Difference, differencesOf, labelOfValue } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { serverNow } from '../past/as-of';
import { type Dependents, loadDependents } from './dependents';
import { loadCurrent, loadCurrentVersion, type Prolongation, type RestoreTarget } from './history';
import type { RestoreRules } from './rules';

/** What a restore meets. */
export interface Present {
  current: Row | null;
  now: string;
  /** The references of the old version whose target no longer exists. */
  dangling: string[];
  /** Of a deleted record, for those who can read the declared schema. */
  dependents?: Dependents;
}

export interface PreviewedField extends Difference {
  /** Stands in place of the new value, or explains it. */
  remark?: string;
}

interface Restore {
  collection: Collection;
  target: RestoreTarget;
  rules?: RestoreRules;
  prolongation?: Prolongation;
}

export async function loadPresent(collection: Collection, target: RestoreTarget, sdl: string): Promise<Present> {
  const { row } = target;
  const references = collection.fields.filter(({ name, kind }) => kind === 'reference' && row[name]?.id);
  const ifDangling = async ({ name, type }: { name: string; type: string }) => {
    const other = collections.value.find(one => one.name === type);
    const { id } = row[name];
    return other && id !== row.id && (await loadCurrentVersion(other, id)) === null ? [name] : [];
  };
  const [current, now, dangling] = await Promise.all([
    loadCurrent(collection, row.id),
    serverNow(),
    Promise.all(references.map(ifDangling)),
  ]);
  const dependents = current === null && sdl ? await loadDependents(sdl, collection, target) : undefined;
  return { current, now, dangling: dangling.flat(), dependents };
}

/** The fields that change, in the schema's order. Empty if the restore changes none. */
export function previewOf(restore: Restore, { current, dangling }: Present): PreviewedField[] {
  const { collection, target, rules, prolongation } = restore;
  const restored = { ...target.row };
  if (prolongation) {
    const { field, value } = prolongation;
    // The server omits trailing zeros, so the same time can be written in two ways.
    restored[field] = current?.[field] && shifted(current[field], 0) === value ? current[field] : value;
  }
  const differing = new Set(
    differencesOf(current, restored, name => fieldNamed(collection, name)).map(one => one.name),
  );
  const stamped = rules?.updatedAt ?? [];
  const rewritten = [...stamped, ...(prolongation ? [prolongation.field] : [])];
  const fields = collection.fields.filter(field => field.kind !== 'many');
  const isWritten =
    !current ||
    prolongation !== undefined ||
    fields.some(({ name }) => differing.has(name) && !stamped.includes(name) && !rules?.computed.has(name));
  if (!isWritten) return [];
  return fields.flatMap((field): PreviewedField[] => {
    const { name, type } = field;
    const remarked = (remark: string, after?: null) => [{ name, before: current?.[name], after, field, remark }];
    const inputs = rules?.computed.get(name);
    if (stamped.includes(name)) return remarked('the time of the restore');
    if (inputs?.some(input => rewritten.includes(input))) return remarked('computed anew');
    if (!differing.has(name)) return [];
    if (inputs && target.isInOldSchema) return remarked('computed anew');
    if (dangling.includes(name)) {
      const gone = `${labelOfValue(restored[name], field)} is gone`;
      if (rules?.onDelete(name) === 'SET_NULL') return remarked(gone, null);
      return remarked(rules ? `${gone}: restore it first` : gone);
    }
    // The API does not say why a field is in no input: it may be stamped, computed, or left alone for this caller.
    const isWritable = (current ? collection.update : collection.create).some(input => input.name === name);
    if (!rules && !isWritable && (current || type === 'DateTime')) return remarked('decided by the server');
    if (restored[name] === undefined) return remarked('not in the schema then');
    return [{ name, before: current?.[name], after: restored[name], field }];
  });
}
