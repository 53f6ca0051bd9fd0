//! What a paste makes of the clipboard: pending changes, never writes. Every cell is checked by its field's type; one that
//! is no value keeps its text, is marked, and blocks the commit.

import { messageOf } from '../../api/errors';
import { type Collection, type Field, fieldNamed, type Input } from '../../collection';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { newId } from '../../state/store';
import type { Row } from '../../ui/Grid';
import { count, counted, recordsOf } from '../../words';
import { readByIds } from './browse';
import { type Table, textOfCell } from './clipboard';
import { inputOf, overwriteOf, TO_BE_DELETED } from './draft';
import { type Cell, EDITS_MAX, editsById, isNothing } from './edits';
import { idsByKey, resolve } from './linking';
import { cellIn, cellOf, EMPTY, isNullable, type Typed, withCell, without } from './typing';

/** Where the cursor is. */
export interface Target {
  collection: Collection;
  /** From the cursor's row and column on. */
  rows: readonly Row[];
  fields: readonly Field[];
  /** The size of the selected range, which a single cell fills. */
  height: number;
  width: number;
  /** Whether records follow that are not listed. */
  more: boolean;
  /** Gives some of the rows their present values. */
  refresh(rows: readonly Row[]): Promise<readonly Row[]>;
}

export interface Pasted {
  edits: Typed[];
  /** Columns that cannot be written. */
  skipped: string[];
  /** How many records get their stored values back, in place of pending ones. */
  reverted: number;
}

/** Each takes a few reads. */
const NAMES_MAX = 200;

/** A line of the clipboard with its record, or none for a new one. */
interface Line {
  row?: Row;
  cells: Table[number];
}

interface Lines {
  fields: readonly Field[];
  lines: Line[];
  /** By column: the ids of the records that its cells name, if its title says by which key. */
  ids?: (ReadonlyMap<string, string> | undefined)[];
}

/** An export names a related record by a key, under a title such as `customer.customerNo`. */
function columnOf(collection: Collection, title: string | null): { field: Field; key?: string } | undefined {
  const [name = '', key, ...rest] = (title ?? '').trim().split('.');
  const field =
    fieldNamed(collection, name) ?? collection.fields.find(one => one.name.toLowerCase() === name.toLowerCase());
  return field && rest.length === 0 && (key === undefined || field.kind === 'reference') ? { field, key } : undefined;
}

/** Whether a text is the content of an exported file: its first line has only titles, with commas between them. */
export function isCsv(collection: Collection, text: string): boolean {
  const titles = /^([^\t\r\n]+)\r?\n./s.exec(text)?.[1]?.split(',') ?? [];
  return titles.length > 1 && titles.every(title => columnOf(collection, title));
}

/** A first line that names fields says where the cells go, and `id` which records they change. */
async function byHeader(collection: Collection, [header = [], ...rest]: Table): Promise<Lines | undefined> {
  const columns = header.flatMap(text => columnOf(collection, text) ?? []);
  const fields = columns.map(column => column.field);
  if (rest.length === 0 || fields.length < 2 || 2 * fields.length <= header.length) return undefined;
  const unknown = header.find(text => !columnOf(collection, text));
  if (unknown !== undefined) throw new Error(`${collection.name} has no field ${JSON.stringify(unknown ?? '')}.`);
  if (new Set(fields).size < fields.length) throw new Error('The header contains a field twice.');
  if (rest.some(cells => cells.length > fields.length)) throw new Error('A line has more cells than the header.');
  const at = fields.findIndex(field => field.name === 'id');
  const ids = rest.flatMap(cells => cells[at] || []);
  if (new Set(ids).size < ids.length) throw new Error('Two lines have the same id.');
  const rows = await readByIds(collection, ids);
  const gone = ids.find(id => !rows.has(id));
  if (gone) throw new Error(`No ${collection.name} has the id ${gone}. Leave the id empty for a new record.`);
  const related = columns.map(({ field, key }, place) =>
    key
      ? idsByKey(
          field.type,
          key,
          rest.flatMap(cells => cells[place] || []),
        )
      : undefined,
  );
  const lines = rest.map(cells => ({ cells, row: rows.get(cells[at] ?? '') }));
  return { fields, lines, ids: await Promise.all(related) };
}

