//! What is said between the filter and the grid: why nothing is read, what a read costs, and what to do without records.

import type { Index } from '../../api/admin';
import { type Collection, fieldNamed } from '../../collection';
import { asOf } from '../../state/past';
import { isAdmin, isUnrestricted } from '../../state/session';
import { Prose } from '../../ui/Prose';
import { recordsOf } from '../../words';
import { again, browse, declared, found, served, trouble, type View, waiting } from './browse';
import { someOf } from './question';
import { firstFieldOf, isNarrowed, tellScan } from './read';
import { encryptedFields } from './rules';
import { filteredFields, indexedFields, keyFields } from './search';
import { type MissingIndex, suggestDirective, suggestIndex, suggestSearch } from './suggest-index';
import { type Query, show } from './view';

interface Props {
  collection: Collection;
  query: Query;
  view: View;
  indexes: Index[];
}

export function Notes({ collection, query, view, indexes }: Props) {
  const { warning, missing = [] } = served.value;
  const { unretained = [] } = found.value;
  const sorted = view.sort && !serves(indexes, view.collection, view.sort.field) ? view.sort.field : undefined;
  const first = sorted ?? firstFieldOf(query.where);
  const field = first && !['and', 'or', 'not'].includes(first) ? first : undefined;
  // What is looked for within a text, for instance, no index leads to.
  const isIndexed = field !== undefined && serves(indexes, view.collection, field) !== undefined;
  const isDerived = fieldNamed(collection, field ?? '')?.isDerived;
  const mayHelp = !isIndexed && !isDerived && !(sorted && encryptedFields(declared.value, view.collection).has(sorted));
  const mayAdd = isAdmin.value && !asOf.value;
  const trigrams = mayAdd ? trigramAdvice(missing, collection) : undefined;
  const suggest = mayAdd && !trigrams && field && mayHelp ? () => void suggestIndex(view.collection, field) : undefined;
  // The advice for a search has a note of its own.
  const isWorthSaying = waiting.value || query.where !== '' || sorted !== undefined;
  return (
    <>
      {trouble.value && (
        <p class="note bad-note">
          <span class="grow" role="alert">
            {trouble.value}
          </span>
          <button type="button" class="plain" onClick={() => void again()}>
            Try again
          </button>
        </p>
      )}
      {warning && isWorthSaying && !trouble.value && (
        <p class="note warn-note">
          <span class="grow">
            <b class="warn">⚠</b>{' '}
            {waiting.value ? (
              tellScan({ collection, sorted: sorted !== undefined, field, isIndexed })
            ) : (
              <Prose text={warning} />
            )}
          </span>
          {waiting.value && (
            <button type="button" class="plain" onClick={() => void browse(view, true)}>
              {sorted ? 'Sort' : 'Filter'} anyway
            </button>
          )}
          {waiting.value && (
            <button
              type="button"
              class="ghost"
              onClick={() => show(collection, { where: '', search: '', sort: undefined })}
            >
              Cancel
            </button>
          )}
          {suggest && (
            <button type="button" class="plain" onClick={suggest}>
              Add index on {field}
            </button>
          )}
          {trigrams && (
            <button type="button" class="plain" onClick={() => void suggestDirective(collection.name, trigrams)}>
              Add trigram index
            </button>
          )}
        </p>
      )}
      {query.isLost && (
        <p class="note warn-note">
          These records are not filtered. A filter or search that may contain encrypted values is not kept in a link or
          after a reload.
        </p>
      )}
      {unretained.length > 0 && (
        <p class="note muted">
          {someOf(unretained)} cannot be shown at this moment: the related records are not kept that long. Add @history
          to their collections to keep them from now on.
        </p>
      )}
      {query.search.trim() !== '' && !trouble.value && <SearchNote collection={collection} />}
    </>
  );
}

/** The directive, if the plan asks for an index of trigrams on this collection. */
const trigramAdvice = (missing: readonly MissingIndex[], { name }: Collection): string | undefined =>
  missing.find(({ type, directive }) => type === name && directive.includes('TRIGRAM'))?.directive;

const ALL = new Intl.ListFormat('en-GB', { type: 'conjunction' });
const ANY = new Intl.ListFormat('en-GB', { type: 'disjunction' });
/** More names do not fit into a line or two. */
const NAMED_MAX = 20;

/** Which fields a search reads, as a sentence. */
function tellSearched(collection: Collection): string {
  if (collection.isSearchable) {
    const keys = ANY.format([...keyFields(collection), 'id']);
    // At a moment before the index, the search is a filter.
    const past = asOf.value ? ' Before their index existed, it reads all texts and numbers.' : '';
    return `This search finds the words of ${ALL.format(indexedFields(collection))}, and a whole ${keys}.${past}`;
  }
  const fields = filteredFields(collection);
  const rest = fields.length > NAMED_MAX ? [`${fields.length - NAMED_MAX} more`] : [];
  return `This search reads ${ALL.format([...fields.slice(0, NAMED_MAX), ...rest])}.`;
}

/** The texts that an index could be added to. Under "View as", the API does not show all that is indexed. */
function indexable(collection: Collection): string[] {
  if (collection.isSearchable || !isAdmin.value || !isUnrestricted.value || asOf.value || !declared.value) return [];
  const encrypted = encryptedFields(declared.value, collection.name);
  return collection.fields.filter(one => one.type === 'String' && !encrypted.has(one.name)).map(one => one.name);
}

function SearchNote({ collection }: { collection: Collection }) {
  const texts = indexable(collection);
  return (
    <p class="note">
      <span class="grow muted">
        {tellSearched(collection)}
        {texts.length > 0 &&
          ` With an index, it ranks records by the words of ${someOf(texts)}, and reads only those and unique keys.`}
      </span>
      {texts.length > 0 && (
        <button type="button" class="plain" onClick={() => void suggestSearch(collection.name, texts)}>
          Add search index
        </button>
      )}
    </p>
  );
}

interface NothingProps {
  collection: Collection;
  view: View;
  importFile(): void;
  create?(): void;
}

/** What to do where there are no records. */
export function Nothing({ collection, view, importFile, create }: NothingProps) {
  const { of, rows, more } = found.value;
  if (of !== view.collection || rows.length > 0 || more || waiting.value || trouble.value) return null;
  if (isNarrowed(view))
    return (
      <p class="note muted">
        No {recordsOf(collection)} match this {view.search ? 'search' : 'filter'}.
      </p>
    );
  return (
    <p class="note">
      <span class="grow">
        No {recordsOf(collection)}{' '}
        {isUnrestricted.value ? (asOf.value ? 'at this moment' : 'yet') : 'are visible under the rules'}.
      </span>
      {create && (
        <>
          <button type="button" class="plain" onClick={create}>
            Add a record
          </button>
          {isUnrestricted.value && (
            <button type="button" class="plain" onClick={importFile}>
              Import a file
            </button>
          )}
        </>
      )}
    </p>
  );
}

/** The index of a collection that begins with a field. */
export const serves = (indexes: readonly Index[], collection: string, field: string): Index | undefined =>
  indexes.find(one => one.collection === collection && one.ready && one.fields[0] === field);
