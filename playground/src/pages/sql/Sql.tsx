//! The SQL console: tables and history at the left, statements above their results.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { messageOf, type Place } from '../../api/errors';
import { loadSqlCatalog, type SqlTable } from '../../api/sql';
import { type EditorView, type Fault, reveal } from '../../editor/create';
import { closeCompletion, setTables, sqlLanguage } from '../../editor/sql';
import { replace, route } from '../../router';
import { SHORTCUTS, shown } from '../../shortcuts';
import { schema } from '../../state/server';
import { keepMeasure, measure } from '../../state/settings';
import { atOnce } from '../../ui/atOnce';
import { Editor, useEditor } from '../../ui/Editor';
import { FormDialog } from '../../ui/FormDialog';
import { SkipLink } from '../../ui/SkipLink';
import { Split, Splitter } from '../../ui/Split';
import { named, Tabs } from '../../ui/Tabs';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { useRunKeys } from '../../ui/useRunKeys';
import History from '../query/History';
import { asking, cancel, draft, keepDraft, type Outcome, outcome, run, running } from './console';
import { Results } from './Results';
import { sampleOf, Tables } from './Tables';
import './sql.css';

const SIDES = named('Tables', 'History');
const NO_TABLES: SqlTable[] = [];
const EDITOR_PIXELS = 180;
const EDITOR_PIXELS_MIN = 60;

const stop = () => cancel().catch(error => toast(messageOf(error)));

export default function Sql() {
  const editor = useEditor();
  const catalog = useLoaded(loadSqlCatalog, [schema.value]);
  const tables = catalog.value?.tables ?? NO_TABLES;
  const [side, setSide] = useState('Tables');
  const [pane, setPane] = useState('Console');
  const [hasSelection, setHasSelection] = useState(false);
  const [height, setHeight] = useState(() => measure('sql.editor', EDITOR_PIXELS));
  const language = useMemo(() => sqlLanguage(tables), []);
  const faults = useMemo(() => faultsOf(outcome.value), [outcome.value]);

  const start = () => {
    const view = editor.current as EditorView;
    // Its list would cover the result.
    closeCompletion(view);
    const { doc, selection } = view.state;
    const { from, to } = selection.main.empty ? { from: 0, to: doc.length } : selection.main;
    void run({ sql: doc.sliceString(from, to), offset: from }, 'read');
    return true;
  };
  const insert = (sql: string) => {
    if (editor.current) select(editor.current, sql);
    setPane('Console');
  };
  const focusEditor = () => {
    atOnce(() => setPane('Console'));
    editor.current?.focus();
  };
  useRunKeys(start, stop);
  const linked = route.value.parameters.get('text');
  useEffect(() => {
    if (!linked) return;
    insert(linked);
    replace('sql');
  }, [linked]);
  useEffect(() => {
    const view = editor.current;
    if (!view) return;
    setTables(view, tables);
    // The one that has the most to tell.
    const [widest] = tables.toSorted((a, b) => b.columns.length - a.columns.length);
    if (widest && view.state.doc.length === 0 && !view.hasFocus)
      view.dispatch({ changes: { from: 0, insert: sampleOf(widest) } });
  }, [tables]);

  const resize = (pixels: number) => {
    const next = Math.max(EDITOR_PIXELS_MIN, height + pixels);
    setHeight(next);
    keepMeasure('sql.editor', next);
  };
  const showError = () => {
    const at = offsetOfError(outcome.value);
    if (editor.current && at !== undefined) reveal(editor.current, at);
  };
  const panes = [
    {
      name: 'Tables',
      width: 260,
      class: 'side',
      content: (
        <>
          <div class="bar">
            <Tabs label="Beside the console" tabs={SIDES} value={side} onChange={setSide} />
          </div>
          {side === 'History' ? (
            <History language="sql" onOpen={one => insert(one.query)} />
          ) : (
            <Tables
              catalog={catalog}
              onInsert={insert}
              onRead={sql => {
                insert(sql);
                start();
              }}
            />
          )}
        </>
      ),
    },
    {
      name: 'Console',
      content: (
        <>
          <div class="bar">
            <h1 class="title sql-title">SQL</h1>
            <span class="grow muted ellipsis">PostgreSQL's dialect. You are asked before anything is written.</span>
            {running.value ? (
              <button type="button" class="run stop" onClick={stop}>
                Cancel <kbd class="optional">{shown(SHORTCUTS.cancel.key)}</kbd>
              </button>
            ) : (
              <button type="button" class="run" onClick={start}>
                {hasSelection ? 'Run selection' : 'Run'} <kbd class="optional">{shown(SHORTCUTS.run.key)}</kbd>
              </button>
            )}
          </div>
          <div class="low" style={{ height: `min(${height}px, 60%)` }}>
            <Editor
              label="SQL"
              doc={draft.peek()}
              language={language}
              hint="Write a statement, or press Ctrl-Space"
              keys={[{ key: SHORTCUTS.run.key, run: start }]}
              onChange={keepDraft}
              onCursor={() => setHasSelection(editor.current?.state.selection.main.empty === false)}
              faults={faults}
              view={editor}
            />
          </div>
          <Splitter row label="Between statements and results" value={height} onMove={resize} />
          <Results outcome={outcome.value} onError={showError} />
        </>
      ),
    },
  ];
  return (
    <div class="page">
      <SkipLink to="editor" focus={focusEditor} />
      <Split id="sql" panes={panes} shown={pane} onShow={setPane} />
      <Confirmation />
    </div>
  );
}

/** Selects a text, after adding it at the end unless it has lines of its own already. Nothing is replaced. */
function select(view: EditorView, sql: string): void {
  const text = view.state.doc.toString();
  const present = `\n${text}\n`.indexOf(`\n${sql}\n`);
  const gap = text.trim() === '' ? '' : `${/;\s*$/.test(text) ? '' : '\n;'}\n\n`;
  const anchor = present < 0 ? text.length + gap.length : present;
  view.dispatch({
    changes: present < 0 ? { from: text.length, insert: gap + sql } : undefined,
    selection: { anchor, head: anchor + sql.length },
    scrollIntoView: true,
  });
}

/** Where the error is in the editor, while that still has the text that was run. */
function offsetOfError(found: Outcome | undefined): number | undefined {
  const place = found?.reply?.error?.position;
  if (!found || !place || !draft.peek().startsWith(found.sql, found.offset)) return undefined;
  const lines = found.sql.split('\n');
  const before = [
    ...lines.slice(0, place.line - 1),
    [...(lines[place.line - 1] ?? '')].slice(0, place.column - 1).join(''),
  ];
  return found.offset + before.join('\n').length;
}

function faultsOf(found: Outcome | undefined): Fault[] {
  const at = offsetOfError(found);
  if (at === undefined) return [];
  const lines = draft.peek().slice(0, at).split('\n');
  const place: Place = { line: lines.length, column: (lines.at(-1)?.length ?? 0) + 1 };
  return [{ ...place, message: found?.reply?.error?.message ?? '' }];
}

function Confirmation() {
  const script = asking.value;
  if (!script) return null;
  return (
    <FormDialog
      title="This changes the database"
      action="Run and write"
      destructive
      onSubmit={() => void run(script, 'write')}
      onClose={() => {
        asking.value = undefined;
      }}
    >
      <pre class="sql-script" role="region" aria-label="Statements" tabIndex={0}>
        {script.sql}
      </pre>
      <p class="muted">
        Nothing is written yet. The text runs as one transaction, unless it has its own BEGIN and COMMIT.
      </p>
    </FormDialog>
  );
}
