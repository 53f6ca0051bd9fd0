//! What is typed and not saved outlives a reload: the forms of new records, and the changes that wait for their
//! commit. The next page of this browser tab has them, with the records as they were seen: so a save meets what others
//! changed meanwhile, as it would have before. What may hold an encrypted value, or holds a chosen file, stays in
//! memory, and the browser asks before it leaves the page.

import { computed, effect } from '@preact/signals';
import { isCredentialChanged, ofCaller } from '../../api/connection';
import { mayHaveChosen } from '../../api/uploads';
import { Leavings, unkeptChanges, whenLeaving } from '../../state/leaving';
import { collections, health } from '../../state/server';
import type { Stored } from '../../state/store';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { declared, loadDeclared } from './browse';
import { close, draft } from './draft';
import { type Cell, edits, filesOf, pack, unpack } from './edits';
import { names } from './linking';
import { touchesEncrypted } from './rules';

/** What was typed for new records and not added, by collection: it is there when the form is opened again. */
export const unfinished = new Map<string, Record<string, Cell>>();

interface Form extends Stored {
  cells: Record<string, Cell>;
}
const forms = new Leavings<Form>('sessionStorage', ofCaller('forms'));

interface Packed extends Stored {
  text: string;
  /** Of the records that the changes link, by id. */
  names?: [string, string][];
}
const PENDING = 'pending';
const pending = new Leavings<Packed>('sessionStorage', ofCaller('edits'));

/** Only admins can read the declared schema. Without it, any field may be encrypted. */
const isSecret = (collection: string): boolean => declared.value === '' || touchesEncrypted(declared.value, collection);

/** Pending changes are committed together, so they are stored together or not at all. */
export const areEditsSecret = (): boolean =>
  [...new Set(edits.value.map(edit => edit.collection.name))].some(isSecret) ||
  edits.value.some(edit => filesOf(edit).length > 0);

const isFormSecret = (id: string, cells: Record<string, Cell>): boolean =>
  isSecret(id) || Object.values(cells).some(cell => mayHaveChosen(cell.text));

const areFormsSecret = (): boolean =>
  [...unfinished].some(([id, cells]) => Object.values(cells).some(cell => !cell.empty) && isFormSecret(id, cells));

let isTakenUp = false;

/** Takes up what the page before left, once the collections are known, and leaves its own from then on. */
export function takeUp(): void {
  if (isTakenUp) return;
  isTakenUp = true;
  for (const { id, cells } of forms.left()) {
    unfinished.set(id, cells);
    forms.settle(id);
  }
  const packed = pending.left()[0];
  if (packed && edits.value.length === 0) {
    for (const [id, name] of packed.names ?? []) names.set(id, name);
    const gone = unpack(packed.text, collections.value);
    if (gone > 0) toast(`${counted(gone, 'pending change')} discarded: the collection does not exist any more.`);
  }
  effect(() => {
    if (edits.value.length === 0) pending.settle(PENDING);
  });
  // A new `@encrypted` does not change the generated schema, and may be applied while Data is closed.
  computed(() => health.value?.schema.version).subscribe(() => void loadDeclared());
  unkeptChanges.exists = () => areEditsSecret() || areFormsSecret();
  addEventListener('beforeunload', event => {
    // A name in the search of an open cell is pending only from now on.
    if (draft.value?.name) close();
    const isKept = leaveAll();
    // The page of one caller must not stay open with the credential of another.
    if (!isCredentialChanged && (!isKept || unkeptChanges.exists())) event.preventDefault();
  });
  whenLeaving(leaveAll);
}

/** Stores what is not secret. Returns whether the browser had room for it. */
function leaveAll(): boolean {
  let isKept = true;
  for (const [id, cells] of unfinished) {
    if (isFormSecret(id, cells)) forms.settle(id);
    else if (!forms.leave({ id, cells })) isKept = false;
  }
  if (areEditsSecret()) {
    pending.settle(PENDING);
    return isKept;
  }
  const text = pack();
  if (!text) return isKept;
  return pending.leave({ id: PENDING, text, names: [...names].filter(([id]) => text.includes(id)) }) && isKept;
}
