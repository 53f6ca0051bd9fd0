//! What was run, with a search. A run that has a name stays at the top, and is never dropped.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { forgetRuns, type Language, languageOf, loadHistory, nameRun, type Run, runs } from '../../state/history';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { duration } from '../../words';
import { matches, previewOf } from './shelf';
import './shelf.css';

interface Props {
  language: Language;
  onOpen(run: Run): void;
}

const NAME_CHARS_MAX = 80;

export default function History({ language, onOpen }: Props) {
  const [search, setSearch] = useState('');
  /** Naming moves a run to another list: its button takes the focus there. */
  const named = useRef('');
  const latest = useRef(onOpen);
  latest.current = onOpen;
  useEffect(() => void loadHistory(), []);
  const own = runs.value.filter(run => languageOf(run) === language);
  // The page is rendered with each letter that is typed in the editor: the lists are not.
  const lists = useMemo(() => {
    const found = own.filter(run => matches(search, [run.label, run.name, run.query, run.variables, run.fault]));
    const groups = { Named: found.filter(run => run.label), Recent: found.filter(run => !run.label) };
    return Object.entries(groups)
      .filter(([, group]) => group.length > 0)
      .map(([title, group]) => (
        <section key={title}>
          <h2 class="shelf-title">{title}</h2>
          <ul class="entries shelf" aria-label={`${title} runs`}>
            {group.map(run => (
              <Entry key={run.id} run={run} named={named} onOpen={() => latest.current(run)} />
            ))}
          </ul>
        </section>
      ));
  }, [runs.value, search]);
  const clear = () => {
    const back = forgetRuns(language);
    toast('Cleared the history. Named runs stay.', { name: 'Undo', act: () => void back() });
  };
  return (
    <>
      <div class="bar small">
        <input
          class="grow"
          type="search"
          aria-label="Search the history"
          placeholder="Search the history"
          value={search}
          onInput={event => setSearch(event.currentTarget.value)}
        />
        {own.some(run => !run.label) && (
          <button type="button" class="ghost" aria-label="Clear history" onClick={clear}>
            Clear
          </button>
        )}
      </div>
      <div class="grow scroll" role="region" aria-label="History" tabIndex={0}>
        {lists}
        {lists.length === 0 && (
          <p class="pad muted" role="status">
            {own.length > 0 ? 'No run matches.' : 'What you run appears here. It stays in this browser.'}
          </p>
        )}
      </div>
    </>
  );
}

function Entry({ run, named, onOpen }: { run: Run; named: { current: string }; onOpen(): void }) {
  const [isNaming, setNaming] = useState(false);
  const control = useRef<HTMLInputElement & HTMLButtonElement>(null);
  useLayoutEffect(() => {
    if (isNaming) control.current?.select();
    if (!isNaming && named.current !== run.id) return;
    named.current = '';
    control.current?.focus();
  }, [isNaming]);
  const title = run.label ?? run.name;
  if (isNaming) {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.isComposing || (event.key !== 'Enter' && event.key !== 'Escape')) return;
      event.preventDefault();
      named.current = run.id;
      if (event.key === 'Escape' && control.current) control.current.value = run.label ?? '';
      control.current?.blur();
    };
    return (
      <li>
        <input
          ref={control}
          class="grow"
          aria-label="Name of the run"
          placeholder={run.name}
          maxLength={NAME_CHARS_MAX}
          defaultValue={run.label}
          onKeyDown={onKeyDown}
          onBlur={event => {
            void nameRun(run, event.currentTarget.value);
            setNaming(false);
          }}
        />
      </li>
    );
  }
  return (
    <li>
      <button type="button" class="open" onClick={onOpen}>
        <b class="ellipsis">
          <span class={run.ok ? 'ok' : 'bad'}>{run.ok ? '✓' : '✗'}</span> {title}
        </b>
        <code class="ellipsis">{previewOf(run.query)}</code>
        <small class="ellipsis">
          <Time short of={run.at} /> · {duration(run.millis)}
          {run.fault ? ` · ${run.fault}` : ''}
        </small>
      </button>
      <button
        ref={control}
        type="button"
        class="ghost"
        aria-label={`${run.label ? 'Rename' : 'Name'} ${title}`}
        onClick={() => setNaming(true)}
      >
        {run.label ? 'Rename' : 'Name'}
      </button>
    </li>
  );
}
