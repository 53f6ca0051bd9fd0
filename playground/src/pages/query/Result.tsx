//! What came of an operation: as JSON, as a table, as its plan. Errors lead to their place.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { type Operation, type Reply, type Timing, warningsOf } from '../../api/http';
import { replaceDocument, reveal } from '../../editor/create';
import { resultLanguage } from '../../editor/result';
import { indent, placeOf, type Room } from '../../json';
import { SHORTCUTS, shown } from '../../shortcuts';
import { schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import { copyText } from '../../ui/copy';
import { saveFile } from '../../ui/download';
import { Editor, useEditor } from '../../ui/Editor';
import { columnsOf, Grid } from '../../ui/Grid';
import { Icon } from '../../ui/Icon';
import { named, Tabs } from '../../ui/Tabs';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { count, duration, size } from '../../words';
import { withAsOf } from '../past/as-of';
import { TimeTravelButton } from '../past/TimeTravel';
import { Console } from './Console';
import { Faults } from './Faults';
import { listsOf } from './lists';
import { meaningOf } from './operation';
import { PlanView, Warnings } from './Plan';
import { missesIndex } from './quicken';
import { type Outcome, running } from './run';
import { selectedBy } from './selected';

/** Of a larger answer the beginning is shown; the whole can be copied and downloaded. */
const SHOWN_BYTES_MAX = 5_000_000;
const BEGINNING: Room = { charsMax: 500_000, stringCharsMax: 1_000 };

const VIEWS = named('Result', 'Table', 'Plan');
const ICONS = { copy: 'M7 7h10v10H7zM13 7V3H3v10h4', download: 'M10 3v10M6 9l4 4 4-4M4 17h12' };

interface Props {
  outcome?: Outcome;
  /** The one under the cursor, which may have changed since the outcome. */
  operation: Operation;
  writes: boolean;
  view: string;
  onView(view: string): void;
  explain(measured: boolean): void;
  /** Builds the indexes that the operation misses. */
  quicken(): void;
  onPlace(line: number, column: number): void;
}

export function Result({ outcome, operation, writes, view, onView, explain, quicken, onPlace }: Props) {
  const editor = useEditor();
  const reply = outcome?.reply;
  const tooLarge = (reply?.bytes ?? 0) > SHOWN_BYTES_MAX;
  const text = useMemo(
    () => (reply ? indent(reply.raw, ['extensions'], tooLarge ? BEGINNING : undefined) : ''),
    [reply],
  );
  const faults = outcome?.plan?.faults ?? reply?.body.errors ?? [];

  useEffect(() => {
    if (editor.current) replaceDocument(editor.current, text);
  }, [text]);
  const showPath = (path: (string | number)[]) => {
    onView('Result');
    const at = placeOf(text, ['data', ...path]);
    if (at === undefined && tooLarge) toast('That part of the result is not shown. Download the result to see it.');
    if (at !== undefined) setTimeout(() => editor.current && reveal(editor.current, at));
  };

  return (
    <>
      <div class="bar result-bar">
        <Tabs label="Views of the result" tabs={VIEWS} value={view} onChange={onView} />
        <span class="grow" />
        <TimeTravelButton />
        {reply && <Takeaway reply={reply} text={tooLarge ? reply.raw : text} />}
      </div>
      {faults.length > 0 && <Faults faults={faults} onPlace={onPlace} onPath={showPath} />}
      {outcome?.problem && (
        <p class="note bad-note" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome?.replay && (
        <p class="note warn-note" role="status">
          {outcome.replay}
        </p>
      )}
      {view !== 'Plan' && <ReplyWarnings outcome={outcome} operation={operation} quicken={quicken} />}
      {tooLarge && view !== 'Plan' && (
        <p class="note warn-note">
          The result has {size(reply?.bytes ?? 0)}.{' '}
          {view === 'Table' ? 'Long texts are cut here.' : 'Only its beginning is shown, and long texts are cut.'} Copy
          and Download give you all of it.
        </p>
      )}
      {view === 'Result' && (
        <div class="grow">
          <Editor
            label="Result"
            doc={text}
            language={resultLanguage()}
            readOnly
            view={editor}
            hint={`Press ${shown(SHORTCUTS.run.key)} to see the result here.`}
          />
        </div>
      )}
      {view === 'Table' && <Table reply={reply} />}
      {view === 'Plan' && <PlanView outcome={outcome} writes={writes} explain={explain} quicken={quicken} />}
      {view !== 'Plan' && <Console body={reply?.body} />}
      <Status outcome={outcome} />
    </>
  );
}

function Takeaway({ reply, text }: { reply: Reply; text: string }) {
  const copy = async () => toast((await copyText(text)) ? 'Result copied.' : 'Could not copy. Download it instead.');
  const download = () => saveFile('result.json', [reply.raw], 'application/json');
  return (
    <>
      <button type="button" class="ghost icon" aria-label="Copy" title="Copy" onClick={() => void copy()}>
        <Icon path={ICONS.copy} size={16} />
      </button>
      <button type="button" class="ghost icon" aria-label="Download" title="Download" onClick={download}>
        <Icon path={ICONS.download} size={16} />
      </button>
    </>
  );
}

function ReplyWarnings({ outcome, operation, quicken }: Pick<Props, 'outcome' | 'operation' | 'quicken'>) {
  const reply = outcome?.reply;
  const warnings = warningsOf(reply?.body.extensions);
  // Only the plan says whether an index would help, and only admins get one.
  const { value: helped } = useLoaded(
    async () =>
      reply && warnings.length > 0 && isAdmin.value && (await missesIndex(reply.operation)) ? reply : undefined,
    [reply],
  );
  // The index is built for the operation under the cursor, so the warnings must be about that one.
  const mayAddIndex =
    reply &&
    helped === reply &&
    meaningOf(reply.operation) === meaningOf({ ...operation, query: withAsOf(operation, outcome.moment).query });
  return <Warnings warnings={warnings} quicken={mayAddIndex ? quicken : undefined} />;
}

function Table({ reply }: { reply?: Reply }) {
  const lists = useMemo(
    () => listsOf(reply?.body.data, selectedBy(schema.value, reply?.operation)),
    [reply, schema.value],
  );
  const [path, setPath] = useState('');
  const list = lists.find(one => one.path === path) ?? lists[0];
  const columns = useMemo(() => columnsOf(list?.rows ?? [], list?.fields), [list]);
  if (!list) return <p class="grow pad muted">The result contains no list of records.</p>;
  return (
    <>
      {lists.length > 1 && (
        <div class="bar small">
          <Tabs small label="Lists" tabs={named(...lists.map(one => one.path))} value={list.path} onChange={setPath} />
        </div>
      )}
      {list.rows.length > 0 ? (
        <Grid label={list.path} rows={list.rows} columns={columns} />
      ) : (
        <p class="grow pad muted">{list.path} is empty.</p>
      )}
    </>
  );
}

function Status({ outcome }: { outcome?: Outcome }) {
  const reply = outcome?.reply;
  if (running.value) {
    return (
      <div class="status" role="status">
        running
      </div>
    );
  }
  const { cost } = reply?.body.extensions ?? {};
  const failed = Boolean(reply?.body.errors);
  return (
    <div class="status" role="status">
      {reply && (
        <>
          <b class={failed ? 'bad' : 'ok'}>
            {failed ? '✗ ' : '✓ '}
            {reply.status}
          </b>
          <span>{duration(reply.millis)}</span>
          {reply.timing && <span title={partsOf(reply.timing)}>{duration(reply.timing.total)} server</span>}
          {typeof cost === 'number' && <span>cost {count(cost)}</span>}
          {typeof cost === 'object' && cost !== null && (
            <>
              {cost.reads !== undefined && <span>{count(cost.reads)} reads</span>}
              {cost.estimated !== undefined && <span>cost {count(cost.estimated)}</span>}
            </>
          )}
          <span>{size(reply.bytes)}</span>
          <span class="grow" />
          {reply.version && (
            <span>
              as of <Time short of={reply.version} />
            </span>
          )}
        </>
      )}
    </div>
  );
}

/** What the server did in its time. */
const partsOf = ({ known, prepare, snapshot, execute }: Timing) =>
  [
    `${duration(prepare)} to ${known ? 'plan (cached)' : 'parse, validate and plan'}`,
    `${duration(snapshot)} to get a snapshot`,
    `${duration(execute)} to execute`,
  ].join('\n');
