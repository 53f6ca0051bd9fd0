//! What one commit wrote, in all collections. Every collection is asked: a mutation can write any of them.

import type { Collection } from '../../../collection';
import { collections, schema } from '../../../state/server';
import type { Row } from '../../../ui/Grid';
import { count } from '../../../words';
import { selectionOf } from '../../data/read';
import { type Change, type Effect, effectOf, messagesOf, TooOld } from '../commits';
import { loadRows } from '../rows';
import type { Declarations } from './declarations';
import { type Link, loadLinks } from './links';

/** One page, which is also what one restore takes. */
export const RECORDS_MAX = 1_000;

export interface WrittenRecord extends Change {
  before?: Row;
  after?: Row;
}

export interface WrittenCollection {
  collection: Collection;
  records: WrittenRecord[];
}

export interface Written {
  version: number;
  parts: WrittenCollection[];
  /** The many-to-many links of those records. A link is only ever changed by a write of one of its ends. */
  links: { before: Link[]; after: Link[] };
  /** The collections that do not remember the commit's time. */
  unknown: string[];
}

export const idsOf = ({ records }: WrittenCollection, ...effects: Effect[]): string[] =>
  records.filter(one => effects.length === 0 || effects.includes(effectOf(one))).map(one => one.id);

/** The records without the counts of their relations. */
export const loadRecords = (collection: Collection, ids: readonly string[], version?: number) =>
  loadRows(collection, ids, {
    moment: version?.toString(),
    selection: schema.value && selectionOf(schema.value, collection, collections.value, 0),
  });

export async function loadWritten(
  declared: Declarations,
  version: number,
  signal: AbortSignal,
  onProgress: (collections: number) => void,
): Promise<Written> {
  const written: Written = { version, parts: [], links: { before: [], after: [] }, unknown: [] };
  for (const [at, collection] of declared.collections.entries()) {
    onProgress(at);
    const changes = await changesAt(collection, version, signal);
    if (!changes) written.unknown.push(collection.name);
    else if (changes.length > 0) written.parts.push({ collection, records: changes });
  }
  const size = written.parts.reduce((sum, part) => sum + part.records.length, 0);
  if (size > RECORDS_MAX)
    throw new Error(`It wrote ${count(size)} records, and an undo takes at most ${count(RECORDS_MAX)}.`);
  // Their relations may lead to what is no longer kept.
  if (written.unknown.length > 0) return written;
  for (const part of written.parts) {
    const [before, after] = await Promise.all([
      loadRecords(part.collection, idsOf(part, 'updated', 'deleted'), version - 1),
      loadRecords(part.collection, idsOf(part, 'updated', 'created'), version),
    ]);
    part.records = part.records.map(one => ({ ...one, before: before.get(one.id), after: after.get(one.id) }));
  }
  const [before, after] = await Promise.all([
    loadLinks(declared, written.parts, version - 1),
    loadLinks(declared, written.parts, version),
  ]);
  return { ...written, links: { before, after } };
}

/** Undefined if the collection's changes do not reach back that far. */
async function changesAt(collection: Collection, version: number, signal: AbortSignal): Promise<Change[] | undefined> {
  try {
    const { commits, through } = await messagesOf(collection, signal)(version - 1);
    if (through < version) throw new Error(`The changes of ${collection.name} did not reach this commit.`);
    return commits.find(commit => commit.version === version)?.changes ?? [];
  } catch (error) {
    if (error instanceof TooOld) return undefined;
    throw error;
  }
}
