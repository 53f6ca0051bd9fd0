//! The commits that the slider shows: those around the moment being read, and new ones as they are written.

import { useEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import type { Collection } from '../../collection';
import { returned } from '../../state/server';
import { serverState } from './as-of';
import { COMMITS_LISTED_MAX, messagesOf, type Period, type ReadMessage, readNewest, readPeriod } from './commits';

export interface Timeline extends Period {
  collection: string;
  hasEarlier: boolean;
  hasLater: boolean;
}

type Listed = Omit<Timeline, 'collection'>;

/** Polled, because a browser has few connections for subscriptions, and a busy stream would send far more than is shown. */
const POLL_INTERVAL_MS = 1_500;
/** New commits are appended until there are so many. Old ones stay: the user may be reading one. */
const COMMITS_SHOWN_MAX = COMMITS_LISTED_MAX + 50;

const newestVersion = async () => Number((await serverState()).version);

/** Appends the commits that follow, as far as there is room. */
async function extended(read: ReadMessage, listed: Listed): Promise<Listed> {
  const newest = await newestVersion();
  if (newest <= listed.through) return listed;
  const period = await readPeriod(read, listed.through, newest);
  const all = [...listed.commits, ...period.commits];
  const omitted = all[COMMITS_SHOWN_MAX];
  const through = omitted ? omitted.version - 1 : period.through;
  const commits = period.commits.length > 0 ? all.slice(0, COMMITS_SHOWN_MAX) : listed.commits;
  return { ...listed, commits, through, hasLater: through < newest };
}

async function listedAround(read: ReadMessage, micros: number): Promise<Listed> {
  const period = await readNewest(read, Math.min(micros, await newestVersion()));
  return extended(read, { ...period, hasLater: false });
}

/** `micros` is the moment being read. Without a collection there is no timeline. */
export function useTimeline(collection: Collection | undefined, micros: number) {
  const [{ timeline: loaded, error }, setState] = useState<{ timeline?: Timeline; error?: string }>({});
  const timeline = loaded?.collection === collection?.name ? loaded : undefined;
  const anchor = useRef(micros);
  const isOutside =
    timeline && ((micros <= timeline.after && timeline.hasEarlier) || (micros > timeline.through && timeline.hasLater));
  if (isOutside) anchor.current = micros;
  useEffect(() => {
    if (!collection) return setState({});
    const controller = new AbortController();
    const read = messagesOf(collection, controller.signal);
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async (known?: Listed) => {
      try {
        const listed = !known
          ? await listedAround(read, micros)
          : document.hidden
            ? known
            : await extended(read, known);
        if (controller.signal.aborted) return;
        setState({ timeline: { ...listed, collection: collection.name } });
        const isFull = listed.hasLater && listed.commits.length >= COMMITS_SHOWN_MAX;
        if (!isFull) timer = setTimeout(() => void load(listed), POLL_INTERVAL_MS);
      } catch (failure) {
        if (controller.signal.aborted) return;
        setState(state => ({ ...state, error: messageOf(failure) }));
        if (known) timer = setTimeout(() => void load(known), POLL_INTERVAL_MS);
      }
    };
    void load();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [collection?.name, anchor.current, returned.value]);
  return { timeline, error };
}
