//! The Simulation page: a workload at the left, what the simulator finds with it at the right.
//!
//! Every caller can open a saved report. A run ends when the page is left.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { loadSdl } from '../../api/sdl';
import { type Availability, generateWorkload, loadAvailability, type RunRequest } from '../../api/simulation';
import { amendDocument, type Fault, offsetOf, replaceDocument, reveal } from '../../editor/create';
import { useSchema } from '../../editor/graphql';
import { workloadLanguage, workloadSchema } from '../../editor/workload';
import { SHORTCUTS, shown } from '../../shortcuts';
import { collections, sdl } from '../../state/server';
import { isAdmin } from '../../state/session';
import { atOnce } from '../../ui/atOnce';
import { Editor, type EditorRef, useEditor } from '../../ui/Editor';
import { SkipLink } from '../../ui/SkipLink';
import { Split } from '../../ui/Split';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { useRunKeys } from '../../ui/useRunKeys';
import { loadDraft } from '../schema/declared';
import { Results } from './Results';
import { FORM, RunOptions } from './RunOptions';
import { faultOf } from './run';
import { draft, keepDraft, run, start, stop } from './state';
import './simulation.css';

const refused = (reason: string): Availability => ({ available: false, reason, seedsMax: 0 });

async function askAvailability(): Promise<Availability> {
  if (!isAdmin.value) return refused('They need an admin of `vivarium serve --dev` or `vivarium demo`.');
  return loadAvailability().catch(error => refused(messageOf(error)));
}

export default function Simulation() {
  const editor = useEditor();
  const availability = useLoaded(askAvailability, [isAdmin.value]).value;
  const [pane, setPane] = useState('Workload');
  const [view, setView] = useState('Outcome');
  const [isWide, setWide] = useState(false);
  useEffect(() => stop, []);
  useEffect(() => {
    if (availability?.reason) setPane('Results');
  }, [availability?.reason]);

  const show = (next: string) => {
    setView(next);
    setPane('Results');
  };
  const focusEditor = (fault?: Fault) => {
    atOnce(() => {
      setPane('Workload');
      setWide(false);
    });
    if (editor.current && fault) reveal(editor.current, offsetOf(editor.current, fault.line, fault.column));
    else editor.current?.focus();
  };
  const onRun = (request: RunRequest) => {
    show('Outcome');
    void start(request);
  };
  const panes = [
    {
      name: 'Workload',
      class: isWide && view === 'Report' ? 'sim-aside' : '',
      content: <Workload editor={editor} availability={availability} onRun={onRun} />,
    },
    {
      name: 'Results',
      content: <Results {...{ availability, view, isWide }} onView={show} onWide={setWide} onFault={focusEditor} />,
    },
  ];
  return (
    <div class="page">
      <SkipLink to="editor" focus={focusEditor} />
      <Split id="simulation" panes={panes} shown={pane} onShow={setPane} />
    </div>
  );
}

interface WorkloadProps {
  editor: EditorRef;
  availability?: Availability;
  onRun(request: RunRequest): void;
}

/** There is no form where no run can be started. */
function submit(): boolean {
  document.forms.namedItem(FORM)?.requestSubmit();
  return true;
}

function Workload({ editor, availability, onRun }: WorkloadProps) {
  const canRun = availability?.available === true;
  const language = useMemo(workloadLanguage, []);
  const schemaDraft = useLoaded(loadDraft).value?.sdl;
  const generate = useWorkload(editor, canRun);
  const last = run.value;
  const faults = useMemo(() => last?.errors.flatMap(error => faultOf(last, error, draft.peek()) ?? []), [last?.errors]);
  useRunKeys(submit, stop);
  const isRunning = last && !last.end;
  return (
    <>
      <div class="bar">
        <h1 class="title sim-title grow">Simulation</h1>
        <button
          type="button"
          class="ghost"
          title="Replace the text with operations for this schema"
          disabled={!canRun || isRunning}
          onClick={generate}
        >
          Generate
        </button>
        <button
          type="button"
          class={isRunning ? 'run stop' : 'run'}
          disabled={!canRun}
          onClick={isRunning ? stop : submit}
        >
          {isRunning ? 'Stop' : 'Run'} <kbd class="optional">{shown(SHORTCUTS[isRunning ? 'cancel' : 'run'].key)}</kbd>
        </button>
      </div>
      <div class="grow">
        <Editor
          label="Workload"
          doc={draft.peek()}
          language={language}
          keys={[{ key: SHORTCUTS.run.key, run: submit }]}
          onChange={keepDraft}
          faults={faults}
          view={editor}
        />
      </div>
      {canRun && <RunOptions seedsMax={availability.seedsMax} schemaDraft={schemaDraft} onRun={onRun} />}
    </>
  );
}

/** Gives the editor its schema, and generated operations if it is empty. Returns the action of Generate. */
function useWorkload(editor: EditorRef, canRun: boolean): () => void {
  // Not the API of "View as": each operation names its own caller.
  const schema = useLoaded(async () => sdl.value && workloadSchema(await loadSdl()), [sdl.value]).value;
  useEffect(() => {
    if (editor.current && schema) useSchema(editor.current, schema);
  }, [schema]);

  const canGenerate = canRun && collections.value.length > 0;
  const isBlank = () => draft.peek().trim() === '';
  const complain = (error: unknown) => toast(messageOf(error));
  useEffect(() => {
    if (!canGenerate || !isBlank()) return;
    generateWorkload().then(text => editor.current && isBlank() && replaceDocument(editor.current, text), complain);
  }, [canGenerate]);

  const replace = (text: string) => {
    const previous = draft.peek();
    if (!editor.current || previous === text) return;
    amendDocument(editor.current, text);
    const undo = () => (editor.current ? amendDocument(editor.current, previous) : keepDraft(previous));
    const applies = () => draft.value === text;
    if (previous.trim()) toast('The workload was replaced.', { name: 'Undo', act: undo, applies });
  };
  return () =>
    canGenerate ? generateWorkload().then(replace, complain) : toast('This database has no collections yet.');
}
