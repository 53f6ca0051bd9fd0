//! What has become of the records that a commit wrote, and of those around them.

import { type GraphQLSchema, getNamedType, isObjectType } from 'graphql';
import { ask } from '../../../api/http';
import type { Collection } from '../../../collection';
import { schema } from '../../../state/server';
import type { Row } from '../../../ui/Grid';
import { nameFieldOf } from '../../data/read';
import { chunksOf } from '../rows';
import type { Declarations } from './declarations';
import { type Link, loadLinks } from './links';
import { idsOf, loadRecords, RECORDS_MAX, type Written } from './written';

export interface Present {
  /** The written records that exist, by id. */
  rows: ReadonlyMap<string, Row>;
  links: readonly Link[];
  /** The records that the old versions refer or link to, and that neither exist nor come back with the undo. */
  missing: readonly { from: string; to: Row }[];
  /** Other records that refer to one that the commit created. */
  referrers: readonly { collection: Collection; row: Row; target: string }[];
}

/** One is enough to refuse; a few tell the user what to do. */
const REFERRERS_MAX = 5;

export async function loadPresent(declared: Declarations, written: Written): Promise<Present> {
  const rows = new Map<string, Row>();
  for (const part of written.parts)
    for (const [id, row] of await loadRecords(part.collection, idsOf(part))) rows.set(id, row);
  const [links, missing, referrers] = await Promise.all([
    loadLinks(declared, written.parts),
    loadMissing(declared, written),
    loadReferrers(declared, written),
  ]);
  return { rows, links, missing, referrers };
}

/** The records that a value of a type refers to, also from within embedded values. */
function targetsIn(api: GraphQLSchema, typeName: string, value: unknown): Row[] {
  const type = api.getType(typeName);
  if (!isObjectType(type) || !value) return [];
  if (Array.isArray(value)) return value.flatMap(one => targetsIn(api, typeName, one));
  if (type.getInterfaces().some(one => one.name === 'Node')) return [value as Row];
  return Object.values(type.getFields()).flatMap(field =>
    targetsIn(api, getNamedType(field.type).name, (value as Row)[field.name]),
  );
}

async function loadMissing(declared: Declarations, { parts, links }: Written): Promise<Present['missing']> {
  const api = schema.value as GraphQLSchema;
  const references = parts.flatMap(({ collection, records }) =>
    records.flatMap(({ id, before }) =>
      declared
        .restoredFields(collection)
        .flatMap(field => targetsIn(api, field.type, before?.[field.name]).map(to => ({ from: id, to }))),
    ),
  );
  const kept = new Set(links.after.map(link => `${link.from} ${link.to.id}`));
  const removed = links.before.filter(link => !kept.has(`${link.from} ${link.to.id}`));
  const needed = [
    ...references,
    ...removed.flatMap(({ from, to }) => [
      { from, to },
      { from: to.id, to: { id: from } },
    ]),
  ];
  const present = new Set(parts.flatMap(part => idsOf(part, 'deleted')));
  for (const ids of chunksOf([...new Set(needed.map(one => one.to.id))], RECORDS_MAX)) {
    const { nodes } = await ask('query Existing($ids: [ID!]!) { nodes(ids: $ids) { id } }', { ids });
    for (const node of nodes) if (node) present.add(node.id);
  }
  return needed.filter(one => !present.has(one.to.id));
}

async function loadReferrers(declared: Declarations, { parts }: Written): Promise<Present['referrers']> {
  const referrers: Present['referrers'][number][] = [];
  for (const part of parts) {
    const ids = idsOf(part, 'created');
    for (const { type, field } of ids.length > 0 ? declared.referrers(part.collection.name) : []) {
      const collection = declared.collections.find(one => one.name === type);
      if (!collection) throw new Error(`${type} refers to ${part.collection.name}, and the API cannot list it.`);
      const own = parts.filter(one => one.collection === collection).flatMap(one => idsOf(one));
      const { found } = await ask(
        `query Referrers($where: ${type}Where) { found: ${collection.plural}(first: ${REFERRERS_MAX}, where: $where) {
          nodes { id ${nameFieldOf(collection) ?? ''} target: ${field} { id } _meta { version } } } }`,
        { where: referringTo(field, ids, own) },
      );
      for (const { target, ...row } of found.nodes) referrers.push({ collection, row, target: target.id });
    }
  }
  return referrers;
}

/** A filter for the records that refer to one of `ids`, but for those in `except`. */
export const referringTo = (field: string, ids: readonly string[], except: readonly string[]) => ({
  [field]: { id: { in: ids } },
  ...(except.length > 0 && { id: { notIn: except } }),
});
