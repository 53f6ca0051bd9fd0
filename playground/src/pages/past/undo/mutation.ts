//! The one mutation that undoes a commit. It begins with guards, which fail it if a record was written since it was
//! checked: `ifVersion` for a record that exists, and a bulk write with `maxAffected: 0` for records that must not. It
//! reverses the writes of triggers too, so it fires none.

import type { Operation } from '../../../api/http';
import type { Collection } from '../../../collection';
import { effectOf } from '../commits';
import type { Declarations } from './declarations';
import { type Link, linksNotIn } from './links';
import { type Present, referringTo } from './present';
import { oldDataOf } from './rewrite';
import { idsOf, RECORDS_MAX, type Written, type WrittenCollection } from './written';

/** The aliases of guards begin with this. */
export const GUARD = 'guard';

const bulk = (verb: string, { plural }: Collection) => `${verb}${plural.replace(/^./, char => char.toUpperCase())}`;

/** A value of strings, lists and objects as a GraphQL literal. Its strings are ids, which hold no quote. */
const literal = (value: object): string => JSON.stringify(value).replace(/"(\w+)":/g, '$1: ');

/** Each collection behind those that it refers to. In a cycle, optional references give way. */
function targetsFirst(declared: Declarations, parts: readonly WrittenCollection[]): WrittenCollection[] {
  const [left, ordered] = [[...parts], [] as WrittenCollection[]];
  const awaited = ({ collection }: WrittenCollection) =>
    declared
      .restoredFields(collection)
      .filter(({ type }) => type !== collection.name && left.some(other => other.collection.name === type));
  while (left.length > 0) {
    const free = left.findIndex(part => awaited(part).length === 0);
    const next = free >= 0 ? free : left.findIndex(part => awaited(part).every(field => !field.required));
    ordered.push(...left.splice(Math.max(0, next), 1));
  }
  return ordered;
}

/** The data of an update that makes or removes those of `links` that are a record's own. */
function relinking(verb: 'connect' | 'disconnect', links: readonly Link[], id: string): object {
  const data: Record<string, Record<string, object[]>> = {};
  for (const { relation, to } of links.filter(link => link.from === id))
    data[relation.field.name] = { [verb]: [...(data[relation.field.name]?.[verb] ?? []), { id: to.id }] };
  return data;
}

export function undoMutationOf(declared: Declarations, written: Written, present: Present): Operation {
  const fields: string[] = [];
  const add = (alias: string, field: string) => fields.push(`${alias}${fields.length}: ${field} { __typename }`);
  const guardAbsence = (collection: Collection, where: object) => {
    const { name, writes } = collection;
    if (!writes.update && !writes.delete)
      throw new Error(`The API of ${name} offers no write that could check its records.`);
    add(GUARD, `${bulk(writes.update ? 'update' : 'delete', collection)}(where: ${literal(where)}, maxAffected: 0)`);
  };
  const having = (effect: 'created' | 'deleted') =>
    targetsFirst(
      declared,
      written.parts.filter(part => idsOf(part, effect).length > 0),
    );
  const restore = ({ writes }: Collection, ids: readonly string[]) =>
    add('restore', `${writes.restore}(ids: ${literal(ids)}, version: "${written.version - 1}")`);

  for (const part of written.parts) {
    const { update } = part.collection.writes;
    for (const id of update ? idsOf(part, 'created', 'updated') : [])
      add(GUARD, `${update}(by: { id: "${id}" }, ifVersion: "${present.rows.get(id)?._meta.version}")`);
  }
  for (const part of having('deleted')) guardAbsence(part.collection, { id: { in: idsOf(part, 'deleted') } });

  for (const part of having('deleted')) restore(part.collection, idsOf(part, 'deleted'));
  // The deleted ones again, for their references and links to records that came back after them.
  for (const part of written.parts) {
    const ids = idsOf(part, 'updated', 'deleted');
    if (ids.length > 0 && part.collection.history) restore(part.collection, ids);
  }
  const variables: Record<string, unknown> = {};
  const parameters: string[] = [];
  const removed = linksNotIn(written.links.before, written.links.after);
  for (const { collection, records } of written.parts.filter(part => !part.collection.history)) {
    for (const record of records.filter(one => effectOf(one) === 'updated')) {
      const name = `data${parameters.length}`;
      variables[name] = oldDataOf(declared, collection, record, removed);
      parameters.push(`$${name}: ${collection.name}Update`);
      add('rewrite', `${collection.writes.update}(by: { id: "${record.id}" }, data: $${name})`);
    }
  }
  // A rewrite leaves the links that the commit added, and a restore also removes those of later commits.
  const added = linksNotIn(written.links.after, written.links.before);
  const later = linksNotIn(present.links, written.links.after);
  for (const part of written.parts) {
    const { history, writes } = part.collection;
    for (const id of idsOf(part, 'updated')) {
      const data = history ? relinking('connect', later, id) : relinking('disconnect', added, id);
      if (Object.keys(data).length > 0) add('relink', `${writes.update}(by: { id: "${id}" }, data: ${literal(data)})`);
    }
  }

  // The deletes must not cascade to a record that began to refer to theirs a moment ago.
  const created = having('created').reverse();
  for (const part of created) {
    for (const { type, field, rule } of declared.referrers(part.collection.name)) {
      const collection = declared.collections.find(one => one.name === type);
      const own = created.filter(one => one.collection === collection).flatMap(one => idsOf(one, 'created'));
      if (collection && rule !== 'RESTRICT') guardAbsence(collection, referringTo(field, idsOf(part, 'created'), own));
    }
  }
  for (const part of created) {
    const where = literal({ id: { in: idsOf(part, 'created') } });
    add('delete', `${bulk('delete', part.collection)}(where: ${where}, maxAffected: ${RECORDS_MAX})`);
  }
  const head = parameters.length > 0 ? `UndoCommit(${parameters.join(', ')})` : 'UndoCommit';
  return {
    query: `mutation ${head} @withoutTriggers {\n${fields.join('\n')}\n}`,
    variables: JSON.stringify(variables),
  };
}
