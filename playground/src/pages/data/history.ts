//! Reads the versions of a record, and restores one.

import { ask, dataOf, execute, type Operation } from '../../api/http';
import { isStalePreview } from '../../api/preview';
import type { ChangeList, Collection } from '../../collection';
import { collections, schema } from '../../state/server';
import type { Row } from '../../ui/Grid';
import type { Records } from './dependents';
import { selectionOf } from './read';

export const VERSIONS_PAGE = 20;

export interface RecordVersion {
  kind: string;
  commit: { version: string; time: string };
  record: Row | null;
  previous: Row | null;
  changedLinks: string[];
}

/** A record as it was at a version. */
export interface RestoreTarget {
  row: Row;
  version: string;
}

/** The value that a restored record gets in its `@ttl` field. */
export interface Prolongation {
  field: string;
  value: string | null;
}

/** The server refused a restore because the record would expire at once. */
export class ExpiredVersion extends Error {}

/** The server refused a restore because it would write something else than its preview showed. */
export class StalePreview extends Error {}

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
      kind changedLinks commit { version time } record: ${history.record} { ...Fields } previous { ...Fields }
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

/** The version of the record as it is now; null if it does not exist. */
export async function loadCurrentVersion(collection: Collection, id: string): Promise<string | null> {
  const query = `query CurrentVersion($id: ID!) { found: ${collection.plural}(where: { id: { eq: $id } }, first: 1) { nodes { _meta { version } } } }`;
  return (await ask(query, { id })).found.nodes[0]?._meta.version ?? null;
}

/** Restores, prolongs and restores `along` in one transaction, so that nothing happens in between. */
export function restoreMutationOf(
  { name, writes }: Collection,
  { row, version }: RestoreTarget,
  prolongation?: Prolongation,
  along: readonly Records[] = [],
): Operation {
  const data = prolongation && { [prolongation.field]: prolongation.value };
  const others = along.map(
    ({ collection, ids }, at) =>
      `along${at}: ${collection.writes.restore}(ids: ${JSON.stringify(ids)}, version: $version) { affectedCount }`,
  );
  const query = `mutation Restore($id: ID!, $version: CommitVersion!${data ? `, $data: ${name}Update!` : ''}) {
    restored: ${writes.restore}(ids: [$id], version: $version) { affectedCount }
    ${data ? `${writes.update}(by: { id: $id }, data: $data) { __typename }` : ''}
    ${others.join('\n')}
  }`;
  return { query, variables: JSON.stringify({ id: row.id, version, data }) };
}

/** Sends the mutation of `restoreMutationOf`, and returns whether it changed the record. */
export async function restore(mutation: Operation): Promise<boolean> {
  const reply = await execute(mutation);
  const fault = reply.body.errors?.[0];
  if (isStalePreview(fault)) throw new StalePreview(fault?.message);
  const isOwn = !String(fault?.path?.[0]).startsWith('along');
  if (isOwn && fault?.extensions?.code === 'PRECONDITION_FAILED') throw new ExpiredVersion(fault.message);
  return dataOf(reply).restored.affectedCount > 0;
}
