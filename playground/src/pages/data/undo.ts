//! A cell saves at once: the page says so, and offers to take it back.

import { messageOf } from '../../api/errors';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { found, inverses, renew, renewAll } from './browse';
import { type Draft, draft, isPending, PENDING, selectionFor } from './draft';
import { send } from './edits';
import { write } from './values';

/** What takes back the cells that were saved here, the last one at the end. */
const undos: (() => void)[] = [];
const UNDOS_MAX = 100;

/** Says that a cell is saved. */
export function tellSaved(open: Draft, now: Row): void {
  if (open.input.kind === 'relation') void renewAll();
  const before = reverseOf(open, now);
  const what = `${open.input.name} of ${summary(now)}`;
  const act = () => {
    undos.splice(undos.indexOf(act), 1);
    if (before === undefined) toast(`${what} cannot be undone: other records were changed with it.`);
    else void takeBack(open, now, before);
  };
  undos.push(act);
  if (undos.length > UNDOS_MAX) undos.shift();
  toast(`Saved ${what}.`, before === undefined ? undefined : { name: 'Undo', act });
}

/** Takes back the cell that was saved last. */
export function undoLast(): void {
  const last = undos.at(-1);
  if (last) last();
  else toast('There is no saved cell to undo.');
}

/**
 * What a mutation writes to make a field what it was. Nothing where that is not sure: a record that belongs to one other
 * was taken from there, and links that are created are not the same again.
 */
export function reverseOf({ collection, input, row, text }: Draft, now: Row): unknown {
  const before = row[input.name];
  if (input.kind !== 'relation') return before ?? null;
  const back = inverses.value.get(`${collection.name}.${input.name}`);
  const type = collection.fields.find(one => one.name === input.name)?.type;
  const target = collections.value.find(one => one.name === type);
  if (target?.fields.find(one => one.name === back)?.kind === 'reference') return undefined;
  if (!input.many) return before ? { connect: { id: before.id } } : { disconnect: true };
  const { connect = [], disconnect = [], ...others } = parseJson(text) as Record<string, unknown[]>;
  const grown = now[input.name]?.totalCount - before?.totalCount;
  const isExact = Object.keys(others).length === 0 && grown === connect.length - disconnect.length;
  return isExact ? { connect: disconnect, disconnect: connect } : undefined;
}

async function takeBack({ collection, input, row }: Draft, saved: Row, before: unknown): Promise<void> {
  // Another field of the record may have been changed since.
  const now = found.value.rows.find(one => one.id === row.id) ?? saved;
  const { name } = input;
  try {
    if (isPending(row)) throw new Error(PENDING);
    if (write(input, now[name]) !== write(input, saved[name])) throw new Error(CHANGED);
    const update = { kind: 'update', collection, id: row.id, version: now._meta.version, before: now } as const;
    const answer = `${collection.payload} { ${selectionFor(collection)} }`;
    const { data, refusals } = await send([{ ...update, data: { [name]: before } }], answer);
    const [refusal] = refusals;
    if (refusal) throw new Error(refusal.code === 'PRECONDITION_FAILED' ? CHANGED : refusal.message);
    const record = data.e0[collection.payload];
    renew(collection.name, record);
    if (input.kind === 'relation') void renewAll();
    // A cell that is open in this record meets no change but this one.
    const open = draft.value;
    if (open) draft.value = open.row.id === row.id ? { ...open, row: record } : open;
    toast(`Restored ${name} of ${summary(record)}.`);
  } catch (error) {
    toast(messageOf(error));
  }
}

const CHANGED = 'This record was changed since. Nothing was undone.';
