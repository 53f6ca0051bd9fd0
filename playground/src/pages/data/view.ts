//! What the grid shows, as the address holds it: `#/data/Product?where=…&search=…&orderBy=-price`.
//! A filter or a search that may hold an encrypted value stays in memory, and so out of the browser's history.

import type { Collection } from '../../collection';
import { conceal, parse, replace } from '../../router';
import { declared, type View } from './browse';
import { clausesOf, whereOf } from './clauses';
import type { Sort } from './read';
import { namesEncrypted, touchesEncrypted } from './rules';
import { ID, searchFilter } from './search';

export interface Query {
  where: string;
  search: string;
  sort?: Sort;
  /** The address stands for a filter or a search that only an earlier page had in memory. */
  isLost?: boolean;
}

export function queryOf(parameters: URLSearchParams): Query {
  const order = parameters.get('orderBy');
  return {
    where: parameters.get('where') ?? '',
    search: parameters.get('search') ?? '',
    sort: order ? { field: order.replace(/^-/, ''), descending: order.startsWith('-') } : undefined,
    isLost: parameters.has('concealed'),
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

/** Only admins can read the declared schema. Without it, any field may be encrypted. */
export function isSecret({ name }: Collection, { where, search }: Query): boolean {
  if (where.trim() === '' && search.trim() === '') return false;
  if (declared.value === '' || namesEncrypted(declared.value, where)) return true;
  const hasFreeText = search.trim() !== '' || !clausesOf(where);
  return hasFreeText && touchesEncrypted(declared.value, name);
}

/** Changes parts of the query in the address. */
export function show(collection: Collection, changes: Partial<Query>): void {
  const { where, search, sort } = { ...currentQuery(), ...changes };
  const conditions = { ...(where.trim() && { where: where.trim() }), ...(search.trim() && { search }) };
  replace('data', collection.name, {
    ...(isSecret(collection, { where, search }) ? conceal(conditions) : conditions),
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
