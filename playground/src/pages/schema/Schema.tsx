//! The Schema page: the draft as a map or as text, and beside it its forms, what it would change, and Apply.
//! The address holds the view and the chosen type: `#/schema/Customer?view=text`.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { PastSchema } from '../../api/admin';
import { replaceDocument } from '../../editor/create';
import { replace, route } from '../../router';
import { isKey, SHORTCUTS } from '../../shortcuts';
import { countText, useCounts } from '../../state/counts';
import { health, returned } from '../../state/server';
import { useCommands } from '../../ui/commands';
import { useEditor } from '../../ui/Editor';
import { chooseFiles, offered, offerFiles, useFileDrop } from '../../ui/file-drop';
import { Split } from '../../ui/Split';
import { Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { busy } from './apply';
import { applyByKey } from './Changes';
import {
  applied,
  askAgain,
  changes,
  followApplied,
  isChanged,
  isExample,
  loadSchema,
  propose,
  restore,
  settled,
  subject,
  text,
  textReplaced,
  trouble,
  undoTo,
} from './declared';
import { stage, staged } from './files';
import { type FormRequest, OpenForm } from './forms/OpenForm';
import { type Card, diagramOf } from './map/diagram';
import { SchemaMap } from './map/SchemaMap';
import { NoCollections, Notes, Status } from './Notes';
import { fieldIn, type Outline, outlineOf } from './outline';
import { Side } from './Side';
import { QueuedImport } from './StagedFiles';
import { Comparison, formatText, type Place, Text } from './Text';
import './schema.css';

const VIEWS = [
  { id: 'map', name: 'Map' },
  { id: 'text', name: 'Text' },
  { id: 'compare', name: 'Compare' },
];

const show = (view: string, chosen: string | undefined) => replace('schema', chosen, view === 'map' ? {} : { view });

export default function Schema() {
  const { rest, parameters } = route.value;
  const view = VIEWS.find(one => one.id === parameters.get('view'))?.id ?? 'map';
  const chosen = rest || undefined;
  const editor = useEditor();
  const [pane, setPane] = useState('Schema');
  const [place, setPlace] = useState<Place>();
  const [form, setForm] = useState<FormRequest>();
  const isLoaded = useDraft({ isHeld: form !== undefined || busy.value !== '' });
  const isOver = useFileDrop(offerFiles);
  const { draft, diagram } = useDiagram();
  const recordsOf = useRecords();
  useKeys();

  const choose = (name: string | undefined) => {
    setPlace(undefined);
    show(view, name);
  };
  /** One step of undo, where the editor is open. */
  const write = (sdl: string) => {
    if (!editor.current) return propose(sdl);
    replaceDocument(editor.current, sdl);
    settled.value = sdl;
  };
  const openForm = (request: FormRequest) => {
    if (outlineOf(text.value)) setForm(request);
    else toast('Fix the syntax errors in the text first.');
  };
  const openFromMap = (name: string, field?: string) => {
    if (fieldIn(draft.types.get(name), field)) return openForm({ kind: 'field', type: name, field });
    setPane('Design');
    setTimeout(() => document.querySelector<HTMLElement>('.design-head h2')?.focus());
  };
  const showPlace = (line: number, column: number) => {
    setPane('Schema');
    setPlace({ line, column });
    show('text', chosen);
  };
  const openPast = (past: PastSchema) => {
    show('compare', chosen);
    const before = isChanged() ? subject.value : undefined;
    restore({ sdl: past.sdl, base: applied.value?.version ?? 0 });
    toast(`Version ${past.version} is the draft now. Apply it to restore it.`, before && undoTo(before));
  };
  const asked = parameters.get('new');
  useEffect(() => {
    if (!isLoaded || !asked) return;
    show(view, chosen);
    if (asked === 'rule' && chosen) return openForm({ kind: 'rule', type: chosen });
    if (isExample()) propose('');
    openForm({ kind: 'collection' });
  }, [isLoaded, asked]);
  useEffect(() => {
    if (!isLoaded || offered.value.length === 0) return;
    const left = stage(offered.value);
    offered.value = [];
    if (left > 0) toast(`Left out ${counted(left, 'file')}: import these first.`);
    choose(undefined);
    setPane('Design');
  }, [isLoaded, offered.value]);
  const proposed = staged.value.findLast(one => one.collection)?.collection;
  useEffect(() => {
    // Another address would close an open form.
    if (proposed && !form) choose(proposed);
  }, [proposed]);
  useCommands(
    'schema',
    [...draft.types.keys()].map(name => ({ name, detail: 'declaration', act: () => choose(name) })),
    [draft, view],
  );

  if (!applied.value || textReplaced.value === 0) return <p class="pad muted">{trouble.value || 'Loading'}</p>;
  const newCollection = () => openForm({ kind: 'collection' });
  const main = (
    <>
      <div class="bar schema-bar">
        <Tabs
          label="Views of the schema"
          tabs={VIEWS}
          value={view}
          onChange={next => {
            setPlace(undefined);
            show(next, chosen);
          }}
        />
        <span class="grow" />
        {view === 'text' && (
          <button type="button" class="ghost" onClick={() => formatText(editor.current)}>
            Format
          </button>
        )}
        <button type="button" class="ghost" onClick={chooseFiles}>
          From a file
        </button>
        <button type="button" class="plain" onClick={newCollection}>
          New collection
        </button>
      </div>
      <Notes isMap={view === 'map'} onFault={showPlace} onText={write} />
      <div class="grow column">
        {view === 'text' && <Text key={textReplaced.value} view={editor} chosen={chosen} place={place} />}
        {view === 'compare' && <Comparison />}
        {view === 'map' && diagram.cards.length === 0 && <NoCollections onNew={newCollection} />}
        {view === 'map' && diagram.cards.length > 0 && (
          <SchemaMap diagram={diagram} chosen={chosen} recordsOf={recordsOf} onChoose={choose} onOpen={openFromMap} />
        )}
      </div>
      <Status
        collections={diagram.cards.filter(card => card.state !== 'removed').length}
        onReview={() => setPane('Design')}
      />
    </>
  );
  const side = (
    <Side
      draft={draft}
      cards={diagram.cards}
      chosen={chosen}
      recordsOf={recordsOf}
      onChoose={choose}
      onForm={openForm}
      onPast={openPast}
      onFault={showPlace}
      onText={write}
    />
  );
  const panes = [
    { name: 'Schema', content: main },
    { name: 'Design', width: innerWidth < 1280 ? 320 : 380, content: side },
  ];
  return (
    <div class="page">
      <h1 class="unseen">Schema</h1>
      <Split id="schema" panes={panes} shown={pane} onShow={setPane} />
      {isOver && <p class="schema-drop">Drop CSV or JSON files to make collections of them</p>}
      {form && (
        <OpenForm
          key={JSON.stringify(form)}
          request={form}
          onWrite={(sdl, name) => {
            const before = subject.value;
            write(sdl);
            choose(name);
            if (!name) toast('Removed it from the draft.', undoTo(before));
          }}
          onClose={() => setForm(undefined)}
        />
      )}
      <QueuedImport />
    </div>
  );
}

/**
 * Loads the draft and keeps it compared with what is applied. Returns whether it was loaded since the page opened. While
 * a form or an application holds the draft, it follows no newer version: the values of the form are those of this one.
 */
function useDraft({ isHeld }: { isHeld: boolean }): boolean {
  const [wasAsked, setWasAsked] = useState(false);
  useEffect(() => void loadSchema().then(() => setWasAsked(true)), []);
  useEffect(() => {
    if (!isHeld) void askAgain();
  }, [returned.value, isHeld]);
  const version = health.value?.schema.version;
  useEffect(() => {
    if (wasAsked && !isHeld && applied.value && version !== undefined && version !== applied.value.version)
      void followApplied();
  }, [version, isHeld, wasAsked]);
  return wasAsked && textReplaced.value > 0;
}

/** While the text has a syntax error, the last draft that had none. */
function useDiagram() {
  const liveSdl = applied.value?.sdl ?? '';
  const live = useMemo(() => outlineOf(liveSdl), [liveSdl]);
  const last = useRef<Outline | undefined>(undefined);
  last.current = useMemo(() => outlineOf(settled.value), [settled.value]) ?? last.current;
  const draft = last.current ?? live ?? (outlineOf('') as Outline);
  return { draft, diagram: useMemo(() => diagramOf(draft, live, changes.value), [draft, live, changes.value]) };
}

/** How many records a collection has, or how many rows wait for it, in words. */
function useRecords(): (card: Card) => string {
  const counts = useCounts();
  const files = staged.value;
  return ({ name, appliedName }) => {
    const size = counts.get(appliedName ?? '');
    if (size) return `${countText(size)} ${size.rows === 1 ? 'record' : 'records'}`;
    const rows = files.find(one => one.collection === name)?.rows;
    return rows ? `${countText({ rows: rows.count, whole: rows.complete })} to import` : '';
  };
}

function useKeys(): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.defaultPrevented || document.querySelector('dialog[open]') || !isKey(event, SHORTCUTS.apply.key))
        return;
      event.preventDefault();
      applyByKey();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}
