//! Marks the rows and cells of the Data grid that differ from the present or from the state before the commit, and says
//! what the marks mean.

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import type { Collection } from '../../collection';
import { route } from '../../router';
import { type Mark, ROW_PIXELS, type Row } from '../../ui/Grid';
import { count } from '../../words';
import { found } from '../data/browse';
import { overlay } from '../data/overlay';
import { PAGE } from '../data/read';
import { queryOf, viewOf } from '../data/view';
import { type Commit, effectOf } from './commits';
import { type Baseline, compareRow, DELETED_BY_COMMIT, type RowComparison, withDeleted } from './row-marks';
import { loadRows } from './rows';

interface Props {
  collection: Collection;
  moment: string;
  commit?: Commit;
  /** Changes when the collection is written. */
  newest?: number;
}

interface Compared {
  /** The moment, baseline and collection that this belongs to. */
  key: string;
  /** By id; undefined for a row that does not differ. */
  rows: ReadonlyMap<string, RowComparison | undefined>;
  deleted: readonly Row[];
}

const KINDS: Mark['kind'][] = ['added', 'changed', 'deleted'];

export function Comparison({ collection, moment, commit, newest }: Props) {
  const [baseline, setBaseline] = useState<Baseline>('now');
  const { compared, error } = useCompared({ collection, moment, commit, newest }, baseline);
  const { sort, search } = viewOf(collection, queryOf(route.value.parameters));
  const isSorted = sort !== undefined || search !== undefined;
  useLayoutEffect(() => {
    overlay.value = compared && {
      rows: read => withDeleted(read, compared.deleted, isSorted),
      rowMark: row => compared.rows.get(row.id)?.mark,
      cellMark: (row, column) => compared.rows.get(row.id)?.cells.get(column),
    };
    return () => {
      overlay.value = undefined;
    };
  }, [compared, isSorted]);
  const marks = [...(compared?.rows.values() ?? [])];
  const tally = KINDS.map(kind => ({ kind, rows: marks.filter(one => one?.mark.kind === kind).length }));
  const lastShown = useRef(-1);
  const showNext = (kind: Mark['kind']) => {
    const places = withDeleted(found.value.rows, compared?.deleted ?? [], isSorted).flatMap((row, at) =>
      compared?.rows.get(row.id)?.mark.kind === kind ? at : [],
    );
    lastShown.current = places.find(at => at > lastShown.current) ?? places[0] ?? 0;
    scrollToRow(lastShown.current);
  };
  return (
    <div class="past-legend" role="group" aria-label="Differences in the rows shown">
      <label>
        <span class="muted">Compare with</span>{' '}
        <select value={baseline} onChange={event => setBaseline(event.currentTarget.value as Baseline)}>
          <option value="now">now</option>
          <option value="before">before the commit</option>
        </select>
      </label>
      {error && (
        <span class="warn ellipsis" title={error}>
          ⚠ Not compared: {error}
        </span>
      )}
      {compared && tally.every(one => one.rows === 0) && <span class="muted">no row shown differs</span>}
      {tally.map(
        ({ kind, rows }) =>
          rows > 0 && (
            <button
              key={kind}
              type="button"
              class="mark-sample"
              data-kind={kind}
              title="Scroll to the next one"
              onClick={() => showNext(kind)}
            >
              {count(rows)} {kind === 'added' ? 'created' : kind}
            </button>
          ),
      )}
    </div>
  );
}

/** Its first changed cell comes into sight too, which is often far to the right. */
function scrollToRow(at: number): void {
  const box = document.querySelector('.records .gridbox');
  if (!box) return;
  box.scrollTop = at * ROW_PIXELS - box.clientHeight / 3;
  const reveal = () =>
    box
      .querySelector(`[aria-rowindex="${at + 2}"] > [data-mark]`)
      ?.scrollIntoView({ block: 'nearest', inline: 'center' });
  // The grid draws the row in the task after the next frame.
  requestAnimationFrame(() => setTimeout(reveal));
}

/** Compares the rows that the grid has read, each once. */
function useCompared({ collection, moment, commit, newest }: Props, baseline: Baseline) {
  const [state, setState] = useState<{ compared?: Compared; error?: string }>({});
  const { of, rows, moment: read } = found.value;
  const address = route.value.parameters;
  const keyAt = (at?: string) => `${of} ${at} ${baseline} ${address}`;
  const key = keyAt(moment);
  const revision = baseline === 'now' ? newest : commit?.version;
  const comparedRevision = useRef(revision);
  useEffect(() => {
    if (of !== collection.name || read !== moment) return;
    if (baseline === 'before' && !commit) return setState({});
    const controller = new AbortController();
    const { signal } = controller;
    const earlier = baseline === 'before' && commit ? String(commit.version - 1) : undefined;
    const known = state.compared?.key === key && comparedRevision.current === revision ? state.compared : undefined;
    const compare = async (): Promise<Compared> => {
      const fresh = rows.filter(row => !known?.rows.has(row.id));
      const others = await loadRows(
        collection,
        fresh.map(row => row.id),
        { moment: earlier, signal },
      );
      const compared = new Map(known?.rows);
      for (const row of fresh) compared.set(row.id, compareRow(collection, baseline, row, others.get(row.id)));
      if (known || !earlier || !commit) return { key, rows: compared, deleted: known?.deleted ?? [] };
      const ids = commit.changes.filter(one => effectOf(one) === 'deleted').map(one => one.id);
      const { filter: where, search } = viewOf(collection, queryOf(address));
      const deleted = await loadRows(collection, ids.slice(0, PAGE), { moment: earlier, where, search, signal });
      for (const id of deleted.keys()) compared.set(id, DELETED_BY_COMMIT);
      return { key, rows: compared, deleted: [...deleted.values()] };
    };
    compare().then(
      compared => {
        if (signal.aborted) return;
        comparedRevision.current = revision;
        setState({ compared });
      },
      failure => signal.aborted || setState({ error: messageOf(failure) }),
    );
    return () => controller.abort();
  }, [key, read, rows, revision]);
  // The grid keeps the rows of the last moment until the next one's are read, and so their marks stay.
  return { compared: state.compared?.key === keyAt(read) ? state.compared : undefined, error: state.error };
}