async function byPosition({ rows, fields, height, width, more, refresh }: Target, table: Table): Promise<Lines> {
  const single = table.length === 1 && table[0]?.length === 1 ? table[0][0] : undefined;
  const cells = single === undefined ? table : Array.from({ length: height }, () => Array(width).fill(single));
  const widest = Math.max(...cells.map(line => line.length));
  if (widest > fields.length)
    throw new Error(`The clipboard has ${widest} columns, and the grid has ${fields.length} from here on.`);
  if (more && cells.length > rows.length) throw new Error('The clipboard has more lines than are listed from here on.');
  const current = await refresh(rows.slice(0, cells.length));
  return { fields, lines: cells.map((line, at) => ({ cells: line, row: current[at] })) };
}

/** Fails with a sentence if the cells do not fit the grid. */
export async function pasted(target: Target, table: Table): Promise<Pasted> {
  const { collection } = target;
  const tooMany = new Error(`A paste holds at most ${count(EDITS_MAX)} records. Use Import for more.`);
  if (table.length > EDITS_MAX + 1) throw tooMany;
  const { fields, lines, ids } = (await byHeader(collection, table)) ?? (await byPosition(target, table));
  if (lines.length > EDITS_MAX) throw tooMany;
  const link = linker(collection);
  const skipped = new Set<string>();
  const edits: Typed[] = [];
  for (const { row, cells } of lines) {
    if (!row && cells.every(text => text === null)) continue;
    if (!row && !collection.writes.create) throw new Error(`The API does not allow creating ${recordsOf(collection)}.`);
    const begun: Typed | undefined = row
      ? overwriteOf(collection, row, fields.slice(0, cells.length))
      : { kind: 'create', collection, id: `new-${newId()}`, data: {} };
    if (!begun) throw new Error(TO_BE_DELETED);
    let edit = begun;
    for (const [at, text] of cells.entries()) {
      const field = fields[at] as Field;
      const input = inputOf(begun, field.name);
      // A spreadsheet does not tell null from an empty string, so an empty cell leaves either as it is.
      const keyed = text ? ids?.[at] : undefined;
      const isSame =
        begun.kind === 'update' &&
        (keyed
          ? keyed.has(text ?? '') && keyed.get(text ?? '') === begun.before[field.name]?.id
          : isCopyOf(textOfCell(field, begun.before[field.name]) ?? '', text ?? ''));
      if (typeof input === 'string' || input.many) {
        if (!isSame && text !== null) skipped.add(field.name);
      } else if (isSame && text !== '') edit = withCell(edit, input, storedCell(begun, input));
      else if (input.kind === 'relation') edit = await link(edit, input, text, keyed);
      else edit = withText(edit, input, text);
    }
    if (edit.kind === 'create')
      for (const input of collection.create)
        if (input.required && !edit.faults?.[input.name]) edit = withCell(edit, input, cellIn(edit, input));
    edits.push(edit);
  }
  const reverted = edits.filter(edit => isNothing(edit) && editsById.value.has(edit.id)).length;
  return { edits, skipped: [...skipped], reverted };
}

/** LibreOffice puts a space on the clipboard where a cell has a line break. */
const isCopyOf = (stored: string, text: string): boolean => text === stored || text === stored.replace(/\r?\n/g, ' ');

const storedCell = (edit: Typed, input: Input): Cell => cellIn({ ...edit, typed: {}, data: {} }, input);

