//! Reads the versions of a record, and restores one.

import { ask } from '../../api/http';
import type { ChangeList, Collection } from '../../collection';
import { collections, schema } from '../../state/server';
import type { Row } from '../../ui/Grid';
import { selectionOf } from './read';

export const VERSIONS_PAGE = 20;

export interface RecordVersion {
  kind: string;
  commit: { version: string; time: string };
  record: Row | null;
  previous: Row | null;
}

/** A record as it was at a version. */
export interface RestoreTarget {
  row: Row;
  version: string;
}

const selection = (collection: Collection) =>
  schema.value ? selectionOf(schema.value, collection, collections.value, 0) : 'id';

/** Newest first; one more than a page if older versions exist. */
export async function loadVersions(
  collection: Collection,
  history: ChangeList,
  id: string,
  before?: string,
): Promise<RecordVersion[]> {
  const query = `query Versions($id: ID!, $before: CommitVersion) {
    versions: ${history.field}(by: { id: $id }, first: ${VERSIONS_PAGE + 1}, before: $before) {
      kind commit { version time } record: ${history.record} { ...Fields } previous { ...Fields }
    }
  }
  fragment Fields on ${collection.name} { ${selection(collection)} }`;
  return (await ask(query, { id, before })).versions;
}

/** The record as it is now; null if it does not exist. */
export async function loadCurrent(collection: Collection, id: string): Promise<Row | null> {
  const query = `query Current($id: ID!) { found: ${collection.plural}(where: { id: { eq: $id } }, first: 1) { nodes { ${selection(collection)} } } }`;
  return (await ask(query, { id })).found.nodes[0] ?? null;
}

export async function restore(collection: Collection, { row, version }: RestoreTarget): Promise<void> {
  const mutation = `mutation Restore($id: ID!, $version: CommitVersion!) { ${collection.writes.restore}(ids: [$id], version: $version) { affectedCount } }`;
  await ask(mutation, { id: row.id, version });
}
