//! What can be done with cells and records of the grid, from a key, a menu or the bar of the selection.

import { messageOf } from '../../api/errors';
import type { FileValue } from '../../api/uploads';
import type { Collection, Field } from '../../collection';
import { asOf, READ_ONLY } from '../../state/past';
import { atOnce } from '../../ui/atOnce';
import { copyText } from '../../ui/copy';
import type { Row } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { countedRecords } from '../../words';
import { found, listUpTo } from './browse';
import { pendingOf } from './CellValue';
import { readTable, type Table, textOfCell, writeTable } from './clipboard';
import { areCurrent, areInSight, currentRows } from './current';
import { close, editOf, inputOf, openCell, overwriteOf, TO_BE_DELETED } from './draft';
import { EDITS_MAX, put, putAll } from './edits';
import { linksOf, nameOfKey } from './linking';
import { isCsv, pasted, tellPasted } from './paste';
import { cellOf, EMPTY, isNullable, type Typed, withCell } from './typing';
import type { Area } from './useCells';

/** The grid as it is shown. */
export interface Sheet {
  collection: Collection;
  rows: readonly Row[];
  fields: readonly Field[];
}

const partOf = ({ collection, rows, fields }: Sheet, { top, bottom, left, right }: Area): Sheet => ({
  collection,
  rows: rows.slice(Math.max(0, top), bottom),
  fields: fields.slice(left, right),
});

/** Opens the editor of a cell, in time for the next key. */
export function edit(collection: Collection, name: string, row: Row): void {
  atOnce(() => {
    const why = openCell(collection, name, row);
    if (why) toast(why);
  });
}

/** Makes a file the pending value of a cell. */
export function setFile(collection: Collection, name: string, row: Row, file: FileValue): void {
  close();
  const begun = editOf(collection, row);
  if (!begun) return toast(TO_BE_DELETED);
  const input = inputOf(begun, name);
  const why = typeof input === 'string' ? input : put(withCell(begun, input, cellOf(input, file)));
  if (why) toast(why);
}

/** What the cell shows, be it pending. */
function textAt(field: Field, row: Row): string | null {
  const { name, kind } = field;
  const pending = pendingOf(row);
  if (!pending || pending.kind === 'delete' || kind === 'many') return textOfCell(field, row[name]);
  if (pending.faults?.[name]) return pending.typed?.[name]?.text || null;
  if (!(name in pending.data)) return pending.kind === 'create' ? null : textOfCell(field, row[name]);
  if (kind !== 'reference') return textOfCell(field, pending.data[name]);
  const { connect, create } = linksOf(pending.data[name], []);
  return [...connect, ...create].map(nameOfKey)[0] ?? null;
}

const tableOf = ({ rows, fields }: Sheet): Table => rows.map(row => fields.map(field => textAt(field, row)));

/** Rows of the grid, and how they become a text for the clipboard. */
export interface Clipping {
  sheet: Sheet;
  textOf(sheet: Sheet): string;
  /** What they are called in a message. */
  name: string;
}

export const cellsOf = (sheet: Sheet, area: Area): Clipping => ({
  sheet: partOf(sheet, area),
  textOf: part => writeTable(tableOf(part)),
  name: 'the cells',
});

/** With a header, by which a paste finds the records and fields again. */
export const recordsIn = (sheet: Sheet): Clipping => ({
  sheet,
  textOf: part => writeTable([part.fields.map(field => field.name), ...tableOf(part)]),
  name: countedRecords(sheet.rows.length, sheet.collection),
});

export async function copy({ sheet, textOf, name }: Clipping): Promise<void> {
  try {
    const read = areInSight(sheet.rows) ? Promise.resolve(sheet.rows) : currentRows(sheet.collection, sheet.rows);
    const text = read.then(rows => textOf({ ...sheet, rows }));
    const [isCopied] = await Promise.all([copyText(text), text]);
    toast(isCopied ? `Copied ${name}.` : 'Nothing was copied: the browser does not allow it here.');
  } catch (error) {
    toast(`Nothing was copied. ${messageOf(error)}`);
  }
}

/** The text for the browser's own copy command. Rows that must be read first are copied afterwards. */
export function copyByKey(clipping: Clipping): string | undefined {
  if (areInSight(clipping.sheet.rows)) return clipping.textOf(clipping.sheet);
  void copy(clipping);
  return undefined;
}

export async function paste(sheet: Sheet, area: Area, text: string): Promise<void> {
  if (asOf.value) return toast(READ_ONLY);
  if (text === '') return toast('The clipboard holds no text.');
  const { collection, fields } = sheet;
  const table = readTable(text, isCsv(collection, text) ? ',' : '\t');
  try {
    const top = Math.max(0, area.top);
    // Lines may reach beyond the rows that were scrolled to.
    let rows = sheet.rows.slice(top);
    if (found.value.more && table.length > rows.length && table.length <= EDITS_MAX) {
      const seen = new Set(sheet.rows.map(row => row.id));
      await listUpTo(top + table.length);
      if (found.value.of !== collection.name) return;
      rows = [...rows, ...found.value.rows.filter(row => !seen.has(row.id))];
    }
    const size = { height: area.bottom - area.top, width: area.right - area.left };
    const refresh = (some: readonly Row[]) => currentRows(collection, some);
    const result = await pasted(
      { collection, rows, fields: fields.slice(area.left), ...size, more: found.value.more, refresh },
      table,
    );
    const why = putAll(result.edits);
    if (why) throw new Error(why);
    toast(tellPasted(result));
  } catch (error) {
    toast(`Nothing was pasted. ${messageOf(error)}`);
  }
}

/** Sets cells to null, all of them or none. */
export function clear(sheet: Sheet, area: Area): void {
  const part = partOf(sheet, area);
  if (areCurrent(part.rows)) return setNull(part);
  currentRows(part.collection, part.rows).then(
    rows => setNull({ ...part, rows }),
    error => toast(messageOf(error)),
  );
}

function setNull({ collection, rows, fields }: Sheet): void {
  const list: Typed[] = [];
  for (const row of rows) {
    const begun = overwriteOf(collection, row, fields);
    if (!begun) return toast(TO_BE_DELETED);
    let next = begun;
    for (const { name } of fields) {
      const input = inputOf(next, name);
      if (typeof input === 'string') return toast(input);
      if (input.many || !isNullable(collection, name)) return toast(`${name} cannot be null.`);
      const isLinked = input.kind === 'relation' && begun.kind === 'update' && begun.before[name];
      next = withCell(next, input, isLinked ? cellOf(input, { disconnect: true }) : EMPTY);
    }
    list.push(next);
  }
  const why = putAll(list);
  if (why) toast(why);
}
