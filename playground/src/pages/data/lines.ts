//! Lines of JSON as a table. Values are moved as they are written: a number keeps all its digits.

import { membersOf } from '../../json';

/** What the cells of a column hold, where that is not to be seen. */
export interface Holds {
  /** The field by which it names one related record. */
  key?: string;
  /** JSON of any form. */
  isJson?: boolean;
  /** An empty cell is not null there. */
  isRequired?: boolean;
  isNumber?: boolean;
  /** A file without records has this column too. */
  isStored?: boolean;
}

/** `csv` is exact. `spreadsheet` keeps a spreadsheet from evaluating a text, and tells it the encoding. */
export type Table = 'csv' | 'spreadsheet';

/** Null where an empty cell is none, as databases write it. */
const NULL = '\\N';
const BYTE_ORDER_MARK = '\ufeff';
/** A text that has apostrophes before such a sign gets one more, so that an import can always take one away. */
const FORMULA = /^'*[=+\-@\t\r]/;
/** A spreadsheet that splits at semicolons or tabs misses the quotes of a cell, and begins another behind these. */
const INNER_FORMULA = /[;\t\r\n](?=['"]*[=+\-@])/g;

const marked = (text: string): string => (FORMULA.test(text) ? "'" : '') + text.replace(INNER_FORMULA, "$&'");

/** Unquoted, a title or a byte order mark could be taken for the beginning of another file. */
function quoted(text: string, { table, titles }: Sheet): string {
  const isSpecial = text === '' || text === NULL || /[",\r\n]|^[\p{White_Space}\ufeff]|\p{White_Space}$/u.test(text);
  const isSplit = table === 'spreadsheet' && /[;\t]/.test(text);
  return isSpecial || isSplit || titles.has(text.toLowerCase()) ? `"${text.replaceAll('"', '""')}"` : text;
}

interface Sheet {
  table: Table;
  /** In lower case. */
  titles: ReadonlySet<string>;
}

/** A value of JSON in a cell: nothing is null as a rule, `""` an empty text. Where any JSON can stand, a text has quotes of its own. */
function cell(json: string | undefined, { key, isJson, isRequired, isNumber }: Holds, sheet: Sheet): string {
  const value = key && json?.startsWith('{') ? membersOf(json)[0]?.[1] : json;
  if (value === undefined || value === 'null') return value && isJson && isRequired ? NULL : '';
  const text = value.startsWith('"') && !isJson ? JSON.parse(value) : value;
  return quoted(sheet.table === 'spreadsheet' && !isNumber ? marked(text) : text, sheet);
}

/** Lines of JSON as CSV (RFC 4180), as the command line writes it: an import reads it back. `order` selects the columns. */
export function toCsv(
  lines: readonly string[],
  columns: ReadonlyMap<string, Holds>,
  table: Table,
  order?: readonly string[],
): string {
  const rows = lines.map(line => new Map(membersOf(line)));
  const stored = [...columns].filter(([, holds]) => holds.isStored).map(([name]) => name);
  const present = rows.length > 0 ? [...new Set(rows.flatMap(row => [...row.keys()]))] : stored;
  const names = order?.filter(name => present.includes(name) || stored.includes(name)) ?? present;
  // A column of keys is called as `team.slug`.
  const titles = names.map(name => {
    const declared = columns.get(name)?.key;
    // The lines know best which key the server took.
    const sample = declared && rows.map(row => row.get(name)).find(json => json && json !== 'null');
    const key = sample ? (sample.startsWith('{') ? membersOf(sample)[0]?.[0] : 'id') : declared;
    return key ? `${name}.${key}` : name;
  });
  const sheet = { table, titles: new Set(titles.map(title => title.toLowerCase())) };
  const head = titles.map(title => cell(JSON.stringify(title), {}, { table, titles: new Set() }));
  const cells = rows
    .map(row => names.map(name => cell(row.get(name), columns.get(name) ?? {}, sheet)))
    // An import skips a line of empty cells.
    .map(row => (row.length > 0 && row.join('') === '' ? row.with(0, NULL) : row));
  return (table === 'spreadsheet' ? BYTE_ORDER_MARK : '') + [head, ...cells].map(row => `${row}\r\n`).join('');
}
