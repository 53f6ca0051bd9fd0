//! Records by their ids, in the present or at a moment.

import { dataOf } from '../../api/http';
import type { Collection } from '../../collection';
import { collections, schema } from '../../state/server';
import { type Row, summary } from '../../ui/Grid';
import { nameFieldOf, searchArgument, selectionOf } from '../data/read';
import { readAsOf } from './as-of';

/** Of one request: parsing the answer must not stall the page, even with 500 fields. */
const IDS_PER_READ = 100;

export function chunksOf<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
}

/** What a record is called in a sentence. */
export function recordName(collection: Collection, row: Row): string {
  const field = nameFieldOf(collection);
  return summary(field ? { id: row.id, [field]: row[field] } : { id: row.id });
}

interface Options {
  moment?: string;
  /** By default as the grid selects. */
  selection?: string;
  /** A filter that the records must match as well. */
  where?: string;
  /** Words that they must have. */
  search?: string;
  signal?: AbortSignal;
}

/** Those of the records that exist, by id. */
export async function loadRows(collection: Collection, ids: readonly string[], options: Options = {}) {
  const selection =
    options.selection ?? (schema.value ? selectionOf(schema.value, collection, collections.value) : 'id');
  const byId = '{ id: { in: $ids } }';
  const where = options.where ? `{ and: [${byId}, ${options.where}\n] }` : byId;
  const search = options.search ? `${searchArgument(options.search)}, ` : '';
  const query = `query Rows($ids: [ID!]!) { found: ${collection.plural}(first: ${IDS_PER_READ}, ${search}where: ${where}) { nodes { ${selection} } } }`;
  const rows = new Map<string, Row>();
  for (const chunk of chunksOf(ids, IDS_PER_READ)) {
    const operation = { query, variables: JSON.stringify({ ids: chunk }) };
    const { found } = dataOf(await readAsOf(operation, options.moment, { signal: options.signal }));
    for (const row of found.nodes) rows.set(row.id, row);
  }
  return rows;
}
