//! What the grid shows, as the address holds it: `#/data/Product?where=…&search=…&orderBy=-price`.

import type { Collection } from '../../collection';
import { parse, replace } from '../../router';
import type { View } from './browse';
import { clausesOf, whereOf } from './clauses';
import type { Sort } from './read';
import { ID, searchFilter } from './search';

export interface Query {
  where: string;
  search: string;
  sort?: Sort;
}

export function queryOf(parameters: URLSearchParams): Query {
  const order = parameters.get('orderBy');
  return {
    where: parameters.get('where') ?? '',
    search: parameters.get('search') ?? '',
    sort: order ? { field: order.replace(/^-/, ''), descending: order.startsWith('-') } : undefined,
  };
}

/**
 * Where words are indexed, the search is the argument `search`. Elsewhere, and for an id, it is one more condition. A filter
 * that does not parse is refused as it is.
 */
export function viewOf(collection: Collection, { where, search, sort }: Query): View {
  const word = search.trim();
  if (word && collection.isSearchable && !ID.test(word))
    return { collection: collection.name, filter: where, search: word, sort };
  return { collection: collection.name, filter: word ? narrowed(where, searchFilter(collection, word)) : where, sort };
}

/** A filter with one more condition, unless it does not parse. */
export function narrowed(where: string, condition: string): string {
  const own = clausesOf(where);
  return own ? whereOf([...own, ...(clausesOf(condition) ?? [])]) : where;
}

const currentQuery = (): Query => queryOf(parse(location.hash).parameters);

/** Changes parts of the query in the address. */
export function show(collection: Collection, changes: Partial<Query>): void {
  const { where, search, sort } = { ...currentQuery(), ...changes };
  replace('data', collection.name, {
    ...(where.trim() && { where: where.trim() }),
    ...(search.trim() && { search }),
    ...(sort && { orderBy: `${sort.descending ? '-' : ''}${sort.field}` }),
  });
}

/** Adds a condition, or puts it in place of the one with this index. */
export function addFilter(collection: Collection, filter: string, at?: number): void {
  const old = clausesOf(currentQuery().where) ?? [];
  const added = (clausesOf(filter) ?? []).filter(
    one => !old.some((other, place) => place !== at && other.text === one.text),
  );
  show(collection, { where: whereOf(at === undefined ? [...old, ...added] : old.toSpliced(at, 1, ...added)) });
}
