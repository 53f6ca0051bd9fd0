//! Keeps the rows in sight current, by a live query of their range. That needs no more rights than reading them, and the
//! server skips results that the page has no time for. Where it is refused, the range is polled.

import { batch, computed, effect, signal } from '@preact/signals';
import { messageOf } from '../../api/errors';
import { type Body, execute } from '../../api/http';
import { subscribe } from '../../api/subscribe';
import { asOf } from '../../state/past';
import { look, trouble as lost, returned, schema } from '../../state/server';
import { isUnrestricted } from '../../state/session';
import type { Row } from '../../ui/Grid';
import { found, operationOf, rangeInReach, type Source, settled, sight } from './browse';
import { draft } from './draft';
import { type Page, type Range, rangeOf, withPage, withValues } from './range';
import { isNarrowed } from './read';

export interface Liveness {
  state: 'connecting' | 'live' | 'polling' | 'reconnecting' | 'stopped';
  reason?: string;
}

export const liveness = signal<Liveness>({ state: 'connecting' });
export const isPaused = signal(false);
/** What others wrote a moment ago: by id, the changed fields, or `true` for a row that has appeared. */
export const fresh = signal<ReadonlyMap<string, true | ReadonlySet<string>>>(new Map());

/** A range begins and ends at a multiple of this, so that it lasts through some scrolling. */
const BLOCK = 25;
/** Scrolling past rows subscribes to none of them. */
const SUBSCRIBE_AFTER_MS = 150;
const DRAW_EVERY_MS = 250;
const POLL_EVERY_MS = 2_000;
/** As long as the animation. */
const FRESH_MS = 1_600;

const from = computed(() => (Math.floor(sight.value.first / BLOCK) - 1) * BLOCK);
const to = computed(() => (Math.floor(sight.value.end / BLOCK) + 2) * BLOCK);
const isEditing = computed(() => draft.value !== undefined);
/** Grows when so many rows have left the range that others are in sight. */
const outgrown = signal(0);

/** Follows whatever view is read, until the answer is called. */
export function followRows(): () => void {
  // A browser has few connections to a server, for all its tabs together.
  const isVisible = signal(!document.hidden);
  const onVisibility = () => {
    isVisible.value = !document.hidden;
  };
  document.addEventListener('visibilitychange', onVisibility);
  const stop = effect(() => {
    const source = settled.value;
    if (isPaused.value || !isVisible.value) {
      // The rows are not current again until the next result has arrived.
      liveness.value = { state: 'connecting' };
      return;
    }
    if (!source || source.moment || asOf.value) return;
    const [start, end] = [from.value, to.value, outgrown.value, returned.value];
    const controller = new AbortController();
    // A write moves all scores, and so the rows of a ranked list would slip past the cursors of a range.
    const isRanked = source.view.search !== undefined && !source.view.sort;
    const timer = setTimeout(
      () => void follow(source, isRanked ? rangeInReach() : rangeOf(found.value, start, end), controller.signal),
      SUBSCRIBE_AFTER_MS,
    );
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  });
  return () => {
    stop();
    liveness.value = { state: 'connecting' };
    document.removeEventListener('visibilitychange', onVisibility);
  };
}

async function follow(read: Source, range: Range, signal: AbortSignal): Promise<void> {
  // The server maintains the size of a whole collection, so it costs nothing.
  const source = { ...read, counts: read.counts || (isUnrestricted.value && !isNarrowed(read.view)) };
  const { plural } = source.collection;
  const draw = drawer(range, signal);
  const say = (state: Liveness['state'], reason?: string) => {
    if (!signal.aborted && liveness.value.state !== state) liveness.value = { state, reason };
  };
  /** Answers whether another attempt may succeed. */
  const poll = async (reason?: string): Promise<boolean> => {
    try {
      if (lost.value) throw new Error(lost.value);
      const { body, version } = await execute(operationOf('query', source, range), { signal });
      const page = body.data?.[plural];
      const isRetryable = Boolean(body.errors?.[0]?.extensions?.retryable);
      if (page) draw(page, version);
      say(page ? 'polling' : isRetryable ? 'reconnecting' : 'stopped', page ? reason : body.errors?.[0]?.message);
      return Boolean(page) || isRetryable;
    } catch (error) {
      say('reconnecting', messageOf(error));
      return true;
    }
  };
  const subscriber = {
    resumeAfter: () => undefined,
    onMessage({ data, extensions }: Body) {
      if (data?.[plural]) draw(data[plural], extensions?.version);
      say('live');
    },
    // Other tabs may hold all connections.
    onInterrupted: (reason: string) => void poll(reason),
  };
  const [fault] = schema.value?.getSubscriptionType()?.getFields()[plural]
    ? await subscribe(operationOf('subscription', source, range), subscriber, signal)
    : [];
  if (signal.aborted) return;
  if (['GRAPHQL_VALIDATION_FAILED', 'UNAUTHENTICATED'].includes(fault?.extensions?.code ?? '')) {
    say('stopped', fault?.message);
    return look();
  }
  while (!signal.aborted) {
    const began = performance.now();
    if (!(await poll(fault?.message))) return;
    // As the server paces a live query.
    await new Promise(resolve => setTimeout(resolve, Math.max(POLL_EVERY_MS, 10 * (performance.now() - began))));
  }
}

/** Shows the newest result, a few times a second at most. While a cell is open, no row comes, goes or moves. */
function drawer(range: Range, signal: AbortSignal): (page: Page, version?: string) => void {
  let newest: { page: Page; version?: string } | undefined;
  let isDue = false;
  let drawnAt = Number.NEGATIVE_INFINITY;
  const draw = () => {
    isDue = false;
    if (signal.aborted || !newest) return;
    drawnAt = performance.now();
    const { page, version } = newest;
    const old = found.value;
    const listed = isEditing.value ? { rows: withValues(old.rows, page) } : withPage(range, page);
    batch(() => {
      markFresh(old.rows, page);
      found.value = { ...old, ...listed, version: version ?? old.version, total: page.totalCount };
    });
    const isShort = range.head.length + page.edges.length < sight.value.end && range.tail.length > Number(range.more);
    if (isShort && !isEditing.value) outgrown.value += 1;
  };
  const soon = () => {
    if (!isDue) setTimeout(draw, Math.max(0, drawnAt + DRAW_EVERY_MS - performance.now()));
    isDue = true;
  };
  signal.addEventListener(
    'abort',
    effect(() => {
      if (!isEditing.value && newest) soon();
    }),
  );
  return (page, version) => {
    newest = { page, version };
    soon();
  };
}

function markFresh(before: readonly Row[], { edges }: Page): void {
  const old = new Map(before.map(row => [row.id, row]));
  const marks = new Map<string, true | ReadonlySet<string>>();
  for (const { node } of edges) {
    const row = old.get(node.id);
    const differs = (name: string) =>
      row?.[name] !== node[name] && JSON.stringify(row?.[name]) !== JSON.stringify(node[name]);
    const names = row && Object.keys(node).filter(differs);
    if (!names || names.length > 0) marks.set(node.id, names ? new Set(names) : true);
  }
  if (marks.size === 0) return;
  fresh.value = new Map([...fresh.value, ...marks]);
  setTimeout(() => {
    fresh.value = new Map([...fresh.value].filter(([id, mark]) => marks.get(id) !== mark));
  }, FRESH_MS);
}
