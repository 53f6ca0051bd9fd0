//! What a restore will write. It promises no value that the server decides when it commits.

import type { Collection } from '../../collection';
import { shifted } from '../../moment';
import { collections } from '../../state/server';
import { type Difference, differencesOf, labelOfValue } from '../../ui/FieldDiff';
import type { Row } from '../../ui/Grid';
import { serverNow } from '../past/as-of';
import { loadCurrent, loadCurrentVersion, type Prolongation, type RestoreTarget } from './history';
import type { RestoreRules } from './rules';

/** What a restore meets. */
export interface Present {
  current: Row | null;
  now: string;
  /** The references of the old version whose target no longer exists. */
  dangling: string[];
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

export async function loadPresent(collection: Collection, row: Row): Promise<Present> {
  const references = collection.fields.filter(({ name, kind }) => kind === 'reference' && row[name]?.id);
  const ifDangling = async ({ name, type }: { name: string; type: string }) => {
    const target = collections.value.find(one => one.name === type);
    const { id } = row[name];
    return target && id !== row.id && (await loadCurrentVersion(target, id)) === null ? [name] : [];
  };
  const [current, now, dangling] = await Promise.all([
    loadCurrent(collection, row.id),
    serverNow(),
    Promise.all(references.map(ifDangling)),
  ]);
  return { current, now, dangling: dangling.flat() };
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
  const differing = new Set(differencesOf(current, restored).map(one => one.name));
  const stamped = rules?.updatedAt ?? [];
  const rewritten = [...stamped, ...(prolongation ? [prolongation.field] : [])];
  const fields = collection.fields.filter(field => field.kind !== 'many');
  const isWritten =
    !current ||
    prolongation !== undefined ||
    fields.some(({ name }) => differing.has(name) && !stamped.includes(name) && !rules?.computed.has(name));
  if (!isWritten) return [];
  return fields.flatMap(({ name, type }): PreviewedField[] => {
    const remarked = (remark: string, after?: null) => [{ name, before: current?.[name], after, remark }];
    const inputs = rules?.computed.get(name);
    if (stamped.includes(name)) return remarked('the time of the restore');
    if (inputs?.some(input => rewritten.includes(input))) return remarked('computed anew');
    if (!differing.has(name)) return [];
    if (inputs && target.isInOldSchema) return remarked('computed anew');
    if (dangling.includes(name)) {
      const gone = `${labelOfValue(restored[name])} is gone`;
      if (rules?.onDelete(name) === 'SET_NULL') return remarked(gone, null);
      return remarked(rules ? `${gone}: restore it first` : gone);
    }
    // The API does not say why a field is in no input: it may be stamped, computed, or left alone for this caller.
    const isWritable = (current ? collection.update : collection.create).some(input => input.name === name);
    if (!rules && !isWritable && (current || type === 'DateTime')) return remarked('decided by the server');
    if (restored[name] === undefined) return remarked('not in the schema then');
    return [{ name, before: current?.[name], after: restored[name] }];
  });
}
