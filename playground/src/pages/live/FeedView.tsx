//! What a subscription delivers, and the state of its connection. The Live and Query pages share it.

import { useMemo, useState } from 'preact/hooks';
import { warningsOf } from '../../api/http';
import { schema } from '../../state/server';
import { saveFile } from '../../ui/download';
import { columnsOf, Grid } from '../../ui/Grid';
import { Prose } from '../../ui/Prose';
import { named, Tabs } from '../../ui/Tabs';
import { Time } from '../../ui/Time';
import { count, counted } from '../../words';
import { Console } from '../query/Console';
import { Faults } from '../query/Faults';
import type { List } from '../query/lists';
import { ChangeLog, recordFieldsOf } from './ChangeLog';
import type { Feed, LiveRow } from './feed';

/** As long as the animation: a row that scrolls into view later does not flash. */
const FLASH_MS = 1_500;
const VIEWS = named('Table', 'JSON');

export function FeedView({ feed, onPlace }: { feed: Feed; onPlace(line: number, column: number): void }) {
  const [view, setView] = useState('Table');
  const [filter, setFilter] = useState('');
  const log = feed.log.value;
  const latest = feed.latest.value;
  const [root = ''] = Object.keys(latest?.data ?? {});
  const fields = useMemo(() => recordFieldsOf(feed.fieldsAt, root), [feed, root, schema.value]);
  const download = () =>
    log
      ? saveFile('changes.jsonl', log.map(entry => `${entry.json}\n`).reverse())
      : saveFile('result.json', [JSON.stringify(latest)]);
  return (
    <>
      <div class="bar">
        {log ? (
          <input
            type="search"
            aria-label="Filter the changes"
            placeholder="Filter"
            value={filter}
            onInput={event => setFilter(event.currentTarget.value)}
          />
        ) : (
          <Tabs label="Views of the result" tabs={VIEWS} value={view} onChange={setView} />
        )}
        <span class="grow" />
        {feed.status.value !== 'failed' && (
          <button type="button" class="plain" onClick={() => (feed.isActive ? feed.stop() : void feed.start())}>
            {feed.isActive ? 'Stop' : 'Resume'}
          </button>
        )}
        {log && (
          <button type="button" class="ghost" onClick={() => feed.clear()}>
            Clear
          </button>
        )}
        {latest && (
          <button type="button" class="ghost" onClick={download}>
            Download
          </button>
        )}
      </div>
      {feed.faults.value.length > 0 && <Faults faults={feed.faults.value} onPlace={onPlace} />}
      {warningsOf(latest?.extensions).map(warning => (
        <p key={warning} class="note warn-note">
          <span>
            <Prose text={warning} />
          </span>
        </p>
      ))}
      {!latest && <div class="grow" />}
      {log && <ChangeLog log={log} filter={filter} fields={fields} />}
      {latest && !log && view === 'Table' && <LiveTable rows={feed.rows.value} lists={feed.lists} />}
      {latest && !log && view === 'JSON' && (
        <pre class="grow scroll pad" tabIndex={0}>
          {JSON.stringify(latest.data, null, 2)}
        </pre>
      )}
      <Console body={{ extensions: latest?.extensions, errors: feed.faults.value }} />
      <Status feed={feed} />
    </>
  );
}

function LiveTable({ rows, lists: [list, other] }: { rows: readonly LiveRow[]; lists: readonly List[] }) {
  if (rows.length === 0) return <p class="grow pad muted">The result contains no records.</p>;
  const values = rows.map(row => row.values);
  const newest = rows.reduce((time, row) => Math.max(time, row.changedAt ?? 0), 0);
  const classOf = (changedAt = -1) =>
    `${changedAt === newest ? 'changed' : ''} ${Date.now() - changedAt < FLASH_MS ? 'flash' : ''}`;
  return (
    <>
      {other && <p class="note muted">This table is {list?.path}. JSON shows the whole result.</p>}
      <Grid
        label="Live result"
        rows={values}
        columns={columnsOf(values, list?.fields)}
        rowKey={(_, at) => rows[at]?.key ?? at}
        rowClass={(_, at) => classOf(rows[at]?.changedAt)}
      />
    </>
  );
}

function Status({ feed }: { feed: Feed }) {
  const status = feed.status.value;
  const log = feed.log.value;
  const dot = { connected: 'on', reconnecting: 'off', failed: 'off', connecting: '', stopped: '' }[status];
  return (
    <div class="status">
      {/* Only the state is announced: the counters change with every message. */}
      <span role="status" aria-label="Subscription">
        <span class={`dot ${dot}`} /> {status}
      </span>
      <span>{counted(feed.received.value, log ? 'change' : 'result')}</span>
      {log && log.length < feed.received.value && <span>last {count(log.length)} kept</span>}
      {feed.resumedAfter.value && (
        <span>
          resumed after <Time short of={feed.resumedAfter.value} />
        </span>
      )}
      <span class="grow" />
      {feed.version && (
        <span>
          as of <Time short of={feed.version} />
        </span>
      )}
    </div>
  );
}
