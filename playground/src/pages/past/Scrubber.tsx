//! The bar of time travel: the moment being read, a slider over commits or clock time, and the chosen commit.

import { signal } from '@preact/signals';
import { useEffect, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { Collection } from '../../collection';
import { localTime, microsOf, parseMoment } from '../../moment';
import { route } from '../../router';
import { travelTo } from '../../state/past';
import { collections } from '../../state/server';
import { isUnrestricted } from '../../state/session';
import { useLoaded } from '../../ui/useLoaded';
import { serverNow } from './as-of';
import { CommitLine } from './CommitLine';
import { Comparison } from './Comparison';
import { Slider, type Stop } from './Slider';
import { UndoDialog } from './UndoDialog';
import { type Timeline, useTimeline } from './useTimeline';
import './past.css';

/** In seconds. Every collection keeps the first; the others need `@history`. */
const SPANS: Record<string, number> = {
  '15 minutes': 900,
  '24 hours': 86_400,
  '7 days': 604_800,
  '90 days': 7_776_000,
};
const CLOCK_STEPS = 180;
/** The page reads a moment once the slider has rested there so long. */
const REST_MS = 60;

/** What the slider runs over: a collection's name or a span. Query keeps the collection that Data showed last. */
const scale = signal('');

export default function Scrubber({ moment }: { moment: string }) {
  const { page, rest } = route.value;
  const inGrid =
    page === 'data' ? (collections.value.find(one => one.name === rest) ?? collections.value[0]) : undefined;
  const offered = (inGrid ? [inGrid] : collections.value).filter(one => one.changes);
  const collection = SPANS[scale.value] ? undefined : (offered.find(one => one.name === scale.value) ?? offered[0]);
  const span = SPANS[scale.value] ? scale.value : '15 minutes';
  useEffect(() => {
    if (inGrid && collection) scale.value = collection.name;
  }, [collection?.name]);

  const micros = microsOf(moment);
  const { timeline, error } = useTimeline(collection, micros);
  const stops = useStops(collection, timeline, span);
  const [dragged, setDragged] = useDragged(moment);
  const indexAt = (time: number) => Math.max(0, stops.filter(stop => stop.micros <= time).length - 1);
  const at = indexAt(dragged ?? micros);
  const commit = stops[at]?.commit;
  const [undoing, setUndoing] = useState<number>();
  // Beyond the ends, the timeline lists other commits.
  const earlier = stops[at - 1]?.micros ?? (timeline?.hasEarlier ? timeline.after : undefined);
  const later = stops[at + 1]?.micros ?? (timeline?.hasLater ? timeline.through + 1 : undefined);
  const step = (name: string, sign: string, to?: number) => (
    <button
      type="button"
      data-repeats
      class="plain icon"
      aria-label={name}
      title={name}
      aria-disabled={to === undefined}
      onClick={() => to !== undefined && travelTo(String(to))}
    >
      {sign}
    </button>
  );
  return (
    <section class="past" aria-label="Time travel">
      <div class="past-row">
        <MomentField moment={dragged ? String(dragged) : moment} />
        <span class="past-read-only">read-only</span>
        {inGrid && (
          <Comparison
            collection={inGrid}
            moment={moment}
            commit={stops[indexAt(micros)]?.commit}
            newest={timeline?.commits.at(-1)?.version}
          />
        )}
        <ScaleChoice offered={offered} value={collection?.name ?? span} />
        <button type="button" class="run" onClick={() => travelTo(undefined)}>
          Back to now
        </button>
      </div>
      <div class="past-steps">
        {step('Earlier', '‹', earlier)}
        <Slider stops={stops} at={at} onMove={index => setDragged(stops[index]?.micros)} />
        {step('Later', '›', later)}
      </div>
      {collection && (
        <div class="past-row past-commit">
          {commit ? (
            <CommitLine collection={collection} commit={commit} rests={dragged === undefined} />
          ) : (
            <span class="grow muted">{error ? '' : absenceOf(collection, timeline)}</span>
          )}
          {error && <span class="warn">⚠ Commits cannot be listed: {error}</span>}
          {commit && isUnrestricted.value && (
            <button type="button" class="plain" onClick={() => setUndoing(commit.version)}>
              Undo this commit…
            </button>
          )}
        </div>
      )}
      {undoing && <UndoDialog key={undoing} version={undoing} onClose={() => setUndoing(undefined)} />}
    </section>
  );
}

/** Why no commit is chosen. */
function absenceOf({ name, history }: Collection, timeline?: Timeline): string {
  if (!timeline) return 'Listing commits';
  if (timeline.hasEarlier) return 'There are earlier commits than those on the slider.';
  const kept = history ? 'its retained history' : 'the 15 minutes that it keeps without @history';
  return timeline.commits.length > 0
    ? `Before the first commit of ${name} in ${kept}.`
    : `${name} has no commit in ${kept}.`;
}

/** The state before the first commit, and each commit; without a collection, even steps of time. */
function useStops(collection: Collection | undefined, timeline: Timeline | undefined, span: string): Stop[] {
  const { value: now } = useLoaded(serverNow, [span, collection === undefined]);
  return useMemo(() => {
    if (collection) {
      const [first] = timeline?.commits ?? [];
      if (!timeline || !first) return [];
      return [{ micros: first.version - 1 }, ...timeline.commits.map(commit => ({ micros: commit.version, commit }))];
    }
    if (!now) return [];
    const step = ((SPANS[span] ?? 0) * 1_000_000) / CLOCK_STEPS;
    return Array.from({ length: CLOCK_STEPS + 1 }, (_, at) => ({ micros: microsOf(now) - (CLOCK_STEPS - at) * step }));
  }, [collection?.name, timeline?.commits, span, now]);
}

/** Where the slider is while the page has not followed it yet. */
function useDragged(moment: string) {
  const [dragged, setDragged] = useState<number>();
  useLayoutEffect(() => {
    if (dragged === undefined) return;
    const timer = setTimeout(() => {
      travelTo(String(dragged));
      setDragged(undefined);
    }, REST_MS);
    return () => clearTimeout(timer);
  }, [dragged, moment]);
  return [dragged, setDragged] as const;
}

function MomentField({ moment }: { moment: string }) {
  const [typed, setTyped] = useState<{ text: string; isInvalid?: boolean }>();
  useLayoutEffect(() => setTyped(undefined), [moment]);
  const apply = (text: string) => {
    const next = parseMoment(text, moment);
    setTyped(next ? undefined : { text, isInvalid: true });
    if (next) travelTo(next);
  };
  return (
    <>
      <label class="past-moment">
        <b>As of</b>
        <input
          class="mono"
          size={27}
          title="A local time, a time with an offset, or a commit version"
          aria-invalid={typed?.isInvalid}
          value={typed?.text ?? localTime(moment)}
          onInput={event => setTyped({ text: event.currentTarget.value })}
          onChange={event => apply(event.currentTarget.value)}
        />
      </label>
      {typed?.isInvalid && (
        <span class="bad" role="alert">
          Enter a time such as 2026-12-01 09:00, or a commit version.
        </span>
      )}
    </>
  );
}

function ScaleChoice({ offered, value }: { offered: readonly Collection[]; value: string }) {
  return (
    <select
      aria-label="Range of the slider"
      value={value}
      onChange={event => {
        scale.value = event.currentTarget.value;
      }}
    >
      {offered.map(({ name }) => (
        <option key={name} value={name}>
          Commits of {name}
        </option>
      ))}
      {Object.keys(SPANS).map(name => (
        <option key={name} value={name}>
          Last {name}
        </option>
      ))}
    </select>
  );
}
