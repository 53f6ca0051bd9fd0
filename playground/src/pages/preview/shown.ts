//! A preview as pages show it, with the names of the records that it refers to.

import type { GraphQLFault } from '../../api/errors';
import { type Operation, warningsOf } from '../../api/http';
import { executePreview, type Preview, type PreviewedChange } from '../../api/preview';
import { type Collection, fieldNamed } from '../../collection';
import { collections } from '../../state/server';
import { type Difference, differencesOf } from '../../ui/FieldDiff';
import { nameFieldOf } from '../data/read';
import { loadRows, recordName } from '../past/rows';

export interface Shown extends Preview {
  warnings: string[];
  /** By id. */
  names: ReadonlyMap<string, string>;
}

/** The server would refuse the mutation. */
export class PreviewRefused extends Error {
  constructor(readonly fault: GraphQLFault) {
    super(fault.message);
  }
}

/** Of each collection. Further records are shown by their ids. */
const NAMES_READ_MAX = 200;

export const collectionOf = (change: { collection: string }): Collection | undefined =>
  collections.value.find(one => one.name === change.collection);

export async function loadPreview(operation: Operation, signal?: AbortSignal): Promise<Shown> {
  const { errors, extensions } = (await executePreview(operation, signal)).body;
  if (errors?.[0]) throw new PreviewRefused(errors[0]);
  if (!extensions?.preview) throw new Error('The server sent no preview.');
  const names = await loadNames(extensions.preview, signal);
  return { ...extensions.preview, warnings: warningsOf(extensions), names };
}

async function loadNames({ changes }: Preview, signal?: AbortSignal): Promise<Map<string, string>> {
  const names = new Map<string, string>();
  const named = new Map<string, Set<string>>();
  const add = (type: string | undefined, id: string | undefined) =>
    type && id && named.set(type, (named.get(type) ?? new Set<string>()).add(id));
  for (const change of changes) {
    const [collection, record] = [collectionOf(change), change.before ?? change.after];
    if (!collection || !record) continue;
    const isUnnamed = change.provisional.includes(nameFieldOf(collection) ?? 'id') && !change.before;
    names.set(change.id, isUnnamed ? `new ${collection.name}` : recordName(collection, record));
    for (const { field, before, after } of rawDifferencesOf(change))
      if (field?.kind === 'reference') for (const value of [before, after]) add(field.type, idOf(value));
    for (const [name, { added, removed }] of Object.entries(change.links))
      for (const id of [...added, ...removed]) add(fieldNamed(collection, name)?.type, id);
  }
  for (const [type, ids] of named) {
    const collection = collectionOf({ collection: type });
    const field = nameFieldOf(collection);
    if (!collection || !field) continue;
    const unknown = [...ids].filter(id => !names.has(id)).slice(0, NAMES_READ_MAX);
    for (const [id, row] of await loadRows(collection, unknown, { selection: `id ${field}`, signal }))
      names.set(id, recordName(collection, row));
  }
  return names;
}

const idOf = (reference: unknown): string | undefined => (reference as { id?: string } | null | undefined)?.id;

function rawDifferencesOf(change: PreviewedChange): Difference[] {
  const collection = collectionOf(change);
  // A record that the write hides is still there.
  if (change.kind === 'UPDATED' && !(change.before && change.after)) return [];
  return differencesOf(change.before, change.after, name => collection && fieldNamed(collection, name));
}

/** The fields that get another value, with related records by their names. Provisional ones are among them. */
export function shownDifferencesOf({ names }: Shown, change: PreviewedChange): Difference[] {
  const named = (value: unknown) => {
    const id = idOf(value);
    return id === undefined ? value : { id, name: names.get(id) ?? id };
  };
  return rawDifferencesOf(change).map(one =>
    one.field?.kind === 'reference' ? { ...one, before: named(one.before), after: named(one.after) } : one,
  );
}

/** Enough for the previews that a user can have in mind. */
const SEEN_MAX = 20;
let seen: readonly string[] = [];

/** Notes that a preview was on the screen. The same writes have the same token in every preview. */
export function markSeen({ token }: Preview): void {
  seen = [token, ...seen.filter(one => one !== token)].slice(0, SEEN_MAX);
}

export const wasSeen = ({ token }: Preview): boolean => seen.includes(token);
