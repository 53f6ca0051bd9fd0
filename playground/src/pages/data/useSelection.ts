//! The records that are ticked in the grid. Only listed records count: nothing is done to one that cannot be seen.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Row } from '../../ui/Grid';
import { found, listUpTo } from './browse';
import { EDITS_MAX } from './edits';

export function useSelection(rows: readonly Row[], question: string | undefined) {
  const [ids, setIds] = useState<ReadonlySet<string>>(new Set());
  const lastTicked = useRef<string | undefined>(undefined);
  const selected = useMemo(() => (ids.size === 0 ? [] : rows.filter(row => ids.has(row.id))), [rows, ids]);
  const set = (list: readonly Row[]) => setIds(new Set(list.slice(0, EDITS_MAX).map(row => row.id)));
  useEffect(() => {
    if (ids.size > 0) set([]);
  }, [question]);
  /** Ticks them all, or none if all are ticked. */
  const toggle = (list: readonly Row[]) => {
    const among = new Set(list.map(row => row.id));
    const others = selected.filter(row => !among.has(row.id));
    set(list.slice(0, EDITS_MAX).every(row => ids.has(row.id)) ? others : [...others, ...list]);
  };
  return {
    selected,
    has: (row: Row) => ids.has(row.id),
    toggle,
    clear: () => set([]),
    /** With `extends`, also the rows up to the one that was ticked last. */
    tick(row: Row, how: { extends: boolean }) {
      const [from = -1, to = -1] = [lastTicked.current, row.id].map(id => rows.findIndex(one => one.id === id));
      lastTicked.current = row.id;
      toggle(how.extends && from >= 0 ? rows.slice(Math.min(from, to), Math.max(from, to) + 1) : [row]);
    },
    /** Also those that are not listed yet, up to the limit. */
    async selectAll() {
      await listUpTo(EDITS_MAX);
      if (found.value.question === question) set(found.value.rows);
    },
  };
}
