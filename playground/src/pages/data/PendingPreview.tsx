//! The server's preview of the pending changes. A commit that writes more than the user has entered is shown first.

import { signal } from '@preact/signals';
import { useMemo, useState } from 'preact/hooks';
import { NO_PREVIEW, type Preview } from '../../api/preview';
import { isAdmin } from '../../state/session';
import { counted } from '../../words';
import { loadPreview, PreviewRefused, wasSeen } from '../preview/shown';
import { usePreview } from '../preview/usePreview';
import { Writes } from '../preview/Writes';
import { type Edit, strandedOf, transactionsOf, trialOf } from './edits';

/** A pause in typing. */
const DELAY_MS = 400;

/** Counts the commits that have stopped for a preview to be shown. */
const stops = signal(0);

/** Whether triggers add to the edits, or a delete changes other records. */
function addsTo(list: readonly Edit[], { changes, omitted, jobs, writesBuckets }: Preview): boolean {
  if (jobs.length > 0 || writesBuckets || omitted.length > 0 || changes.some(one => one.byTrigger)) return true;
  const ids = new Set(list.map(edit => edit.id));
  return list.some(edit => edit.kind === 'delete') && changes.some(one => one.kind !== 'CREATED' && !ids.has(one.id));
}

/** The token with which the edits may be committed; null if the user has yet to see what they write. */
export async function approve(list: readonly Edit[]): Promise<string | null> {
  try {
    const preview = await loadPreview(trialOf(list));
    if (!addsTo(list, preview) || wasSeen(preview)) return preview.token;
    stops.value += 1;
    return null;
  } catch (error) {
    // The commit gets the same refusal, and shows it at its edit.
    if (error instanceof PreviewRefused) return NO_PREVIEW;
    throw error;
  }
}

/** Of the first transaction of the edits. */
export function PendingPreview({ edits }: { edits: readonly Edit[] }) {
  const [list = [], ...others] = transactionsOf(edits);
  const isValid = list.every(edit => Object.keys(edit.faults ?? {}).length + strandedOf(edit).length === 0);
  const trial = useMemo(() => (isValid ? trialOf(list) : undefined), [list]);
  const round = stops.value;
  const { preview, error } = usePreview(trial, { delayMs: DELAY_MS, round });
  const [chosen, setChosen] = useState<{ isOpen: boolean; round: number }>();
  if (!isAdmin.value) return null;
  const isMore = preview !== undefined && addsTo(list, preview);
  const isOpen = chosen?.round === round ? chosen.isOpen : isMore;
  const records = preview?.omitted.reduce((sum, one) => sum + one.count, preview.changes.length) ?? 0;
  const outcome = preview
    ? `${counted(records, 'record')}${isMore ? ', more than you entered' : ''}`
    : error && 'rejected';
  return (
    <div class="pending-preview">
      <button
        type="button"
        class={isMore ? 'ghost warn' : 'ghost'}
        aria-expanded={isOpen}
        onClick={() => setChosen({ isOpen: !isOpen, round })}
      >
        <span aria-hidden="true">{isOpen ? '▾' : '▸'}</span> Preview{others.length > 0 && ' of the first transaction'}
        {outcome && `: ${outcome}`}
      </button>
      {isOpen && (preview || error) && (
        <div class="scroll" role="region" aria-label="What the commit writes" tabIndex={0}>
          {preview ? <Writes preview={preview} /> : <p class="warn">{error}</p>}
        </div>
      )}
    </div>
  );
}
