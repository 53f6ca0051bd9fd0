//! The entries of a bucket, a page at a time, as they change.

import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Operation } from '../../api/http';
import { type Column, Grid, type Row, Value } from '../../ui/Grid';
import { Time } from '../../ui/Time';
import { count } from '../../words';
import { UseInApp } from '../app/UseInAppButton';
import { type Entry, loadEntry, pageOperation, rememberBucket } from './kv';
import { usePage } from './usePage';

interface Props {
  bucket: string;
  /** The key of the entry that is open. */
  chosen?: string;
  /** A new entry was begun, and its form is closed. */
  hasDraft: boolean;
  onOpen(entry: Entry): void;
  /** Gets the open entry whenever it may have changed; null if it is gone. */
  onRead(key: string, entry: Entry | null): void;
  onNew?(): void;
}

const NO_ENTRIES: Entry[] = [];

export function Entries({ bucket, chosen, hasDraft, onOpen, onRead, onNew }: Props) {
  const [prefix, setPrefix] = useState('');
  /** The last key of each page before this one. */
  const [ends, setEnds] = useState<string[]>([]);
  const [snippets, setSnippets] = useState<Operation>();
  const { page, error, interruption } = usePage(bucket, prefix, ends.at(-1));
  const entries = page?.entries ?? NO_ENTRIES;
  const last = entries.at(-1)?.key;
  useEffect(() => {
    if (page) rememberBucket(bucket);
  }, [page !== undefined]);
  useEffect(() => {
    if (chosen === undefined || !page) return;
    const listed = entries.find(one => one.key === chosen);
    if (listed) return onRead(chosen, listed);

    let isCurrent = true;
    // If this fails, a save still meets the newer version.
    loadEntry(bucket, chosen).then(
      entry => isCurrent && onRead(chosen, entry),
      () => undefined,
    );
    return () => {
      isCurrent = false;
    };
  }, [page, chosen]);
  // A value may have a megabyte, so it is not written anew for each frame.
  const texts = useMemo(() => new Map<Row, string>(entries.map(one => [one, JSON.stringify(one.value)])), [entries]);
  const columns: Column[] = [
    {
      name: 'key',
      cell: row => (
        <button type="button" class="link mono" dir="auto" onClick={() => onOpen(row as Entry)}>
          {row.key}
        </button>
      ),
    },
    { name: 'value', class: 'mono buckets-value', cell: row => <Value value={texts.get(row)} /> },
    { name: 'written', cell: row => <Time short of={row.version} /> },
    {
      name: 'expires',
      cell: row => (row.expiresAt ? <Time short of={row.expiresAt} /> : <span class="muted">never</span>),
    },
  ];
  return (
    <>
      <div class="bar wraps">
        <h2 class="title buckets-title ellipsis">{bucket}</h2>
        <input
          class="grow buckets-prefix"
          type="search"
          aria-label="Keys that begin with"
          placeholder="Keys that begin with…"
          spellcheck={false}
          value={prefix}
          onInput={event => {
            setPrefix(event.currentTarget.value);
            setEnds([]);
          }}
        />
        <button
          type="button"
          class="ghost"
          aria-haspopup="dialog"
          onClick={() => setSnippets(pageOperation('query', bucket, prefix))}
        >
          Use in my app
        </button>
        {onNew && (
          <button type="button" class="plain" onClick={onNew}>
            New entry
          </button>
        )}
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      {hasDraft && onNew && (
        <p class="note warn-note">
          <span class="grow">A new entry is not saved yet.</span>
          <button type="button" class="plain" onClick={onNew}>
            Continue it
          </button>
        </p>
      )}
      {interruption && <p class="note warn-note">Not live. {interruption}</p>}
      {entries.length > 0 ? (
        <Grid
          label={`Entries of ${bucket}`}
          question={JSON.stringify([prefix, ends.at(-1)])}
          rows={entries}
          columns={columns}
          rowKey={row => row.key}
          rowClass={row => (row.key === chosen ? 'chosen' : '')}
        />
      ) : (
        <div class="grow column">
          {page && (
            <div class="empty">
              <h3>
                {prefix
                  ? 'No key begins with that'
                  : ends.length > 0
                    ? 'No more entries'
                    : 'This bucket has no entries'}
              </h3>
              {!prefix && onNew && (
                <button type="button" class="run" onClick={onNew}>
                  Add an entry
                </button>
              )}
            </div>
          )}
        </div>
      )}
      <div class="status">
        {page && (
          <span class="grow">
            {count(entries.length)} {entries.length === 1 ? 'entry' : 'entries'}
            {(page.hasMore || ends.length > 0) && ` on page ${ends.length + 1}`}
            {!interruption && ' · live'}
          </span>
        )}
        {(page?.hasMore || ends.length > 0) && (
          <>
            <button
              type="button"
              class="ghost"
              aria-disabled={ends.length === 0}
              onClick={() => setEnds(ends.slice(0, -1))}
            >
              ‹ Previous
            </button>
            <button
              type="button"
              class="ghost"
              aria-disabled={!page?.hasMore}
              onClick={() => page?.hasMore && last && last !== ends.at(-1) && setEnds([...ends, last])}
            >
              Next ›
            </button>
          </>
        )}
      </div>
      {snippets && <UseInApp operation={snippets} onClose={() => setSnippets(undefined)} />}
    </>
  );
}
