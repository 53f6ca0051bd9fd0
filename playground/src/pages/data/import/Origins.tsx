//! The choice of the earlier import whose rows are skipped, for a file whose rows have no key.

import type { Origin } from '../../../api/files';
import { timeText } from '../../../moment';

interface Props {
  earlier: readonly Origin[];
  onChoose(origin: Origin): void;
}

const OFFERED_MAX = 5;

/** The server takes the format of a file from it. */
const endingOf = (name: string) => /(\.\w+)?(\.gz|\.zst)?$/.exec(name.toLowerCase())?.[0];

/** For a file whose name is new here, while its collection has records. */
export function AskOrigin({ name, earlier, onChoose }: Props & { name: string }) {
  const candidates = earlier.filter(
    one => endingOf(one.name) === endingOf(name) && earlier.find(other => other.name === one.name) === one,
  );
  const offered = candidates.slice(0, OFFERED_MAX);
  return (
    <p class="note warn-note">
      <span class="whole" role="alert">
        Rows without a unique key are recognised only by their file's name. A renamed copy of an imported file adds its
        records a second time. If this is one, {offered.length > 0 && 'select its original or '}
        give it its old name.
      </span>
      {offered.map(origin => (
        <button key={origin.name} type="button" class="plain" onClick={() => onChoose(origin)}>
          It is a copy of {origin.name}
        </button>
      ))}
      <button type="button" class="plain" onClick={() => onChoose({ name })}>
        It is not a renamed copy
      </button>
    </p>
  );
}

const AGAIN = 'again';

/** A name may have been used for several files, each of which was imported "as new records". */
export function OriginChoice({ origin, earlier, isLocked, onChoose }: Props & { origin: Origin; isLocked: boolean }) {
  const { name, label = '' } = origin;
  const labels = earlier.flatMap(one => (one.name === name && one.label) || []);
  const choose = (value: string) =>
    onChoose({ name, label: value === AGAIN ? new Date().toISOString() : value || undefined });
  return (
    <label>
      Rows that were imported from {name} before
      <select
        value={label === '' || labels.includes(label) ? label : AGAIN}
        onChange={event => choose(event.currentTarget.value)}
        disabled={isLocked}
      >
        {labels.map(one => (
          <option key={one} value={one}>
            Skip those of {timeText(one)}
          </option>
        ))}
        <option value="">{labels.length > 0 ? 'Skip those of the first import' : 'Skip'}</option>
        <option value={AGAIN}>Import again, as new records</option>
      </select>
    </label>
  );
}