/** Another spelling of the stored value, such as a spreadsheet's `TRUE`, changes nothing. */
function withText(edit: Typed, input: Input, text: string | null): Typed {
  const next = withCell(edit, input, { text: text ?? '', empty: text === null && !staysText(edit, input) });
  const stored = storedCell(edit, input);
  const value = next.data[input.name] ?? undefined;
  const isSame = value !== undefined && !stored.empty && isSameValue(input, cellOf(input, value).text, stored.text);
  return isSame ? withCell(edit, input, stored) : next;
}

/** A decimal without its sign of plus, and without the zeros that do not change its value. */
const bareDecimal = (text: string): string => text.replace(/^\+?0*(?=\d)|(?<=\.\d*)0+$/g, '').replace(/\.$/, '');

/** A spreadsheet drops the last zeros of a decimal, and an export leaves out the members that are null. */
function isSameValue({ type, kind, list }: Input, one: string, other: string): boolean {
  if (type === 'Decimal' && !list) return bareDecimal(one) === bareDecimal(other);
  const withoutNulls = (text: string) => JSON.stringify(parseJson(text), (_, member) => member ?? undefined);
  return kind === 'value' ? withoutNulls(one) === withoutNulls(other) : one === other;
}

/** A string that cannot be null is emptied by an empty cell. */
const staysText = ({ kind, collection }: Typed, { name, type, list }: Input): boolean =>
  kind === 'update' && type === 'String' && !list && !isNullable(collection, name);

/** Links the one record that has a text as its name or key. With `keyed`, only a key in there counts. */
function linker(collection: Collection) {
  const known = new Map<string, Promise<unknown>>();
  return async (
    edit: Typed,
    input: Input,
    text: string | null,
    keyed?: ReadonlyMap<string, string>,
  ): Promise<Typed> => {
    const target = collections.value.find(one => one.name === fieldNamed(collection, input.name)?.type) as Collection;
    const key = `${input.name} ${text}`;
    if (text && !keyed && !known.has(key)) {
      if (known.size >= NAMES_MAX)
        throw new Error(`A paste links at most ${NAMES_MAX} different records. Use Import for more.`);
      known.set(key, resolve(target, input, text.trim()));
    }
    try {
      if (text && keyed && !keyed.has(text)) throw new Error(`No ${target.name} has this key.`);
      if (text) {
        const connect = keyed ? { id: keyed.get(text) } : await known.get(key);
        return withCell(edit, input, cellOf(input, { connect }));
      }
      if (edit.kind === 'create') return withCell(edit, input, EMPTY);
      if (!isNullable(collection, input.name)) throw new Error('It is required.');
      return withCell(edit, input, cellOf(input, { disconnect: true }));
    } catch (error) {
      const fault = `${input.name} cannot be ${JSON.stringify(text ?? '')}. ${messageOf(error)}`;
      const [data, typed] = [without(edit.data, input.name), without(edit.typed, input.name)];
      return { ...edit, data, typed, faults: { ...edit.faults, [input.name]: fault } };
    }
  };
}

/** What a paste did, in a sentence or three. */
export function tellPasted({ edits, skipped, reverted }: Pasted): string {
  const created = edits.filter(edit => edit.kind === 'create').length;
  const changed = edits.filter(edit => edit.kind === 'update' && !isNothing(edit)).length;
  const invalid = edits.reduce((sum, edit) => sum + Object.keys(edit.faults ?? {}).length, 0);
  const parts = [
    changed > 0 && counted(changed, 'changed record'),
    created > 0 && counted(created, 'new record'),
  ].filter(Boolean);
  return [
    parts.length > 0 && `Pending: ${parts.join(' and ')}.`,
    reverted > 0 && `Reverted the pending changes of ${counted(reverted, 'record')}.`,
    parts.length + reverted === 0 && 'Nothing changed.',
    invalid > 0 && `Correct ${counted(invalid, 'invalid value')} before you commit.`,
    skipped.length > 0 && `Skipped ${skipped.join(', ')}, which cannot be written here.`,
  ]
    .filter(Boolean)
    .join(' ');
}
