//! What came of a script: a table for each statement, its notices, and its error.

import { useMemo, useState } from 'preact/hooks';
import type { SqlMessage, SqlReply, SqlResult } from '../../api/sql';
import { SHORTCUTS, shown } from '../../shortcuts';
import { saveFile } from '../../ui/download';
import { type Column, Grid, Value } from '../../ui/Grid';
import { Tabs } from '../../ui/Tabs';
import { count, counted, duration } from '../../words';
import { toCsv } from '../data/lines';
import { cancelling, type Outcome, running } from './console';

const OUTCOME_UNKNOWN = '08007';

const isNumber = (type: string) => /^(smallint|integer|bigint|numeric|real|double)[^[]*$/.test(type);

export function Results({ outcome, onError }: { outcome?: Outcome; onError(): void }) {
  const reply = outcome?.reply;
  const [chosen, setChosen] = useState<{ reply?: SqlReply; at: number }>();
  const results = reply?.results ?? [];
  const last = results.findLastIndex(one => one.columns);
  const at = chosen && chosen.reply === reply ? chosen.at : last < 0 ? results.length - 1 : last;
  const result = results[at];
  return (
    <>
      {outcome?.problem && (
        <p class="note bad-note" role="alert">
          {outcome.problem}
        </p>
      )}
      {outcome?.isCancelledLate && (
        <p class="note warn-note" role="alert">
          Cancel came too late: all statements have run.
        </p>
      )}
      {reply && <Messages reply={reply} onError={onError} />}
      {results.length > (reply?.error ? 0 : 1) && (
        <div class="bar small">
          <Tabs
            small
            label="Statements"
            tabs={results.map((one, index) => ({ id: String(index), name: `${index + 1} · ${one.tag}` }))}
            value={String(at)}
            onChange={id => setChosen({ reply, at: Number(id) })}
          />
        </div>
      )}
      {result?.truncated && (
        <p class="note warn-note">
          Only the first {count(result.rows.length)} rows are shown. Narrow the statement, or page with OFFSET.
        </p>
      )}
      {result?.columns ? (
        <Rows result={result} />
      ) : (
        <div class="grow column">
          {!outcome && (
            <div class="empty">
              <h2>Your collections, as tables</h2>
              <p>Click a table, or write a statement and press {shown(SHORTCUTS.run.key)}. A selection runs alone.</p>
            </div>
          )}
          {reply && !reply.error && (
            <div class="empty">
              <h2>{result?.tag ?? 'Nothing to run'}</h2>
              <p>{result ? 'The statement returns no rows.' : 'The text has no statement.'}</p>
            </div>
          )}
        </div>
      )}
      <div class="status">
        <span class="grow" role="status">
          {running.value
            ? cancelling.value === running.value
              ? 'cancelling'
              : 'running'
            : reply && <Summary reply={reply} result={result} />}
        </span>
        {result?.columns && (
          <button type="button" class="link sql-download" onClick={() => download(result)}>
            Download CSV{result.truncated && ' of these rows'}
          </button>
        )}
      </div>
    </>
  );
}

function Summary({ reply, result }: { reply: SqlReply; result?: SqlResult }) {
  const done = result?.tag.startsWith('SELECT')
    ? `${result.truncated ? 'first ' : ''}${counted(result.rows.length, 'row')}`
    : (result?.tag ?? '');
  return (
    <>
      <b class={reply.error ? 'bad' : 'ok'}>{reply.error ? `✗ ${reply.error.code}` : `✓ ${done}`}</b>
      {` · ${duration(reply.elapsedMicros / 1_000)}`}
    </>
  );
}

function Messages({ reply: { error, notices, results }, onError }: { reply: SqlReply; onError(): void }) {
  const text = ({ message, detail, hint }: SqlMessage) => [message, detail, hint].filter(Boolean).join(' · ');
  const hasWritten = results.some(one => !/^(SELECT|SHOW|SET|EXPLAIN|BEGIN|FETCH)/.test(one.tag));
  if (!error && notices.length === 0) return null;
  return (
    <div class="sql-messages" role="region" aria-label="Messages" tabIndex={0}>
      {error && (
        <p class="note bad-note" role="alert">
          <b class="bad mono">{error.code}</b>
          <span>{text(error)}</span>
          {error.position && (
            <button type="button" class="link" onClick={onError}>
              Show where
            </button>
          )}
          {hasWritten && error.code !== OUTCOME_UNKNOWN && (
            <span class="muted">Changes since the last COMMIT are rolled back.</span>
          )}
        </p>
      )}
      {notices.map((notice, at) => (
        <p key={at} class="note">
          <b class="mono muted">{notice.severity}</b> <span>{text(notice)}</span>
        </p>
      ))}
    </div>
  );
}

function Rows({ result }: { result: SqlResult }) {
  // Names of columns may repeat, so cells go by position.
  const columns = useMemo(
    () =>
      (result.columns ?? []).map(
        ({ name, type }, at): Column => ({
          name: String(at),
          head: <span title={type}>{name}</span>,
          number: isNumber(type),
          cell: row => <Value value={type === 'boolean' && row[at] !== null ? row[at] === 't' : row[at]} />,
        }),
      ),
    [result],
  );
  return (
    <div class="grow column sql-rows">
      <Grid key={result.tag} label="Rows" rows={result.rows} columns={columns} />
    </div>
  );
}

function download({ columns, rows }: SqlResult): void {
  const holds = new Map<string, { isNumber: boolean; isStored: boolean }>();
  for (const { name, type } of columns ?? []) {
    let title = name;
    while (holds.has(title)) title += '_';
    holds.set(title, { isNumber: isNumber(type), isStored: true });
  }
  const titles = [...holds.keys()].map(title => JSON.stringify(title));
  const lines = rows.map(row => `{${row.map((value, at) => `${titles[at]}:${JSON.stringify(value)}`).join(',')}}`);
  saveFile('result.csv', [toCsv(lines, holds, 'spreadsheet')], 'text/csv');
}
