//! The console lines and the failures of functions, as the serving node remembers them.

import { useState } from 'preact/hooks';
import { LOG_LINES_MAX, type LogLine, loadLog } from '../../api/functions';
import { Stack } from '../../ui/Stack';
import { Time } from '../../ui/Time';
import { counted } from '../../words';
import { usePolled } from './usePolled';

const TONES = { INFO: undefined, WARN: 'warn', ERROR: 'bad' };

const matches = (line: LogLine, word: string) =>
  [line.function, line.level, line.text, line.requestId].some(one => one.toLowerCase().includes(word));

export function Log() {
  const { value, error } = usePolled(loadLog);
  const [filter, setFilter] = useState('');
  /** The lines that stand still while somebody reads them. */
  const [held, setHeld] = useState<LogLine[]>();
  const all = held ?? value;
  const lines = all?.filter(line => matches(line, filter.trim().toLowerCase())) ?? [];
  return (
    <>
      <div class="bar">
        <input
          type="search"
          class="grow functions-filter"
          aria-label="Filter the log"
          placeholder="Filter by text, function, level or request"
          value={filter}
          onInput={event => setFilter(event.currentTarget.value)}
        />
        <label class="check functions-follow">
          <input type="checkbox" checked={!held} onChange={() => setHeld(held ? undefined : (value ?? []))} />
          Follow
        </label>
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      {lines.length > 0 ? (
        <ol class="grow scroll functions-list" aria-label="Log" tabIndex={0}>
          {lines.map((line, at) => (
            <Line key={at} line={line} />
          ))}
        </ol>
      ) : (
        <p class="empty">
          {!all && !error && 'Loading'}
          {all?.length === 0 && 'Nothing yet. What functions write with console.log appears here, and so do failures.'}
          {all && all.length > 0 && 'No line matches.'}
        </p>
      )}
      <div class="status">
        <span>{counted(lines.length, 'line')}, newest first</span>
        <span>this node's last {LOG_LINES_MAX}, since it started</span>
      </div>
    </>
  );
}

function Line({ line }: { line: LogLine }) {
  return (
    <li class="functions-line" data-tone={TONES[line.level]}>
      <div class="functions-head">
        <span class="muted">
          <Time short of={line.time} />
        </span>
        <code class="field">{line.function}</code>
        {line.level !== 'INFO' && (
          <span class="badge" data-tone={TONES[line.level]}>
            {line.level.toLowerCase()}
          </span>
        )}
      </div>
      <div>
        <pre>{line.text}</pre>
        <Stack frames={line.stack} />
      </div>
      <code class="muted" title="Request id">
        {line.requestId}
      </code>
    </li>
  );
}
