//! A slider whose stops are evenly spaced, whatever time lies between them: commits come in bursts, and each must be easy
//! to hit. A commit's mark is as high as the logarithm of its size, and has the colours and signs of its effects.

import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { clockText } from '../../moment';
import { isEntering } from '../../state/past';
import { type Commit, tallyOf } from './commits';
import { SIGNS, tallyText } from './Tally';

export interface Stop {
  /** Microseconds since 1970. */
  micros: number;
  commit?: Commit;
}

/** With more stops, their signs would overlap. */
const SIGNED_STOPS_MAX = 40;
const LABELS_MAX = 7;

export function stopText({ micros, commit }: Stop): string {
  const time = clockText(String(micros), commit ? 'millisecond' : 'second');
  return commit ? `${time}: ${tallyText(commit.changes)}` : time;
}

interface Props {
  stops: readonly Stop[];
  at: number;
  onMove(at: number): void;
}

export function Slider({ stops, at, onMove }: Props) {
  const last = Math.max(1, stops.length - 1);
  const place = (index: number) => `${(100 * index) / last}%`;
  const marks = useMemo(() => {
    const labelEvery = Math.ceil(last / (LABELS_MAX - 1));
    return stops.map((stop, index) => (
      <span key={stop.micros} class="past-stop" style={{ left: place(index) }}>
        {stop.commit && <CommitMark commit={stop.commit} isSigned={stops.length <= SIGNED_STOPS_MAX} />}
        {(last - index) % labelEvery === 0 && <small class="past-label">{clockText(String(stop.micros))}</small>}
      </span>
    ));
  }, [stops]);
  const current = stops[at];
  const range = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (isEntering.peek()) range.current?.focus();
    isEntering.value = false;
  }, []);
  // It has the focus while the commits are still being listed, so it is never `disabled`.
  const isEmpty = stops.length < 2;
  return (
    <div class="past-slider" style={{ '--stops': last }}>
      <div class="past-track" aria-hidden="true">
        <span class="past-elapsed" style={{ width: place(at) }} />
        {current && <span class="past-cursor" style={{ left: place(at) }} />}
        {marks}
      </div>
      <input
        ref={range}
        type="range"
        aria-label="Moment"
        aria-valuetext={current && stopText(current)}
        aria-disabled={isEmpty}
        min={0}
        max={isEmpty ? 0 : last}
        value={at}
        onInput={event => onMove(event.currentTarget.valueAsNumber)}
        onPointerMove={({ currentTarget: input, offsetX }) => {
          const stop = stops[Math.round((last * offsetX) / input.clientWidth)];
          input.title = stop ? stopText(stop) : '';
        }}
      />
    </div>
  );
}

function CommitMark({ commit, isSigned }: { commit: Commit; isSigned: boolean }) {
  const tally = tallyOf(commit.changes);
  const height = Math.min(32, 16 + 4 * Math.log2(commit.changes.length));
  return (
    <span
      class="past-mark"
      style={{ height: `${height}px` }}
      data-signs={isSigned ? tally.map(([effect]) => SIGNS[effect]).join('') : undefined}
    >
      {tally.map(([effect, records]) => (
        <i key={effect} data-effect={effect} style={{ flexGrow: records }} />
      ))}
    </span>
  );
}
