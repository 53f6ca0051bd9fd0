//! What is changed and not committed: every change as a diff, the mutation that it becomes, and the commit.

import { useMemo, useState } from 'preact/hooks';
import { go } from '../../router';
import { SHORTCUTS, shown } from '../../shortcuts';
import { openTab } from '../../state/tabs';
import { toast } from '../../ui/Toast';
import { count, counted } from '../../words';
import { again } from './browse';
import { commitAndTell, focusRecords, isAllTaken } from './commit';
import { type Conflict, conflicts, forgetReread } from './conflicts';
import { Choice, Conflicting, Diff, Refused, Stranded } from './Diff';
import { close } from './draft';
import {
  dropForNow,
  type Edit,
  edits,
  IN_DOUBT,
  isCommitting,
  isUnknown,
  mutationOf,
  nextTransaction,
  type Refusal,
  refused,
  strandedOf,
  textOf,
  transactionsOf,
} from './edits';
import { PendingPreview } from './PendingPreview';
import { areEditsSecret } from './unsaved';

/** Listed at once, and added by each "Show more". */
const LISTED = 50;

/** Discards a change, or all, and offers them back. */
function discard(id?: string): void {
  const before = edits.value.length;
  const mayBeSaved = isUnknown.value;
  close();
  const back = dropForNow(id);
  const act = () => {
    const why = back();
    if (why) toast(why);
  };

  const gone = counted(before - edits.value.length, 'change');
  if (edits.value.length < before) {
    const unsure = `Stopped waiting for ${gone}. The commit got no response, so it may have been saved: check the records.`;
    toast(mayBeSaved ? unsure : `Discarded ${gone}.`, { name: 'Undo', act });
    if (mayBeSaved) void again();
  }
  if (edits.value.length > 0) return;
  forgetReread();
  focusRecords();
}

async function showMutation(): Promise<void> {
  if (!(await isAllTaken())) return;
  const list = nextTransaction();
  const { query, variables } = mutationOf(list);
  const shownIds = list.map(edit => edit.id);
  void openTab({ query, variables: textOf(variables), isSecret: areEditsSecret(), shownIds });
  go('query');
}

const faultsOf = (edit: Edit): number => new Set([...Object.keys(edit.faults ?? {}), ...strandedOf(edit)]).size;

export function Pending({ open }: { open(edit: Edit): void }) {
  const list = edits.value;
  const [listed, setListed] = useState(LISTED);
  if (list.length === 0) return null;
  const entries = list.map((edit, at) => ({
    edit,
    conflict: conflicts.value.get(edit.id),
    refusals: refused.value.filter(one => one.at === at),
  }));
  // In a long list, what stands in the way of the commit comes first.
  const isClear = ({ edit, conflict, refusals }: (typeof entries)[number]) =>
    Number(!conflict && refusals.length + faultsOf(edit) === 0);
  if (list.length > 3) entries.sort((one, other) => isClear(one) - isClear(other));
  const invalid = list.reduce((sum, edit) => sum + faultsOf(edit), 0);
  const transactions = transactionsOf(list).length;
  const isBusy = isCommitting.value;
  return (
    <section class="pending" aria-label="Pending changes">
      <ul class="entries">
        {entries.slice(0, listed).map(entry => (
          <Entry key={entry.edit.id} {...entry} isBusy={isBusy} open={open} />
        ))}
        {list.length > listed && (
          <li>
            <button type="button" class="ghost" onClick={() => setListed(listed + 4 * LISTED)}>
              Show more ({count(list.length - listed)} not listed)
            </button>
          </li>
        )}
      </ul>
      {/* A preview would treat a commit that may have been written as a new one. */}
      {isUnknown.value ? (
        <p class="note warn-note" role="status">
          {IN_DOUBT}
        </p>
      ) : (
        <PendingPreview edits={list} />
      )}
      {refused.value.map(one => one.at === undefined && <Refused key={one.message} refusal={one} />)}
      {conflicts.value.size > 1 && (
        <p class="note warn-note">
          {count(conflicts.value.size)} records were changed by someone else.
          <Choice all={[...conflicts.value.values()]} suffix=" in all" />
        </p>
      )}
      {transactions > 1 && (
        <p class="note warn-note">
          These exceed one mutation, and are committed in {transactions} transactions. If one is rejected, the earlier
          ones stay committed and the rest stays pending.
        </p>
      )}
      <div class="bar wraps foot">
        <span class="grow">
          <b>{counted(list.length, 'pending change')}</b>{' '}
          {invalid > 0 && (
            <span class="badge" data-tone="bad">
              {counted(invalid, 'invalid value')}
            </span>
          )}
        </span>
        <button type="button" class="ghost optional" onClick={() => void showMutation()}>
          {transactions > 1 ? 'Show first mutation' : 'Show mutation'}
        </button>
        <button type="button" class="ghost" disabled={isBusy} onClick={() => discard()}>
          Discard all
        </button>
        <button type="button" class="run" disabled={isBusy} onClick={() => void commitAndTell()}>
          Commit <kbd class="optional">{shown(SHORTCUTS.commit.key)}</kbd>
        </button>
      </div>
    </section>
  );
}

interface EntryProps {
  edit: Edit;
  conflict?: Conflict;
  refusals: Refusal[];
  isBusy: boolean;
  open(edit: Edit): void;
}

function Entry({ edit, conflict, refusals, isBusy, open }: EntryProps) {
  const diff = useMemo(() => <Diff edit={edit} />, [edit]);
  return (
    <li>
      <div class="grow">
        <button type="button" class="link change-link" disabled={edit.kind === 'delete'} onClick={() => open(edit)}>
          {diff}
        </button>
        <Stranded edit={edit} />
        {conflict ? (
          <Conflicting conflict={conflict} />
        ) : (
          refusals.map(one => <Refused key={one.message} refusal={one} />)
        )}
      </div>
      <button
        type="button"
        class="ghost icon"
        aria-label="Discard this change"
        disabled={isBusy}
        onClick={() => discard(edit.id)}
      >
        ×
      </button>
    </li>
  );
}
