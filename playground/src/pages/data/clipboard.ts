//! Cells as spreadsheets put them on the clipboard: tabs between them, a line for each row, quotes where needed.

import type { Field } from '../../collection';
import { schema } from '../../state/server';
import { type Row, summary } from '../../ui/Grid';
import { asInput } from './values';

/** Null is a cell without any text; an empty string is `""`. */
export type Table = (string | null)[][];

/** The text of a value that a paste reads back as the same. */
export function textOfCell(field: Field, value: unknown): string | null {
  if (value === null || value === undefined) return null;
  if (field.kind === 'many') return String((value as Row).totalCount);
  if (field.kind === 'reference') return summary(value as Row);
  if (field.kind === 'value')
    return JSON.stringify(asInput(schema.value?.getType(`${field.type}Input`), value) ?? value);
  return typeof value === 'string' && field.type !== 'JSON' ? value : JSON.stringify(value);
}

/** What a spreadsheet would evaluate, also behind apostrophes. It gets one more, as in an export. */
const FORMULA = /^'*[=+\-@\t\r]/;
const NUMBER = /^-[\d.]+(e[+-]?\d+)?$/;

export function writeTable(table: Table): string {
  const cellOf = (text: string | null) => {
    if (text === null) return '';
    const safe = FORMULA.test(text) && !NUMBER.test(text) ? `'${text}` : text;
    return /^"|^$|[\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  };
  const text = table.map(cells => cells.map(cellOf).join('\t')).join('\n');
  // A last line without text would not be read back.
  return /(^|\n)$/.test(text) ? `${text}\n` : text;
}

/** On the clipboard, spreadsheets quote only what needs it, so the quotes of `"123"` are part of the text. In CSV they are not. */
export function readTable(text: string, delimiter: '\t' | ',' = '\t'): Table {
  const separators = new RegExp(`${delimiter}|\\r?\\n|$`, 'g');
  const table: Table = [[]];
  for (let at = 0; ;) {
    const end = text[at] === '"' ? closingQuote(text, at, delimiter) : undefined;
    const inner = end === undefined ? undefined : text.slice(at + 1, end);
    const isQuoted = inner !== undefined && (delimiter === ',' || /^$|["\t\r\n]/.test(inner));
    separators.lastIndex = isQuoted ? (end as number) : at;
    const separator = separators.exec(text) as RegExpExecArray;
    const cell = isQuoted ? inner.replaceAll('""', '"') : text.slice(at, separator.index) || null;
    table.at(-1)?.push(cell?.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell);
    at = separator.index + separator[0].length;
    if (separator[0] !== delimiter && at >= text.length) return table;
    if (separator[0] !== delimiter) table.push([]);
  }
}

/** Where the cell that begins with a quote ends with one. */
function closingQuote(text: string, from: number, delimiter: string): number | undefined {
  for (let at = text.indexOf('"', from + 1); at >= 0; at = text.indexOf('"', at + 2))
    if (text[at + 1] !== '"')
      return text[at + 1] === delimiter || /^(\r?\n|$)/.test(text.slice(at + 1, at + 3)) ? at : undefined;
  return undefined;
}
