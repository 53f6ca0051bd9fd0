//! What a cell of the grid shows: the stored value by its type, or what is pending in its place.

import { computed, type ReadonlySignal } from '@preact/signals';
import type { FileValue } from '../../api/uploads';
import { type Collection, type Field, isNumeric } from '../../collection';
import { href } from '../../router';
import { collections, hidden } from '../../state/server';
import { type Mark, type Row, summary, textOfValue, Value, valueInLine } from '../../ui/Grid';
import { HiddenMark } from '../Hidden';
import { found, inverses } from './browse';
import { conflicts } from './conflicts';
import { type Edit, edits, editsById, refused } from './edits';
import { FileView } from './Files';
import { linksOf, nameOfKey, names } from './linking';
import { type Highlight, highlightsOf } from './range';
import { filterBack } from './read';
import { inWords } from './values';

/** More than a cell has room for. */
const ELEMENTS_SHOWN_MAX = 12;

interface Props {
  collection: Collection;
  field: Field;
  row: Row;
}

/** A signal for each row, so that typing into one does not draw the others again. */
const pendingByRow = new WeakMap<Row, ReadonlySignal<Edit | undefined>>();

/** Pending changes are of the present. */
export function pendingOf(row: Row): Edit | undefined {
  const pending =
    pendingByRow.get(row) ?? computed(() => (found.value.moment ? undefined : editsById.value.get(row.id)));
  pendingByRow.set(row, pending);
  return pending.value;
}

/** A function and not a component: a grid draws a thousand at a time. */
export function cellValue({ collection, field, row }: Props) {
  const { name, kind } = field;
  const edit = pendingOf(row);
  const isRelation = kind === 'reference' || kind === 'many';
  if (edit && edit.kind !== 'delete') {
    if (edit.faults?.[name]) return <Value value={edit.typed?.[name]?.[isRelation ? 'name' : 'text'] || '✗'} />;
    if (name in edit.data) return isRelation ? links(field, edit.data[name]) : typed(field, edit.data[name]);
    if (edit.kind === 'create') return null;
  }
  const value = row[name];
  if (value === undefined && found.value.unretained?.includes(name)) return <span class="muted">not kept</span>;
  if (found.value.moment && value === undefined && kind !== 'many')
    return <span class="muted">not in the schema then</span>;
  const masked = value === null && hidden.value.nulls.get(`${collection.name}.${name}`);
  if (masked) return <HiddenMark text={masked} />;
  const highlights = highlightsOf(row, name);
  if (highlights?.length) return matched(highlights, value);
  if (!isRelation || value === null) return typed(field, value);

  // Of many relations only the first ones are counted.
  const shown = value === undefined ? <span class="muted">›</span> : <Value value={value} field={field} />;
  const target = collections.value.find(one => one.name === field.type);
  const named = kind === 'reference' ? value : row;
  const where =
    kind === 'reference'
      ? `{ id: { eq: ${JSON.stringify(value?.id)} } }`
      : target && filterBack(target, inverses.value.get(`${collection.name}.${name}`), row.id);
  if (!target || !where || !named) return shown;
  return (
    <a
      class="reference"
      dir="auto"
      tabIndex={-1}
      href={href('data', field.type, { where })}
      onClick={() => names.set(named.id, summary(named))}
    >
      {shown}
    </a>
  );
}

function typed(field: Field, value: unknown) {
  if (value && field.isFile) return <FileView file={value as FileValue} tabIndex={-1} />;
  if (value && field.kind === 'value') return <Value value={inWords(value) || value} />;
  if (value === '' || (field.list && Array.isArray(value) && value.length === 0))
    return <span class="muted">{JSON.stringify(value)}</span>;
  if (field.list && Array.isArray(value))
    return value.slice(0, ELEMENTS_SHOWN_MAX + 1).map((one, at) => (
      <span key={at} class="pill">
        {at < ELEMENTS_SHOWN_MAX ? <Value value={one} field={field} /> : `+${value.length - at}`}
      </span>
    ));
  if (typeof value === 'string' && field.kind === 'enum') return <span class="pill enum">{value}</span>;
  return value === false ? <span class="muted">false</span> : valueInLine(value, field);
}

