//! The Query page: operations at the left, what came of them in the middle, the schema at the right.

import { useEffect, useRef, useState } from 'preact/hooks';
import { database, homeOf } from '../../api/connection';
import { messageOf } from '../../api/errors';
import type { Operation as Request } from '../../api/http';
import { sampleOf } from '../../collection';
import { offsetOf, reveal } from '../../editor/create';
import { format } from '../../editor/format';
import { fill } from '../../editor/graphql';
import { replace, route } from '../../router';
import { isKey, isWriting, SHORTCUTS } from '../../shortcuts';
import { loadHistory } from '../../state/history';
import { asOf } from '../../state/past';
import { loadSaved, readSaved, save, saved } from '../../state/saved';
import { collections, isEmpty, schema } from '../../state/server';
import { contentOf, fragmentOf, LINK_CHARACTERS_MAX } from '../../state/share';
import { keepsNothing } from '../../state/store';
import {
  activeId,
  activeTab,
  type Content,
  edit,
  headersOf,
  loadTabs,
  openTab,
  replaced,
  selectTab,
  showTab,
  tabs,
  titleOf,
} from '../../state/tabs';
import { useCommands } from '../../ui/commands';
import { copyText } from '../../ui/copy';
import { Dialog } from '../../ui/Dialog';
import { useEditor } from '../../ui/Editor';
import { onDemand } from '../../ui/onDemand';
import { Split } from '../../ui/Split';
import { named, Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { UseInApp } from '../app/UseInAppButton';
import { FirstSteps } from '../FirstSteps';
import { FeedView } from '../live/FeedView';
import { TimeTravelBar } from '../past/TimeTravel';
import { Docs, type DocsPlace } from './Docs';
import { parseHeaders } from './headers';
import { type Actions, Operation } from './Operation';
import { type Meant, operationAt } from './operation';
import { addIndexes } from './quicken';
import { Result } from './Result';
import { cancel, explain, followMoment, operationOf, outcomeOf, run, running } from './run';
import { tourOf, wantedStep } from './tours';
import './query.css';

const History = onDemand(() => import('./History'));
const SavedOperations = onDemand(() => import('./SavedOperations'));
const Tour = onDemand(() => import('./Tour'));

const SIDES = named('Docs', 'History', 'Saved');
const NO_FAULTS: never[] = [];

let loaded = false;

export default function Query() {
  const editor = useEditor();
  const cursor = useRef(0);
  const [meant, setMeant] = useState<Meant>({ kind: 'query' });
  const [view, setView] = useState('Result');
  const [side, setSide] = useState('Docs');
  const [pane, setPane] = useState('Operation');
  const [docs, setDocs] = useState<DocsPlace>();
  const [naming, setNaming] = useState<string>();
  const [snippets, setSnippets] = useState<Request>();

  const tab = activeTab();
  const outcome = tab && outcomeOf(tab, meant);
  const look = () => {
    const now = operationAt(tab?.query ?? '', cursor.current);
    if (now.kind !== meant.kind || now.name !== meant.name) setMeant(now);
  };
  useEffect(look, [tab?.query, tab?.id]);
  useEffect(() => followMoment(cursor.current), [asOf.value, tab?.id, running.value]);

  const actions: Actions = {
    run: () => {
      setPane('Result');
      if (view === 'Plan') setView('Result');
      return run(cursor.current);
    },
    format: () => {
      try {
        if (editor.current) format(editor.current);
      } catch (error) {
        toast(`Cannot format the operation: ${messageOf(error)}`);
      }
    },
    fill: () => {
      if (!editor.current || fill(editor.current)) return;
      toast(
        schema.value
          ? 'No fields to add here. Put the cursor between the braces of a selection.'
          : 'The schema is still loading. Try again in a moment.',
      );
    },
    save: () => tab && setNaming(saved.value.find(one => one.id === tab.saved)?.name ?? titleOf(tab.query)),
    share: () => void share(),
    showSnippets: () => {
      if (!tab) return;
      const { headers } = parseHeaders(headersOf(tab.id));
      const { query, variables } = tab;
      setSnippets({ query, variables, operationName: operationAt(query, cursor.current).name, headers });
    },
  };
  useKept(actions);
  const showPlan = (measured: boolean) => void explain(cursor.current, measured);
  const onView = (next: string) => {
    setView(next);
    if (next === 'Plan' && tab?.query.trim() && !outcome?.plan) showPlan(false);
  };
  const showPlace = (line: number, column: number) => {
    setPane('Operation');
    setTimeout(() => editor.current && reveal(editor.current, offsetOf(editor.current, line, column)));
  };
  const openHere = (content: Content) => {
    showTab(content);
    setPane('Operation');
  };
  useKeys(actions, () => setSide('Docs'));
  useQueryCommands(actions);

  if (!tab) return <p class="pad muted">Loading</p>;
  const panes = [
    {
      name: 'Operation',
      content: (
        <>
          {isEmpty.value && <FirstSteps compact />}
          <Operation
            actions={actions}
            faults={outcome?.plan?.faults ?? outcome?.reply?.body.errors ?? NO_FAULTS}
            writes={meant.kind === 'mutation'}
            onCursor={head => {
              cursor.current = head;
              look();
            }}
            view={editor}
            onDocs={(type, field) => {
              setSide('Docs');
              if (type) setDocs({ type: type.replace(/[[\]!]/g, ''), field });
            }}
          />
        </>
      ),
    },
    {
      name: 'Result',
      content: outcome?.feed ? (
        <FeedView key={tab.id} feed={outcome.feed} onPlace={showPlace} />
      ) : (
        <Result
          key={tab.id}
          outcome={outcome}
          operation={operationOf(tab, meant)}
          writes={meant.kind === 'mutation'}
          view={view}
          onView={onView}
          explain={showPlan}
          quicken={() => void addIndexes(cursor.current)}
          onPlace={showPlace}
        />
      ),
    },
    {
      name: 'Schema',
      width: 288,
      class: 'side',
      content: (
        <>
          <div class="bar">
            <Tabs label="Beside the result" tabs={SIDES} value={side} onChange={setSide} />
          </div>
          {side === 'Docs' && <Docs at={docs} go={setDocs} editor={editor} />}
          {side === 'History' && <History language="graphql" onOpen={openHere} />}
          {side === 'Saved' && <SavedOperations onOpen={openHere} />}
        </>
      ),
    },
  ];
  return (
    <div class="page">
      <h1 class="unseen">Query</h1>
      {asOf.value && <TimeTravelBar moment={asOf.value} />}
      {tourOf(collections.value) && <Tour run={actions.run} showSnippets={actions.showSnippets} />}
      <Split id="query" panes={panes} shown={pane} onShow={setPane} />
      {naming !== undefined && <SaveDialog name={naming} onClose={() => setNaming(undefined)} />}
      {snippets && <UseInApp operation={snippets} isSecret={tab.isSecret} onClose={() => setSnippets(undefined)} />}
    </div>
  );
}

/** Reads what the browser keeps, and opens what a link carries: always in a tab of its own. */
function useKept(actions: Actions) {
  const at = route.value;
  const link = at.page === 'query' ? at.parameters.toString() : '';
  useEffect(() => {
    if (loaded) return;
    loaded = true;
    void loadTabs({ query: '', variables: '' }, at.rest || undefined).then(() => {
      if (keepsNothing())
        toast('This browser does not store anything for this page. Your operations are lost when you close it.');
    });
    void loadHistory();
    void loadSaved();
  }, []);
  const ready = tabs.value.length > 0;
  useEffect(() => {
    if (!ready || !link) return;
    follow(at.parameters, actions).catch(error => toast(messageOf(error)));
    replace('query');
  }, [ready, link]);
  useEffect(() => {
    if (ready && !link && at.page === 'query' && at.rest && at.rest !== activeId.value) {
      if (tabs.value.some(one => one.id === at.rest)) selectTab(at.rest);
    }
  }, [at.rest]);
  useEffect(() => {
    if (ready && !link) replace('query', activeId.value);
  }, [ready, activeId.value]);
  // The one that has the most to tell.
  const first = collections.value.toSorted((a, b) => b.fields.length - a.fields.length)[0];
  useEffect(() => {
    // An empty page holds one runnable example.
    const tab = activeTab();
    if (!first || !tab || tabs.value.length !== 1 || tab.query.trim() !== '' || tab.revision > 1) return;
    // Nothing may interrupt the user once typing has begun.
    if (document.activeElement?.closest('.cm-editor')) return;
    edit({ query: sampleOf(first) });
    replaced.value += 1;
  }, [first, ready]);
}

/** Does what the parameters of an address ask for. */
async function follow(parameters: URLSearchParams, actions: Actions): Promise<void> {
  const [shared, id, step] = ['share', 'saved', 'tour'].map(name => parameters.get(name));
  if (shared) showTab(await contentOf(shared));
  if (id) {
    const entry = (await readSaved()).find(one => one.id === id);
    if (entry) showTab({ query: entry.query, variables: entry.variables, saved: id });
  }
  if (typeof step === 'string') wantedStep.value = step;
  if (parameters.has('use')) actions.showSnippets();
}

async function share() {
  const tab = activeTab();
  if (!tab) return;
  const fragment = await fragmentOf(tab);
  if (fragment.length > LINK_CHARACTERS_MAX)
    return toast('This operation is too long for a link. Send its text instead.');
  const link = `${location.origin}${homeOf(database)}${fragment}`;
  if (await copyText(link)) return toast('Link copied. It contains the operation and its variables, but no headers.');
  if (tab.isSecret) return toast('Could not copy the link.');
  history.replaceState(null, '', fragment);
  toast('Could not copy. The link is in the address bar.');
}

function useKeys(actions: Actions, showDocs: () => void) {
  const latest = useRef(actions);
  latest.current = actions;
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.defaultPrevented || document.querySelector('dialog[open]')) return;
      if (isKey(event, SHORTCUTS.run.key)) latest.current.run();
      else if (isKey(event, SHORTCUTS.cancel.key)) cancel();
      else if (isKey(event, SHORTCUTS.save.key)) latest.current.save();
      else if (isKey(event, SHORTCUTS.format.key)) latest.current.format();
      else if (isKey(event, SHORTCUTS.fill.key)) latest.current.fill();
      else if (isKey(event, SHORTCUTS.search.key) && !isWriting(event.target)) {
        showDocs();
        setTimeout(() => document.getElementById('docs-search')?.focus());
      } else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}

