//! Above the grid: the search, the filter as chips and as the `where` that they make, and what can be done with records.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Collection } from '../../collection';
import { asOf } from '../../state/past';
import { schema } from '../../state/server';
import { isUnrestricted } from '../../state/session';
import type { Anchor } from '../../ui/Popover';
import { recordsOf } from '../../words';
import { UseInAppButton } from '../app/UseInAppButton';
import { TimeTravelButton } from '../past/TimeTravel';
import type { View } from './browse';
import { ConditionForm } from './ConditionForm';
import { clausesOf, whereOf } from './clauses';
import { type Condition, conditionOf, exampleOf, subjectsOf, wordsOf } from './conditions';
import { Filter } from './Filter';
import { layoutOf } from './layout';
import { isNarrowed, searchArgument } from './read';
import { isSecret, type Query, show } from './view';

interface Props {
  collection: Collection;
  query: Query;
  view: View;
  open(dialog: 'import' | 'export' | 'columns'): void;
  create?(): void;
}

export function Toolbar({ collection, query, view, open, create }: Props) {
  const subjects = useMemo(() => subjectsOf(collection), [collection]);
  const [form, setForm] = useState<{ at: Anchor; changed?: { condition: Condition; index: number } }>();
  const [moves, setMoves] = useState(0);
  const adder = useRef<HTMLButtonElement>(null);
  const clauses = clausesOf(query.where) ?? [];
  const hidden = layoutOf(collection).hidden.length;
  const typed = useRef(view.filter);
  useEffect(() => {
    typed.current = view.filter;
  }, [view.filter]);
  // What is written here is the whole filter; a mere word is a search.
  const apply = () => {
    const text = typed.current.trim();
    if (text === view.filter) return;
    if (text === '' || text.startsWith('{')) return show(collection, { where: text, search: view.search ?? '' });
    show(collection, { where: '', search: text });
    if (!collection.isSearchable) return;
    // No filter takes the place of the word, so it moves to the search.
    typed.current = '';
    setMoves(moves + 1);
    document.querySelector<HTMLElement>('.records-bar .search')?.focus();
  };
  return (
    <>
      <div class="bar wraps records-bar">
        <Search collection={collection} value={query.search} />
        {clauses.map((clause, index) => {
          const { path, operator, value } = wordsOf(clause);
          const condition = conditionOf(clause, subjects);
          return (
            <span key={clause.text} class="filter-chip">
              <button
                type="button"
                title={clause.text}
                onClick={({ currentTarget }) =>
                  condition
                    ? setForm({ at: currentTarget.getBoundingClientRect(), changed: { condition, index } })
                    : document.querySelector<HTMLElement>('.where .cm-content')?.focus()
                }
              >
                <b>{path}</b> {operator} <bdi class="mono">{value}</bdi>
              </button>
              <button
                type="button"
                aria-label={`Remove the condition on ${path}`}
                onClick={() => {
                  show(collection, { where: whereOf(clauses.toSpliced(index, 1)) });
                  adder.current?.focus();
                }}
              >
                ×
              </button>
            </span>
          );
        })}
        {subjects.length > 0 && (
          <button
            ref={adder}
            type="button"
            class="ghost"
            aria-haspopup="dialog"
            onClick={event => setForm({ at: event.currentTarget.getBoundingClientRect() })}
          >
            + Add filter
          </button>
        )}
        <span class="actions">
          <button type="button" class="ghost" onClick={() => open('columns')}>
            Columns{hidden > 0 && ` (${hidden} hidden)`}
          </button>
          {create && isUnrestricted.value && (
            <button type="button" class="ghost" onClick={() => open('import')}>
              Import
            </button>
          )}
          {isUnrestricted.value && !asOf.value && (
            <button type="button" class="ghost" onClick={() => open('export')}>
              Export
            </button>
          )}
          <UseInAppButton
            collection={collection}
            filter={view.filter}
            search={view.search && searchArgument(view.search)}
            sort={view.sort}
            isSecret={isSecret(collection, query)}
          />
          <TimeTravelButton />
          {create && (
            <button type="button" class="plain" onClick={create}>
              New
            </button>
          )}
        </span>
      </div>
      {form && (
        <ConditionForm collection={collection} subjects={subjects} {...form} onClose={() => setForm(undefined)} />
      )}
      <div class="bar where">
        <code class="muted" aria-hidden="true">
          where
        </code>
        <div class="filter grow">
          {schema.value && (
            <Filter
              key={moves}
              schema={schema.value}
              plural={collection.plural}
              hint={`for example ${exampleOf(subjects)}`}
              value={view.filter}
              onChange={text => {
                typed.current = text;
              }}
              onApply={apply}
            />
          )}
        </div>
        <button type="button" class="ghost" onClick={apply}>
          Filter
        </button>
        {isNarrowed(view) && (
          <button type="button" class="ghost" onClick={() => show(collection, { where: '', search: '' })}>
            Clear
          </button>
        )}
      </div>
    </>
  );
}

/** Enough to gather the letters that are typed together. */
const SEARCH_AFTER_MS = 250;

function Search({ collection, value }: { collection: Collection; value: string }) {
  const [text, setText] = useState(value);
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  const search = (word: string) => {
    clearTimeout(timer.current);
    timer.current = undefined;
    show(collection, { search: word });
  };
  useEffect(() => {
    if (timer.current === undefined) setText(value);
  }, [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  return (
    <input
      type="search"
      class="search"
      dir="auto"
      aria-label="Search the records"
      placeholder={`Search ${recordsOf(collection)}`}
      value={text}
      onInput={({ currentTarget: { value: word } }) => {
        setText(word);
        clearTimeout(timer.current);
        timer.current = setTimeout(() => search(word), SEARCH_AFTER_MS);
      }}
      onKeyDown={event => event.key === 'Enter' && !event.isComposing && search(event.currentTarget.value)}
    />
  );
}
