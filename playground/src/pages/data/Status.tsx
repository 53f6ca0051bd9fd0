//! Below the grid: how many records there are, and how current they are.

import type { Collection } from '../../collection';
import { Time } from '../../ui/Time';
import { count, counted } from '../../words';
import { again, countAll, found, reading, served, trouble } from './browse';
import { isPaused, type Liveness, liveness } from './live';

const STATES: Record<Liveness['state'], { name: string; dot: string }> = {
  connecting: { name: 'Connecting', dot: '' },
  live: { name: 'Live', dot: 'on' },
  polling: { name: 'Polling', dot: 'on' },
  reconnecting: { name: 'Reconnecting', dot: 'partly' },
  stopped: { name: 'Stopped', dot: 'off' },
};

export function Status({ collection }: { collection: Collection }) {
  const { of, rows, more, version, total, moment } = found.value;
  const isRead = of === collection.name;
  const { state, reason }: Liveness = trouble.value ? { state: 'stopped', reason: trouble.value } : liveness.value;
  const { name, dot } = isPaused.value ? { name: 'Paused', dot: '' } : STATES[state];
  // What changes with every write is not announced.
  return (
    <div class="status records-status">
      <span role="status">
        {!isRead
          ? reading.value
            ? 'Reading'
            : 'Not read'
          : more
            ? `First ${count(rows.length)}`
            : counted(rows.length, 'record')}
      </span>
      {isRead && more && total !== undefined && <span>{count(total)} in total</span>}
      {isRead && more && total === undefined && (
        <button type="button" class="link" disabled={reading.value} onClick={() => void countAll()}>
          Count all
        </button>
      )}
      {served.value.index && <span class="optional">index {served.value.index}</span>}
      {isRead && reading.value && <span>reading</span>}
      <span class="grow" />
      {isRead && version && (moment || isPaused.value || dot !== 'on') && (
        <span>
          as of <Time short of={version} />
        </span>
      )}
      {isRead && !moment && (isPaused.value || state === 'stopped') && (
        <button type="button" class="link" onClick={() => void again()}>
          Refresh
        </button>
      )}
      {isRead && !moment && (
        <button
          type="button"
          class="ghost liveness"
          title={
            isPaused.value
              ? 'Follow changes again'
              : `${reason ?? 'Rows change as anybody writes them.'} Press to pause.`
          }
          onClick={() => {
            isPaused.value = !isPaused.value;
          }}
        >
          <span class={`dot ${dot}`} /> {name}
          <span class="unseen"> updates</span>
        </button>
      )}
    </div>
  );
}