function useQueryCommands(actions: Actions) {
  const latest = useRef(actions);
  latest.current = actions;
  useCommands(
    'query',
    [
      { name: 'Run the operation', detail: SHORTCUTS.run.key, act: () => latest.current.run() },
      { name: 'Format the operation', detail: SHORTCUTS.format.key, act: () => latest.current.format() },
      { name: SHORTCUTS.fill.name, detail: SHORTCUTS.fill.key, act: () => latest.current.fill() },
      { name: 'Save the operation', detail: SHORTCUTS.save.key, act: () => latest.current.save() },
      { name: 'Copy a link to the operation', detail: 'command', act: () => latest.current.share() },
      { name: 'New tab', detail: 'command', act: () => void openTab({ query: '', variables: '' }) },
      ...tabs.value.map(tab => ({ name: titleOf(tab.query), detail: 'open tab', act: () => selectTab(tab.id) })),
    ],
    [tabs.value],
  );
}

function SaveDialog({ name, onClose }: { name: string; onClose(): void }) {
  const [text, setText] = useState(name);
  const tab = activeTab();
  const present = saved.value.find(one => one.name === text.trim());
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    if (!tab || !text.trim()) return;
    const entry = await save({ name: text.trim(), query: tab.query, variables: tab.variables }, present?.id);
    edit({ saved: entry.id });
    onClose();
    toast(`Saved as "${entry.name}".`);
  };
  return (
    <Dialog label="Save the operation" onClose={onClose}>
      <form onSubmit={event => void submit(event)}>
        <div class="body">
          <label>
            Name <input class="wide" value={text} onInput={event => setText(event.currentTarget.value)} />
          </label>
          {present && present.id !== tab?.saved && (
            <p class="warn">⚠ This replaces the saved operation with this name.</p>
          )}
        </div>
        <div class="buttons">
          <button type="button" class="ghost" onClick={onClose}>
            Discard
          </button>
          <button type="submit" class="run" disabled={!text.trim()}>
            {present ? 'Replace' : 'Save'}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
