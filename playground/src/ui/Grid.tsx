//! A table of any rows. Rows have one height, and only those in sight are drawn, so ten thousand cost as much as fifty.
//! So it is with columns, where they have widths and are many.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Field, isNumeric } from '../collection';
import { NAME_FIELDS } from '../words';
import { Memo } from './Memo';
import { Time } from './Time';
import './marks.css';

// biome-ignore lint/suspicious/noExplicitAny: a row is what an operation selects.
export type Row = Record<string, any>;

export interface Column {
  name: string;
  /** What stands in its head instead of its name. */
  head?: ComponentChildren;
  number?: boolean;
  cell?(row: Row, at: number): ComponentChildren;
  class?: string;
  /** In a grid that is edited: its cells cannot be written. */
  readOnly?: boolean;
  sorted?: 'ascending' | 'descending';
  /** In pixels. Either all columns have one, or they are as wide as their content. */
  width?: number;
}

/** How a row or a cell differs from another state of it. `title` says so in words, for colour alone does not. */
export interface Mark {
  kind: 'changed' | 'added' | 'deleted' | 'invalid' | 'exclusive';
  title: string;
  /** A few characters that follow a cell's value. */
  note?: string;
}

/** A cell by its indexes. The head is row -1. */
export interface Place {
  row: number;
  column: number;
}

/** What makes a table an interactive grid. */
export interface Cells {
  /** Attributes of the table, and of a cell. */
  table: object;
  cell(place: Place): object;
  /** Drawn also while they are out of sight: they have the focus, or an open editor. */
  kept: readonly Place[];
}

export const ROW_PIXELS = 28;
/** Drawn above and below what is in sight, so that scrolling shows no holes. */
const ROWS_AROUND = 6;
const PIXELS_AROUND = 120;
/** Up to so many columns are all drawn, for the browser's search and for screen readers. */
const COLUMNS_DRAWN_MAX = 30;
/** With more columns, one task adds at most so many rows, so that a jump does not hold up the next key. */
const ROWS_PER_TASK = 8;

interface Props {
  label: string;
  rows: readonly Row[];
  columns: readonly Column[];
  /** What the rows are an answer to. Another one is shown from its beginning. */
  question?: string;
  /** Called when the end is in sight. */
  onEnd?(): void;
  /** Called with the rows that are drawn. */
  onSight?(first: number, end: number): void;
  cells?: Cells;
  rowClass?(row: Row, at: number): string;
  rowMark?(row: Row): Mark | undefined;
  cellMark?(row: Row, column: string): Mark | undefined;
  /** Keeps a row's element while the row moves. By default rows are told apart by position. */
  rowKey?(row: Row, at: number): string | number;
  /** What drawing a row reads besides the row and signals. While that is unchanged, only kept rows are drawn again. */
  rowInputs?: readonly unknown[];
}

