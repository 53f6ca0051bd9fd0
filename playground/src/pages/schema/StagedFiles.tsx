//! The files that wait for the draft to be applied, with what is open about each; and their import afterwards.

import { useLayoutEffect, useRef } from 'preact/hooks';
import { columnAskedBy, type Question, type ReadOptions } from '../../api/files';
import { type Collection, sampleOf } from '../../collection';
import { go } from '../../router';
import { collections } from '../../state/server';
import { openTab } from '../../state/tabs';
import { toast } from '../../ui/Toast';
import { counted, size } from '../../words';
import { Import } from '../data/Import';
import { Ask } from '../data/import/Ask';
import { answerText, columnName, someOf } from '../data/question';
import { busy } from './apply';
import { applied } from './declared';
import { isReady, queued, queueForNamesake, queueReady, read, retarget, type Staged, staged, unstage } from './files';
import type { Hint } from './hints';
import { collectionsIn, type Outline, outlineOf } from './outline';

export function StagedFiles({ draft }: { draft: Outline | undefined }) {
  if (staged.value.length === 0) return null;
  return (
    <ul class="staged" aria-label="Files to import">
      {staged.value.map(one => (
        <StagedFile key={one.id} one={one} draft={draft} />
      ))}
    </ul>
  );
}

function StagedFile({ one, draft }: { one: Staged; draft: Outline | undefined }) {
  const { id, file, rows, collection, namesake, question } = one;
  const item = useRef<HTMLLIElement>(null);
  const status = useRef<HTMLSpanElement>(null);
  // The button that was pressed goes. The focus waits on the status, and then goes on to the next question.
  const readAgain = (more: Parameters<typeof read>[1]) => {
    status.current?.focus();
    read(id, more);
  };
  useLayoutEffect(() => {
    if (!one.isReading && document.activeElement === status.current)
      item.current?.querySelector<HTMLElement>('.note :is(button, input)')?.focus();
  }, [one.isReading]);
  const say = (more: ReadOptions) => readAgain({ options: { ...one.options, ...more } });
  const takeBack = (option: keyof ReadOptions) => {
    const { [option]: _, ...options } = one.options;
    readAgain({ options });
  };
  const title = columnAskedBy(question ?? null);
  const nameColumn = (column: string, name: string) => {
    const others = one.options.columns?.filter(mapping => !mapping.startsWith(`${column}=`)) ?? [];
    say({ columns: [...others, `${column}=${name}`] });
  };
  // The draft was applied without this page: the response was lost, or another tab applied it.
  const isLeft = busy.value === '' && isReady(one, outlineOf(applied.value?.sdl ?? ''));
  const isLost = collection && draft && !draft.types.get(collection)?.isCollection && !one.isReading;
  return (
    <li ref={item}>
      <div class="staged-head">
        <span ref={status} class="grow" role="status" tabIndex={-1}>
          <b>{file.name}</b>{' '}
          <span class="muted">
            {one.isReading
              ? 'is being read'
              : rows
                ? `${rows.complete ? counted(rows.count, 'row') : size(file.size)} → ${collection}`
                : size(file.size)}
          </span>
        </span>
        <button type="button" class="ghost icon" aria-label={`Leave out ${file.name}`} onClick={() => unstage(one)}>
          ×
        </button>
      </div>
      {rows?.complete === false && (
        <p class="note muted">
          The types fit its first {counted(rows.count, 'row')}. A later row that does not fit is rejected, and listed.
        </p>
      )}
      {one.fault && (
        <p class="note bad-note" role="alert">
          <span class="grow">{one.fault}</span>
          <button type="button" class="plain" onClick={() => readAgain({})}>
            Try again
          </button>
        </p>
      )}
      {namesake && (
        <p class="note warn-note">
          <span class="whole" role="alert">
            The collection {namesake} exists already.
          </span>
          <button type="button" class="plain" onClick={() => queueForNamesake(one)}>
            Import into {namesake}
          </button>
          <button type="button" class="plain" onClick={() => readAgain({ isNew: true })}>
            Make a new collection
          </button>
        </p>
      )}
      {isLeft && (
        <p class="note warn-note">
          <span class="grow">{collection} is applied, and this file is not imported yet.</span>
          <button type="button" class="plain" onClick={queueReady}>
            Import now
          </button>
        </p>
      )}
      {isLost && (
        <label class="note warn-note">
          The draft has no {collection}. Import into
          <select value="" onChange={event => retarget(one, event.currentTarget.value)}>
            <option value="" disabled>
              Choose
            </option>
            {collectionsIn(draft).map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {question && title === undefined && <Ask key={question.message} question={question} say={say} />}
      {question && title !== undefined && (
        <AskColumn key={title} question={question} title={title} onName={name => nameColumn(title, name)} />
      )}
      {!question && !one.isReading && one.hints?.map(hint => <HintView key={hint.option} hint={hint} say={say} />)}
      {!question &&
        !one.isReading &&
        one.remarks?.map(({ field, text }) => (
          <p key={field} class="note muted">
            {field} stays text. {text}
          </p>
        ))}
      {(Object.keys(one.options) as (keyof ReadOptions)[]).map(option => (
        <p key={option} class="note">
          <span class="grow">{answerText(option, one.options)}</span>
          <button
            type="button"
            class="ghost"
            aria-label={`Change ${answerText(option, one.options)}`}
            onClick={() => takeBack(option)}
          >
            Change
          </button>
        </p>
      ))}
    </li>
  );
}

interface AskColumnProps {
  question: Question;
  title: string;
  /** An empty name skips the column. */
  onName(name: string): void;
}

/** A column that has no name, or the name of another one. */
function AskColumn({ question, title, onName }: AskColumnProps) {
  return (
    <form
      class="note warn-note"
      aria-label="Question"
      onSubmit={event => {
        event.preventDefault();
        onName(String(new FormData(event.currentTarget).get('name')));
      }}
    >
      <span class="whole" role="alert">
        {question.problem ?? question.message} Name {title ? `the column ${columnName(title)}` : 'it'}, or skip it.
      </span>
      <input name="name" aria-label="Name of the column" required pattern="[A-Za-z]\w*" title="Letters, digits and _" />
      <button type="submit" class="plain">
        Use this name
      </button>
      <button type="button" class="plain" onClick={() => onName('')}>
        Skip the column
      </button>
    </form>
  );
}

const UNTIL: Record<Hint['option'], string> = {
  dateOrder: 'how the dates are written',
  decimal: 'how the numbers are written',
  timeZone: 'in which zone the times are',
  null: 'which words mean no value',
};

function HintView({ hint: { option, fields, words }, say }: { hint: Hint; say(options: ReadOptions): void }) {
  const message = `${someOf(fields)} ${fields.length === 1 ? 'stays' : 'stay'} text unless you specify ${UNTIL[option]}.`;
  const choices = option === 'null' ? [{ name: `Read ${someOf(words)} as null`, options: { null: words } }] : undefined;
  return <Ask question={{ option, message, line: null }} choices={choices} say={say} />;
}

async function query(collection: Collection): Promise<void> {
  await openTab({ query: sampleOf(collection), variables: '' });
  go('query');
}

/** Imports the queued files one after the other, and then shows the records of the first that had any. */
export function QueuedImport() {
  const arrived = useRef<{ collection: string; created: number; updated: number }[]>([]);
  const [next] = queued.value;
  if (!next) return null;
  const { id, collection: name } = next;
  const advance = () => {
    queued.value = queued.value.filter(one => one !== next);
    const [first] = arrived.current;
    if (queued.value.length > 0 || !first) return;
    const created = arrived.current.reduce((sum, one) => sum + one.created, 0);
    const updated = arrived.current.reduce((sum, one) => sum + one.updated, 0);
    arrived.current = [];
    go('data', first.collection);
    const shown = collections.value.find(one => one.name === first.collection);
    const others = updated > 0 ? `, and updated ${counted(updated, 'record')}` : '';
    toast(
      `Imported ${counted(created, 'new record')}${others}.`,
      shown && { name: 'Query them', act: () => void query(shown) },
    );
  };
  return (
    <Import
      key={id}
      // A view may hide the collection, but does not apply to an import.
      collection={collections.value.find(one => one.name === name) ?? { name, plural: `${name} records` }}
      given={next}
      onDone={({ created, updated, rejected, question }) => {
        arrived.current.push({ collection: name, created, updated });
        if (rejected === 0 && !question) advance();
      }}
      onClose={advance}
    />
  );
}
