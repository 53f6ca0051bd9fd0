//! The operations that the Data page reads with: one page of a collection, always with a limit and a cursor.

import { type GraphQLSchema, getNamedType, isObjectType, parse } from 'graphql';
import type { Collection, Field } from '../../collection';
import { count, NAME_FIELDS, recordsOf } from '../../words';

export const PAGE = 50;
/** The server's largest page. */
export const PAGE_MAX = 1_000;
/** Up to so many records are scanned without a question, and the page says that it happened. */
export const SCAN_RECORDS_MAX = 5_000;
/** Relations that a row shows as a count each: more would read too much for a look. */
const COUNTS_MAX = 4;
/** Embedded values nest so deep at most. */
const DEPTH_MAX = 8;
/** So many words fit into a cell, so a match is in sight wherever it stands among them. */
const PASSAGE_WORDS = 6;

export interface Sort {
  field: string;
  descending: boolean;
}

/** Which records are listed, and in which order. */
export interface Listing {
  filter: string;
  /** The text of the argument `search`. */
  search?: string;
  sort?: Sort;
}

export const isNarrowed = ({ filter, search }: Listing): boolean => filter.trim() !== '' || search !== undefined;

/** The field that the records of a collection are called by, else the first text that they hold. */
export const nameFieldOf = (collection: Collection | undefined): string | undefined => {
  const scalars = collection?.fields.filter(field => field.kind === 'scalar' && !field.list) ?? [];
  const text = scalars.find(field => field.type === 'String')?.name;
  return NAME_FIELDS.find(name => scalars.some(field => field.name === name)) ?? text;
};

function valueSelection(schema: GraphQLSchema, type: string, depth: number): string {
  const found = schema.getType(type);
  if (!isObjectType(found) || depth > DEPTH_MAX) return '{ __typename }';
  const inner = Object.values(found.getFields()).map(field => {
    const named = getNamedType(field.type);
    if (!isObjectType(named)) return field.name;
    return named.getInterfaces().some(one => one.name === 'Node')
      ? `${field.name} { id }`
      : `${field.name} ${valueSelection(schema, named.name, depth + 1)}`;
  });
  return `{ ${inner.join(' ')} }`;
}

/** What names a related record. Without a collection, the relation has the type of a union or an interface. */
export const namingOf = (target: Collection | undefined): string =>
  target ? `id ${nameFieldOf(target) ?? ''}` : '... on Node { id }';

/** The fields of a collection as the grid selects them. With `counts` of 0, only those that its records store. */
export function selectionOf(
  schema: GraphQLSchema,
  collection: Collection,
  all: readonly Collection[],
  counts = COUNTS_MAX,
): string {
  let counted = 0;
  const select = (field: Field): string | undefined => {
    switch (field.kind) {
      case 'scalar':
      case 'enum':
        return field.name;
      case 'value':
        return `${field.name} ${valueSelection(schema, field.type, 1)}`;
      case 'reference': {
        if (field.isDerived) return `${field.name} { ${namingOf(all.find(one => one.name === field.type))} }`;
        const name = nameFieldOf(all.find(one => one.name === field.type));
        return `${field.name} { id ${name ?? ''} }`;
      }
      case 'many':
        counted += 1;
        return counted > counts ? undefined : `${field.name} { totalCount }`;
    }
  };
  // To count a computed list may take a walk over a whole tree.
  const derived = counts === 0 ? [] : collection.derived.filter(field => field.kind !== 'many');
  return `${[...collection.fields, ...derived].map(select).filter(Boolean).join(' ')} _meta { version }`;
}

/** Where a filter is wrong, as a sentence; nothing when it is a literal of the collection's filter language. */
export function filterFault(filter: string): string | undefined {
  if (filter.trim() === '') return undefined;
  if (!filter.trim().startsWith('{')) return 'Write a filter like { field: { eq: 1 } }.';
  try {
    parse(`{ a(where: ${filter}) }`, { noLocation: true });
    return undefined;
  } catch (error) {
    return `Invalid filter: ${error instanceof Error ? error.message.replace(/^Syntax Error: /, '') : error}`;
  }
}

/** Each word narrows the list, as a condition does, and the last one may not be typed to its end. */
export const searchArgument = (text: string): string =>
  `search: { text: ${JSON.stringify(text)}, words: ALL, prefix: true }`;

const argumentsOf = ({ filter, search, sort }: Listing): string[] => [
  ...(search ? [searchArgument(search)] : []),
  ...(filter.trim() ? [`where: ${filter.trim()}`] : []),
  ...(sort ? [`orderBy: [{ ${sort.field}: ${sort.descending ? 'DESC' : 'ASC'} }]`] : []),
];

/** An operation for the records between two cursors, without its keyword: it serves as a query and as a live query. */
export function rangeOperation(collection: Collection, selection: string, view: Listing, counts: boolean): string {
  const args = ['first: $first', 'after: $after', 'before: $before', ...argumentsOf(view)];
  const highlights = view.search ? ` highlights(words: ${PASSAGE_WORDS}) { field parts { text match } }` : '';
  const fields = `edges { cursor${highlights} node { ${selection} } } pageInfo { hasNextPage }${counts ? ' totalCount' : ''}`;
  return `Browse($first: Int, $after: String, $before: String) { ${collection.plural}(${args.join(', ')}) { ${fields} } }`;
}

/** A query for one page. The cursor is its only variable. */
export function pageQuery(collection: Collection, selection: string, listing: Listing, first = PAGE): string {
  const args = [`first: ${first}`, 'after: $after', ...argumentsOf(listing)];
  return `query Browse($after: String) { ${collection.plural}(${args.join(', ')}) { nodes { ${selection} } pageInfo { hasNextPage endCursor } } }`;
}

/** A filter for the records that lead to one, or to some, by a field: the other side of the relation that is looked at. */
export function filterBack(target: Collection, inverse: string | undefined, id: string | string[]): string | undefined {
  const back = target.fields.find(field => field.name === inverse);
  if (!back) return undefined;
  const inner = `{ id: { ${Array.isArray(id) ? 'in' : 'eq'}: ${JSON.stringify(id)} } }`;
  return back.kind === 'many' ? `{ ${back.name}: { some: ${inner} } }` : `{ ${back.name}: ${inner} }`;
}

/** The field that a filter begins with: what an index would have to begin with too. */
export const firstFieldOf = (filter: string): string | undefined => /^\{\s*(\w+)\s*:/.exec(filter.trim())?.[1];

interface Scan {
  collection: Collection;
  /** Whether it is the order that reads everything, and not the filter. */
  sorted: boolean;
  field?: string;
  /** The field has an index that does not lead there: to what stands within a text, for instance. */
  isIndexed: boolean;
}

/** Why somebody is asked before a view is read. */
export function tellScan({ collection, sorted, field, isIndexed }: Scan): string {
  const what = `${sorted ? 'Sorting' : 'Filtering'}${field ? ` by ${field}` : ''}`;
  const why = isIndexed || !field ? 'cannot use an index' : 'has no index';
  return `${what} ${why} and reads all ${recordsOf(collection)}: more than ${count(SCAN_RECORDS_MAX)} records.`;
}