export function Grid(props: Props) {
  const { label, rows, columns, cells, rowClass, rowKey, rowMark, cellMark, rowInputs } = props;
  const { box, seen, onScroll } = useSight(props);
  const first = Math.max(0, Math.floor(seen.top / ROW_PIXELS) - ROWS_AROUND);
  const end = Math.min(rows.length, Math.ceil((seen.top + seen.height) / ROW_PIXELS) + ROWS_AROUND);
  useLayoutEffect(() => props.onSight?.(first, end), [first, end]);

  const kept = cells?.kept ?? [];
  const lefts = [0];
  for (const { width = 0 } of columns) lefts.push((lefts.at(-1) as number) + width);
  const leftOf = (at: number) => lefts[at] as number;
  const isSized = leftOf(columns.length) > 0;
  const isNear = (at: number) =>
    leftOf(at + 1) > seen.left - PIXELS_AROUND && leftOf(at) < seen.left + seen.width + PIXELS_AROUND;
  const isWhole = !isSized || columns.length <= COLUMNS_DRAWN_MAX;
  const across = runsOf(columns.length, at => isWhole || at === 0 || isNear(at) || kept.some(one => one.column === at));
  const isKept = (at: number) => kept.some(place => place.row === at);
  const isDue = useDueRows({ first, end }, seen, isWhole);
  const down = runsOf(rows.length, at => isDue(at) || isKept(at));
  const drawnColumns = across.map(({ at, skipped }) => skipped || columns[at]?.name).join();

  const headOf = ({ at, skipped }: Run) => {
    const column = columns[at] as Column;
    const style = isSized ? { width: `${leftOf(at + (skipped || 1)) - leftOf(at)}px` } : undefined;
    if (skipped) return <th key={at} aria-hidden="true" style={style} />;
    return (
      <th
        key={column.name}
        scope="col"
        class={column.number ? 'number' : ''}
        style={style}
        aria-sort={column.sorted}
        {...cells?.cell({ row: -1, column: at })}
      >
        {column.head ?? column.name}
      </th>
    );
  };
  const rowOf = ({ at, skipped }: Run) => {
    if (skipped) return <Spacer key={at === 0 ? 'above' : `from ${at}`} rows={skipped} columns={across.length} />;
    const row = rows[at] as Row;
    const draw = () => (
      <tr aria-rowindex={at + 2} class={rowClass?.(row, at)} {...marked(rowMark?.(row))}>
        {across.map(run => {
          if (run.skipped) return <td key={run.at} aria-hidden="true" />;
          const column = columns[run.at] as Column;
          return (
            <td
              key={column.name}
              class={`${column.number ? 'number' : ''} ${column.class ?? ''}`}
              {...marked(cellMark?.(row, column.name))}
              {...cells?.cell({ row: at, column: run.at })}
            >
              {column.cell ? column.cell(row, at) : <Value value={row[column.name]} />}
            </td>
          );
        })}
      </tr>
    );
    const inputs = rowInputs && !isKept(at) ? [row, at, drawnColumns, ...rowInputs] : undefined;
    return <Memo key={rowKey?.(row, at) ?? at} inputs={inputs} draw={draw} />;
  };
  return (
    <div ref={box} class="grow gridbox" role="region" aria-label={label} tabIndex={cells ? -1 : 0} onScroll={onScroll}>
      <table
        class={isSized ? 'grid sized' : 'grid'}
        style={isSized ? { minWidth: `${leftOf(columns.length)}px` } : undefined}
        aria-label={label}
        aria-rowcount={rows.length + 1}
        {...cells?.table}
      >
        <thead>
          <tr aria-rowindex={1}>{across.map(headOf)}</tr>
        </thead>
        <tbody>{down.map(rowOf)}</tbody>
      </table>
    </div>
  );
}

/** One that is drawn, or so many that are skipped. */
interface Run {
  at: number;
  skipped: number;
}

function runsOf(count: number, isDrawn: (at: number) => boolean): Run[] {
  const runs: Run[] = [];
  for (let at = 0; at < count; at += 1) {
    const last = runs.at(-1);
    if (isDrawn(at)) runs.push({ at, skipped: 0 });
    else if (last?.skipped) last.skipped += 1;
    else runs.push({ at, skipped: 1 });
  }
  return runs;
}

/** Tells which rows of a range to draw now. Unless the grid is drawn whole, new ones follow in tasks of their own. */
function useDueRows({ first, end }: { first: number; end: number }, seen: Sight, isWhole: boolean) {
  const [, redraw] = useState({});
  const due = useRef({ rows: [] as number[], left: seen.left });
  // After a jump sideways, no cell that was drawn is in sight.
  const hasJumped = Math.abs(seen.left - due.current.left) > seen.width;
  const wanted = Array.from({ length: end - first }, (_, offset) => first + offset);
  const rows = wanted.filter(at => isWhole || (!hasJumped && due.current.rows.includes(at)));
  due.current = { rows, left: seen.left };
  useLayoutEffect(() => {
    if (rows.length === wanted.length) return;
    const timer = setTimeout(() => {
      rows.push(...wanted.filter(at => !rows.includes(at)).slice(0, ROWS_PER_TASK));
      redraw({});
    });
    return () => clearTimeout(timer);
  });
  const drawn = new Set(rows);
  return (at: number) => drawn.has(at);
}

/** In pixels. */
type Sight = Record<'top' | 'height' | 'left' | 'width', number>;