/** Of a list, the elements that match and the number of the others. */
function matched(highlights: Highlight[], value: string | string[]) {
  if (!Array.isArray(value)) return highlights.map(one => passage(one, value));
  const shown = highlights.slice(0, ELEMENTS_SHOWN_MAX).map(one => passage(one));
  return [...shown, ...(value.length > shown.length ? [`+${value.length - shown.length}`] : [])].map((one, at) => (
    <span key={at} class="pill">
      {one}
    </span>
  ));
}

/** An ellipsis stands for what it leaves out of `whole`. */
function passage({ parts }: Highlight, whole?: string) {
  const text = parts.map(part => part.text).join('');
  return (
    <bdi>
      {whole && !whole.startsWith(text) && '… '}
      {parts.map((part, at) => (part.match ? <mark key={at}>{part.text}</mark> : part.text))}
      {whole && !whole.endsWith(text) && ' …'}
    </bdi>
  );
}

function links(field: Field, value: unknown) {
  const { connect, create, disconnect } = linksOf(value, []);
  const added = [...connect, ...create].map(nameOfKey);
  if (field.kind === 'reference') return <Value value={added[0]} />;
  return [...added.map(name => `+${name}`), ...disconnect.map(key => `−${nameOfKey(key)}`)].join(' ');
}

export function rowMark(row: Row): Mark | undefined {
  const kind = pendingOf(row)?.kind;
  if (kind === 'create') return { kind: 'added', title: 'Created by the next commit' };
  return kind === 'delete' ? { kind: 'deleted', title: 'Deleted by the next commit' } : undefined;
}

export function cellMark(row: Row, name: string): Mark | undefined {
  const edit = pendingOf(row);
  if (!edit || edit.kind === 'delete') return undefined;
  const refusal = refused.value.find(({ at = -1, fields }) => edits.value[at] === edit && fields?.includes(name));
  const clashes = conflicts.value.get(row.id)?.differences.some(one => one.name === name);
  const fault = edit.faults?.[name] ?? refusal?.message ?? (clashes ? `Someone else changed ${name} too.` : undefined);
  if (fault) return { kind: 'invalid', title: fault };
  if (edit.kind === 'create' || !(name in edit.data)) return undefined;
  const old = row[name] ?? null;
  return {
    kind: 'changed',
    title:
      typeof old === 'object' && old ? 'Not committed' : `Not committed. Stored: ${textOfValue(old).slice(0, 200)}`,
  };
}

/** The width that a column's head and first values need. */
export function fittingWidth(field: Field, rows: readonly Row[]): number {
  if (field.name === 'id') return 134;
  const lengthOf = (value: unknown): number => {
    if (value === null || value === undefined || field.kind === 'many') return 4;
    if (field.kind === 'reference') return summary(value as Row).length;
    if (field.isFile) return (value as FileValue).name.length + 18;
    if (field.kind === 'value') return inWords(value).length;
    if (field.list && Array.isArray(value)) return value.reduce((sum, one) => sum + String(one).length + 2, 0);
    if (field.type === 'DateTime') return 19;
    return field.kind === 'enum' ? 1.2 * String(value).length + 2 : textOfValue(value, field).length + 1;
  };
  const values = rows.slice(0, 50).flatMap(row => (row[field.name] === null ? [] : [row[field.name]]));
  // A few values say little about those to come.
  const isShort = isNumeric(field) || field.kind === 'many' || field.type === 'Boolean';
  const longest = Math.max(values.length >= 10 || isShort ? 0 : 18, ...values.map(lengthOf));
  const pixels = field.type === 'String' || field.kind === 'value' || field.kind === 'reference' ? 6.5 : 7.3;
  return Math.round(Math.min(300, Math.max(72, 7 * field.name.length + 50, pixels * longest + 22)));
}
