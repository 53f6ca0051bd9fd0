//! The many-to-many links of some records. Change streams name relations but not their links, so they are read at two versions and compared.

import { dataOf } from '../../../api/http';
import type { Row } from '../../../ui/Grid';
import { nameFieldOf } from '../../data/read';
import { executeAsOf } from '../as-of';
import { chunksOf } from '../rows';
import type { Declarations, Relation } from './declarations';
import type { WrittenCollection } from './written';

export interface Link {
  relation: Relation;
  /** The id of the record that has the relation's field. */
  from: string;
  to: Row;
}

/** Their product stays within the cost limit of a query. */
const LINKS_PER_RECORD_MAX = 1_000;
const RECORDS_PER_READ = 500;

export const keyOfLink = ({ relation, from, to }: Link): string => `${from} ${relation.field.name} ${to.id}`;

/** Those of `links` that `others` lacks. */
export function linksNotIn(links: readonly Link[], others: readonly Link[]): Link[] {
  const keys = new Set(others.map(keyOfLink));
  return links.filter(link => !keys.has(keyOfLink(link)));
}

export async function loadLinks(declared: Declarations, parts: readonly WrittenCollection[], version?: number) {
  const links = new Map<string, Link>();
  for (const { collection, records } of parts) {
    for (const relation of declared.relations) {
      const { owner, field, hasInverse } = relation;
      const name = nameFieldOf(declared.collections.find(one => one.name === field.type)) ?? '';
      const read = async (where: string, within: string) => {
        const nested = `to: ${field.name}(first: ${LINKS_PER_RECORD_MAX}${within}) { nodes { id ${name} } pageInfo { hasNextPage } }`;
        const query = `query Links($ids: [ID!]!) { found: ${owner.plural}(first: ${RECORDS_PER_READ}, where: ${where}) { nodes { id ${nested} } pageInfo { hasNextPage } } }`;
        for (const chunk of chunksOf(records, RECORDS_PER_READ)) {
          const variables = JSON.stringify({ ids: chunk.map(one => one.id) });
          const { found } = dataOf(await executeAsOf({ query, variables }, version?.toString()));
          if ([found, ...found.nodes.map((row: Row) => row.to)].some(page => page.pageInfo.hasNextPage))
            throw new Error(`${owner.name}.${field.name} has too many links to compare.`);
          for (const row of found.nodes)
            for (const to of row.to.nodes)
              links.set(keyOfLink({ relation, from: row.id, to }), { relation, from: row.id, to });
        }
      };
      const among = '{ id: { in: $ids } }';
      if (owner === collection) await read(among, '');
      // A restore also brings back the links that only the other collection has a field for.
      if (!hasInverse && field.type === collection.name)
        await read(`{ ${field.name}: { some: ${among} } }`, `, where: ${among}`);
    }
  }
  return [...links.values()];
}