/** What is scrolled to. In a grid that is edited, rows that come or go above it do not move it. */
function useSight({ rows, question, cells, rowKey, onEnd }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const [seen, setSeen] = useState<Sight>({ top: 0, height: 600, left: 0, width: 1_200 });
  const before = useRef({ rows, question });
  const look = () => {
    if (!box.current) return;
    const { scrollTop: top, clientHeight: height, scrollLeft: left, clientWidth: width, scrollHeight } = box.current;
    const next = { top, height, left, width };
    setSeen(old => (JSON.stringify(old) === JSON.stringify(next) ? old : next));
    if (height > 0 && top + height > scrollHeight - 10 * ROW_PIXELS) onEnd?.();
  };
  // In a task of its own: within the frame, drawing a whole screen of cells would add to the time of laying them out.
  const lookSoon = () => setTimeout(look);
  useLayoutEffect(() => {
    const element = box.current as HTMLDivElement;
    const old = before.current;
    before.current = { rows, question };
    if (old.question !== question) element.scrollTop = 0;
    else if (cells && rowKey && seen.top > 0) {
      const places = new Map(rows.map((row, at) => [rowKey(row, at), at]));
      const top = Math.floor(seen.top / ROW_PIXELS);
      const moves = old.rows
        .slice(top, top + Math.ceil(seen.height / ROW_PIXELS))
        .flatMap((row, offset) => {
          const at = places.get(rowKey(row, top + offset));
          return at === undefined ? [] : at - top - offset;
        })
        .sort((one, other) => one - other);
      // The median: a single row may have moved far.
      const move = moves[moves.length >> 1];
      if (move) element.scrollTop = seen.top + move * ROW_PIXELS;
    }
    look();
    const observer = new ResizeObserver(lookSoon);
    observer.observe(element);
    return () => observer.disconnect();
  }, [rows, question, onEnd]);
  return { box, seen, onScroll: lookSoon };
}

const marked = (mark: Mark | undefined) =>
  mark && { 'data-mark': mark.kind, 'data-note': mark.note, title: mark.title };

function Spacer({ rows, columns }: { rows: number; columns: number }) {
  return (
    <tr class="spacer" aria-hidden="true">
      <td colSpan={columns} style={{ height: `${rows * ROW_PIXELS}px` }} />
    </tr>
  );
}

/** More than a cell has room for, and few enough that laying them out takes no time. */
const CELL_CHARS_MAX = 500;
const cut = (text: string) => (text.length > CELL_CHARS_MAX ? `${text.slice(0, CELL_CHARS_MAX)}…` : text);

/**
 * A value in one line, by the type of its field: related records as a name or a count, and whatever else has a
 * structure as JSON. What is too long for a cell is cut.
 */
export function valueInLine(value: unknown, field?: Field) {
  if (value === null || value === undefined) return <span class="muted">null</span>;
  if (typeof value === 'object' && (field?.kind === 'reference' || field?.kind === 'many'))
    return <span class="reference">{field.kind === 'many' || field.list ? countOf(value) : summary(value)}</span>;
  if (typeof value === 'string' && field?.type === 'DateTime') return <Time of={value} />;
  const text = cut(textOfValue(value, field));
  return RIGHT_TO_LEFT.test(text) ? <bdi>{text}</bdi> : text;
}

export const Value = ({ value, field }: { value: unknown; field?: Field }) => valueInLine(value, field);

/** Hebrew, Arabic and their neighbours. */
const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;

/** A text stands for itself, unless it is empty or could be taken for other JSON. */
export const textOfValue = (value: unknown, field?: Field): string =>
  typeof value === 'string' && value !== '' && field?.type !== 'JSON' ? value : JSON.stringify(value);

/** How many records a connection or a list has. */
export function countOf(value: Row): string {
  const count = value.totalCount ?? (value.nodes ?? value.edges ?? value).length;
  return count === undefined ? cut(JSON.stringify(value)) : `${count} ›`;
}

/** What a record is called. */
export const summary = (record: Row): string => cut(nameOf(record));

function nameOf(row: Row): string {
  if (row.id === undefined) return String([row.name, row.title].find(isPlain) ?? JSON.stringify(row));
  const others = Object.keys(row).filter(name => name !== 'id');
  // Of a related record only its name is read, whatever it is called.
  const names = others.length === 1 ? others : NAME_FIELDS;
  return String(names.map(name => row[name]).find(isPlain) ?? row.id);
}

const isPlain = (value: unknown): boolean => ['string', 'number'].includes(typeof value);

/**
 * Columns for rows of any selection, given the fields behind their names as far as they are known. Numbers stand right.
 */
export function columnsOf(rows: readonly Row[], fields?: ReadonlyMap<string, Field>): Column[] {
  const names = new Set<string>();
  for (const row of rows.slice(0, 100)) for (const name of Object.keys(row)) names.add(name);
  return [...names].map(name => {
    const field = fields?.get(name);
    return {
      name,
      number: field ? isNumeric(field) : rows.some(row => typeof row[name] === 'number'),
      class: name === 'id' ? 'mono' : undefined,
      cell: row => <Value value={row[name]} field={field} />,
    };
  });
}
