//! The commit of the pending changes as the user sees it: what is checked first, and what is said and offered afterwards.

import { messageOf } from '../../api/errors';
import { isUpload } from '../../collection';
import { route } from '../../router';
import { refreshCounts } from '../../state/counts';
import { asOf } from '../../state/past';
import { isAdmin } from '../../state/session';
import { toast, withdraw } from '../../ui/Toast';
import { count, counted } from '../../words';
import { again, readByIds } from './browse';
import { conflicts, forgetReread, merge } from './conflicts';
import { awaitLookups, close, editOf } from './draft';
import { checkEdits, commit, type Edit, edits, editsById, IN_DOUBT, isUnknown, putAll, refused } from './edits';
import { areLinked } from './Finder';
import { orHidden } from './missing';
import { approve } from './PendingPreview';
import { cellIn, type Typed, untouched, withCell } from './typing';

/** Whether all that is typed is part of the edits. If not, `refused` says so. */
export async function isAllTaken(): Promise<boolean> {
  await awaitLookups();
  if (await areLinked()) return checkEdits();
  refused.value = [{ message: 'Nothing was saved. Choose the related record, or clear its search.' }];
  return false;
}

/** The focus must not be lost with the editor or the list that held it. */
export function focusRecords(): void {
  document.querySelector<HTMLElement>('.records [role="grid"] [tabindex="0"]')?.focus({ preventScroll: true });
}

/** What undoes the last commit. It makes pending changes, so it is offered only while those are shown. */
let offeredUndo: ReturnType<typeof undoOf>;

export const withdrawUndo = (): void => withdraw(offeredUndo);

/** Commits, and says what came of it. */
export async function commitAndTell(): Promise<void> {
  if (!(await isAllTaken()) || edits.value.length === 0) return;
  const list = edits.value;
  if (document.activeElement?.closest('.cell')) focusRecords();
  close();
  const wasInList = document.activeElement?.closest('.pending');
  let isWritten = false;
  const reread = () => {
    isWritten = true;
    refreshCounts();
    return again();
  };
  if (await commit({ approve: isAdmin.value ? approve : undefined, merge, reread })) {
    forgetReread();
    if (wasInList && document.activeElement === document.body) focusRecords();
    withdrawUndo();
    offeredUndo = route.value.page === 'data' && !asOf.value ? undoOf(list) : undefined;
    toast(`Committed ${counted(list.length, 'change')}.`, offeredUndo);
  } else if (isWritten) {
    const done = list.length - edits.value.length;
    toast(`Committed ${count(done)} of ${counted(list.length, 'change')}. The others are still pending.`);
  } else if (conflicts.value.size > 0) {
    refused.value = [{ message: 'Nothing was saved. Choose between your changes and theirs, then commit again.' }];
  }
  const [refusal] = refused.value;
  if (refusal && (route.value.page !== 'data' || asOf.value))
    toast(`Commit: ${refusal.message}${isUnknown.value ? ` ${IN_DOUBT}` : ''}`);
}

type Update = Edit & { kind: 'update' };

/**
 * A link may have been taken from another record, and a delete may have taken others along. Only a restore has the bytes
 * of an old file.
 */
const isReversible = (edit: Edit): edit is Update =>
  edit.kind === 'update' &&
  !edit.collection.update.some(input => (input.kind === 'relation' || isUpload(input)) && input.name in edit.data);

function undoOf(list: readonly Edit[]) {
  // The old values would replace what was typed into these records since.
  const applies = () => !list.some(edit => editsById.value.has(edit.id));
  return list.every(isReversible) ? { name: 'Undo', act: () => void reverse(list), applies } : undefined;
}

/** Makes the old values pending changes, which show what they replace. */
async function reverse(list: readonly Update[]): Promise<void> {
  const back: Typed[] = [];
  focusRecords();
  try {
    for (const collection of new Set(list.map(edit => edit.collection))) {
      const own = list.filter(edit => edit.collection === collection);
      const rows = await readByIds(
        collection,
        own.map(edit => edit.id),
      );
      for (const { id, before, data } of own) {
        const row = rows.get(id);
        const edit = row && editOf(collection, row);
        if (!edit) continue;
        const old = untouched(collection, before);
        const inputs = collection.update.filter(({ name }) => name in data);
        back.push(inputs.reduce((next, input) => withCell(next, input, cellIn(old, input)), edit));
      }
    }
    toast(
      putAll(back) ??
        (back.length > 0
          ? 'The old values are pending. Commit to restore them.'
          : `The records are gone${orHidden('them')}.`),
    );
  } catch (error) {
    toast(messageOf(error));
  }
}
