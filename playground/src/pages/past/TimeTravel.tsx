//! The button that enters the past, and the bar that shows and moves the moment being read.

import { useLayoutEffect, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { localTime, millisOf, parseMoment } from '../../moment';
import { asOf, travelTo } from '../../state/past';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { serverNow } from './as-of';

/** In seconds. Every collection keeps the first; the others need `@history`. */
const SPANS = { '15 minutes': 900, '24 hours': 86_400, '7 days': 604_800, '90 days': 7_776_000 };
const STEPS = 900;

export function TimeTravelButton() {
  if (asOf.value) return null;
  return (
    <button type="button" class="ghost" onClick={() => serverNow().then(travelTo, error => toast(messageOf(error)))}>
      Time travel
    </button>
  );
}

export function TimeTravelBar({ moment }: { moment: string }) {
  const [span, setSpan] = useState(SPANS['15 minutes']);
  const [dragged, setDragged] = useState<string>();
  const [typed, setTyped] = useState<string>();
  const { value: now = moment } = useLoaded(serverNow, [span]);
  useLayoutEffect(() => {
    setDragged(undefined);
    setTyped(undefined);
  }, [moment]);
  const shown = dragged ?? moment;
  const momentAt = (seconds: number) => (seconds === 0 ? now : new Date(millisOf(now) + seconds * 1_000).toISOString());
  const applyTyped = (text: string) => {
    const next = parseMoment(text, moment);
    if (next) travelTo(next);
    else toast('Enter a time such as 2026-12-01 09:00, or a commit version.');
    setTyped(undefined);
  };
  return (
    <section class="note viewing time-travel" aria-label="Time travel">
      <label>
        <b>As of</b>{' '}
        <input
          class="mono"
          size={27}
          title="A local time, a time with an offset, or a commit version"
          value={typed ?? localTime(shown)}
          onInput={event => setTyped(event.currentTarget.value)}
          onChange={event => applyTyped(event.currentTarget.value)}
        />
      </label>
      <span class="muted">read-only</span>
      <input
        type="range"
        aria-label="Moment"
        aria-valuetext={localTime(shown)}
        min={-span}
        max={0}
        step={span / STEPS}
        value={(millisOf(shown) - millisOf(now)) / 1_000}
        onInput={event => setDragged(momentAt(event.currentTarget.valueAsNumber))}
        onChange={event => travelTo(momentAt(event.currentTarget.valueAsNumber))}
      />
      <select
        aria-label="Range of the slider"
        value={span}
        onChange={event => setSpan(Number(event.currentTarget.value))}
      >
        {Object.entries(SPANS).map(([name, seconds]) => (
          <option key={name} value={seconds}>
            {name}
          </option>
        ))}
      </select>
      <button type="button" class="plain" onClick={() => travelTo(undefined)}>
        Back to now
      </button>
    </section>
  );
}
