//! The tables of the Access page, with their loading, empty and failed states, and paging.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Page } from '../../api/access';
import { useLoaded } from '../../ui/useLoaded';

interface Props {
  label: string;
  columns: readonly string[];
  /** In a narrow window its cells stand below each other, without the heads. */
  stacks?: boolean;
  error?: string;
  empty: ComponentChildren;
  /** The rows; undefined while they load. */
  children: ComponentChildren[] | undefined;
}

export function Listing({ label, columns, stacks, error, empty, children: rows }: Props) {
  return (
    <div class="grow scroll" role="region" aria-label={label} tabIndex={0}>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      {!error && !rows?.length && <p class="empty">{rows ? empty : 'Loading'}</p>}
      {rows && rows.length > 0 && (
        <table class={stacks ? 'grid stacks' : 'grid'} aria-label={label}>
          <thead>
            <tr>
              {columns.map(name => (
                <th key={name} scope="col">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>{rows}</tbody>
        </table>
      )}
    </div>
  );
}

/** Loads one page at a time. `pager` is the bar that turns them. */
export function usePages<T>(load: (cursor?: string) => Promise<Page<T>>) {
  const [cursors, setCursors] = useState<string[]>([]);
  const cursor = cursors.at(-1);
  const { value, error, reload } = useLoaded(() => load(cursor), [cursor]);
  const next = value?.next;
  const pager = (next || cursor) && (
    <div class="bar foot">
      <button
        type="button"
        class="plain"
        data-repeats
        disabled={!cursor}
        onClick={() => setCursors(cursors.slice(0, -1))}
      >
        Previous
      </button>
      <button
        type="button"
        class="plain"
        data-repeats
        disabled={!next}
        onClick={() => next && next !== cursor && setCursors([...cursors, next])}
      >
        Next
      </button>
      <span class="muted" role="status">
        Page {cursors.length + 1}
      </span>
    </div>
  );
  return { rows: value?.rows, error, reload, pager };
}

export const millisOfMicros = (micros: string): number => Math.floor(Number(micros) / 1_000);
