//! What is typed and not saved outlives a reload: the open cell, the forms of new records, the changes that wait for their
//! commit. The next page of this browser tab has them, with the records as they were seen: so a save meets what others
//! changed meanwhile, as it would have before.

import { effect } from '@preact/signals';
import { credential, viewAs } from '../../api/connection';
import { Leavings, whenLeaving } from '../../state/leaving';
import { collections } from '../../state/server';
import type { Stored } from '../../state/store';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { discard, draft, fixed, isTouched } from './draft';
import { type Cell, edits, pack, unpack } from './edits';
import { names } from './linking';

/** Changes made as one user or in one view are never offered to another. */
function ofCaller(kind: string): string {
  const caller = viewAs ?? credential()?.login;
  return caller ? `${kind}:${JSON.stringify(caller)}` : kind;
}

interface Unsaved extends Stored {
  collection: string;
  field: string;
  row: Row;
  text: string;
}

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

/** There is at most one open cell. */
const CELL = 'open';
const leavings = new Leavings<Unsaved>('sessionStorage', ofCaller('cells'));

let isTakenUp = false;

/** Opens the cell that the page before left, once the collections are known, and looks after the open cell from then on. */
export function takeUp(): void {
  if (isTakenUp) return;
  isTakenUp = true;
  const unsaved = leavings.left()[0];
  if (unsaved) openAgain(unsaved);
  effect(() => {
    if (!draft.value) leavings.settle(CELL);
  });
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
  whenLeaving(() => {
    leaveOpen();
    for (const [id, cells] of unfinished) forms.leave({ id, cells });
    const text = pack();
    if (text) pending.leave({ id: PENDING, text, names: [...names].filter(([id]) => text.includes(id)) });
  });
}

function openAgain({ collection: name, field, row, text }: Unsaved): void {
  const collection = collections.value.find(one => one.name === name);
  const input = collection?.update.find(one => one.name === field);
  if (!collection || !input || fixed(collection, field)) {
    toast(`${field} of ${name} cannot be changed any more. Your unsaved text: ${text}`);
    return;
  }
  draft.value = { collection, input, row, text, busy: false, fault: '' };
  toast(`${field} of ${summary(row)} has unsaved changes. Its cell is open again.`, {
    name: `Discard ${field}`,
    act: discard,
  });
}

function leaveOpen(): void {
  const open = draft.value;
  if (!open) return;
  if (!isTouched(open)) return leavings.settle(CELL);
  const { collection, input, row, text } = open;
  leavings.leave({ id: CELL, collection: collection.name, field: input.name, row, text });
}
