//! What one view sees of a collection: a live query under its rules, and the rules that admit each of its rows.

import { useEffect, useRef, useState } from 'preact/hooks';
import { type Admissions, loadAdmissions } from '../../api/access';
import type { ViewAs } from '../../api/connection';
import { messageOf } from '../../api/errors';
import type { Body } from '../../api/http';
import { subscribe } from '../../api/subscribe';
import { returned } from '../../state/server';
import type { Row } from '../../ui/Grid';
import { selectionOf } from '../data/read';
import { serverState } from '../past/as-of';
import type { Api } from './api';
import { textOfView } from './views';

export const ROWS_MAX = 100;
/** A write to another collection can change which rule admits a row, and leave the result as it is. */
const POLL_INTERVAL_MS = 3_000;
/** A busy collection sends many results a second. */
const PAUSE_MS = 200;

export interface Result {
  rows: readonly Row[];
  hasMore: boolean;
  /** When each row arrived or changed; those of the first result are absent. */
  changedAt: ReadonlyMap<string, number>;
}

export interface Live {
  status: 'connecting' | 'live' | 'reconnecting' | 'failed';
  result?: Result;
  trouble?: string;
}

/** The newest records. Subscribes once the view's API is known, and only if it lists the collection. */
export function useLive(view: ViewAs, api: Api | undefined, name: string): Live {
  const [live, setLive] = useState<Live>({ status: 'connecting' });
  useEffect(() => {
    const collection = api?.collections.find(one => one.name === name);
    if (!api || !collection) return;
    const order = collection.orders.includes('id') ? ', orderBy: [{ id: DESC }]' : '';
    const selection = selectionOf(api.schema, collection, api.collections, 0);
    const query = `subscription Compare { found: ${collection.plural}(first: ${ROWS_MAX}${order}) { nodes { ${selection} } pageInfo { hasNextPage } } }`;
    const controller = new AbortController();
    const fail = (trouble?: string) => controller.signal.aborted || setLive({ status: 'failed', trouble });
    subscribe(
      { query },
      {
        view,
        resumeAfter: () => undefined,
        onMessage: body =>
          setLive(last => ({
            status: 'live',
            result: resultOf(body, last.result),
            trouble: body.errors?.[0]?.message,
          })),
        onInterrupted: trouble => setLive(last => ({ ...last, status: 'reconnecting', trouble })),
      },
      controller.signal,
    ).then(
      faults => fail(faults[0]?.message),
      error => fail(messageOf(error)),
    );
    return () => controller.abort();
  }, [api, name]);
  return live;
}

function resultOf({ data }: Body, last?: Result): Result {
  const rows: Row[] = data?.found?.nodes ?? [];
  const versions = new Map(last?.rows.map(row => [row.id, row._meta.version]));
  const changedAt = new Map<string, number>();
  for (const { id, _meta } of last ? rows : []) {
    const at = versions.get(id) === _meta.version ? last?.changedAt.get(id) : Date.now();
    if (at) changedAt.set(id, at);
  }
  return { rows, changedAt, hasMore: data?.found?.pageInfo.hasNextPage ?? false };
}

interface Admitted {
  own?: Admissions;
  /** Of the same rows, for the other view. Undefined if the server refuses that view, which its own pane says. */
  other?: Admissions;
  error?: string;
}

/** Asks again when the rows change or the database was written, one request at a time. */
export function useAdmissions(view: ViewAs, other: ViewAs, collection: string, rows?: readonly Row[]): Admitted {
  const [admitted, setAdmitted] = useState<Admitted>({});
  const latest = useRef(rows);
  latest.current = rows;
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let asked: { rows?: readonly Row[]; version: string; at: number } | undefined;
    setAdmitted(({ own }) => ({ own }));
    const refresh = async () => {
      const shown = latest.current;
      const isKnown = asked !== undefined && asked.rows === shown;
      if (asked && isKnown && (document.hidden || Date.now() - asked.at < POLL_INTERVAL_MS)) return;
      const last = asked?.version;
      asked = { rows: shown, version: '', at: Date.now() };
      const { version } = await serverState();
      if (!isKnown || version !== last) {
        const ids = shown?.map(row => row.id) ?? [];
        const [own, others] = await Promise.all([
          loadAdmissions(view, collection, ids),
          loadAdmissions(other, collection, ids).catch(() => undefined),
        ]);
        if (isCurrent) setAdmitted({ own, other: others });
      }
      asked.version = version;
    };
    const loop = async () => {
      await refresh().catch(error => isCurrent && setAdmitted({ error: messageOf(error) }));
      if (isCurrent) timer = setTimeout(loop, PAUSE_MS);
    };
    void loop();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [textOfView(other), returned.value]);
  return admitted;
}
