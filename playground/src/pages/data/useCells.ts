//! The cursor of the grid and the range that is selected from it, by keyboard, mouse and finger. Both hold on to their
//! records and columns, wherever those move. One cell is reached by Tab, the others by arrows. Once a cell was clicked
//! or a key pressed, Tab goes from cell to cell as in a spreadsheet, until Escape.

import type { TargetedEvent, TargetedKeyboardEvent, TargetedMouseEvent, TargetedPointerEvent } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Cells, type Column, type Place, ROW_PIXELS, type Row } from '../../ui/Grid';
import type { Anchor } from '../../ui/Popover';
import { focusForTyping } from './cell-focus';
import { type Direction, directionOf, isCharacter } from './keys';

/** Cells by their indexes; the ends are exclusive. */
export interface Area {
  top: number;
  bottom: number;
  left: number;
  right: number;
}

export interface Actions {
  open(place: Place): void;
  menu(place: Place, area: Area, at: Anchor): void;
  select(area: Area): void;
  selectAll(): void;
  clear(area: Area): void;
  /** Undefined if the text is not known yet, and is copied later. */
  copy(area: Area): string | undefined;
  paste(area: Area, text: string): void;
}

/** A place, with the record and the column that were there. */
interface Held extends Place {
  id?: string;
  name?: string;
}

export const placeOf = (cell: Element): Place => ({
  row: Number(cell.parentElement?.getAttribute('aria-rowindex')) - 2,
  column: Number(cell.getAttribute('aria-colindex')) - 1,
});
const cellAround = (target: EventTarget | null) =>
  (target as Element).closest('.cell') ? null : (target as Element).closest<HTMLElement>('[aria-colindex]');
const plainCell = (target: EventTarget | null) =>
  (target as Element).closest('a, button, label') ? null : cellAround(target);
const isSame = (one: Place, other: Place) => one.row === other.row && one.column === other.column;
const clamp = (value: number, min: number, max: number) => Math.max(min, Math.min(max, value));

/** Where a key leads. */
function stepOf({ key, ctrlKey, metaKey }: KeyboardEvent, { row, column }: Place, page: number): Place | undefined {
  const far = ctrlKey || metaKey;
  const step = far ? Number.POSITIVE_INFINITY : 1;
  const end = Number.POSITIVE_INFINITY;
  return {
    ArrowLeft: { row, column: column - step },
    ArrowRight: { row, column: column + step },
    ArrowUp: { row: far ? 0 : row - 1, column },
    ArrowDown: { row: row + step, column },
    PageUp: { row: Math.max(0, row - page), column },
    PageDown: { row: row + page, column },
    Home: { row: far ? 0 : row, column: 0 },
    End: { row: far ? end : row, column: end },
  }[key];
}

/** Where Tab or Enter leads. Tab stops only at cells that can be written, and goes on in the next row. */
function neighbourOf({ row, column }: Place, direction: Direction, columns: readonly Column[]): Place {
  if (direction === 'up' || direction === 'down') return { row: row + (direction === 'up' ? -1 : 1), column };
  const stops = columns.flatMap((one, at) => (one.readOnly ? [] : [at]));
  const next = direction === 'right' ? stops.find(at => at > column) : stops.findLast(at => at < column);
  if (next !== undefined) return { row, column: next };
  return direction === 'right'
    ? { row: row + 1, column: stops[0] ?? -1 }
    : { row: row - 1, column: stops.at(-1) ?? -1 };
}

interface Cursor extends Cells {
  /** Moves on from a cell. Returns whether there was a cell to go to. */
  go(from: Place, direction: Direction): boolean;
  /** Changes with the selected cells. Empty while they are only the cursor. */
  range: string;
}

export function useCells(rows: readonly Row[], columns: readonly Column[], actions: Actions, open?: Place): Cursor {
  const table = useRef<HTMLTableElement>(null);
  const [held, setHeld] = useState<{ cursor: Held; corner?: Held }>({ cursor: { row: 0, column: 0 } });
  const within = ({ row, column }: Place): Place => ({
    row: clamp(row, -1, rows.length - 1),
    column: clamp(column, 0, columns.length - 1),
  });
  const hold = (place: Place): Held => ({ ...place, id: rows[place.row]?.id, name: columns[place.column]?.name });
  const find = ({ row, column, id, name }: Held): Place => {
    const at = (found: number, otherwise: number) => (found < 0 ? otherwise : found);
    return within({
      row: at(
        rows.findIndex(one => one.id === id),
        row,
      ),
      column: at(
        columns.findIndex(one => one.name === name),
        column,
      ),
    });
  };
  const cursor = find(held.cursor);
  const corner = held.corner && cursor.row >= 0 ? find(held.corner) : cursor;
  const area: Area = {
    top: Math.min(cursor.row, corner.row),
    bottom: Math.max(cursor.row, corner.row) + 1,
    left: Math.min(cursor.column, corner.column),
    right: Math.max(cursor.column, corner.column) + 1,
  };

  const elementAt = ({ row, column }: Place) =>
    table.current?.querySelector<HTMLElement>(`[aria-rowindex="${row + 2}"] > [aria-colindex="${column + 1}"]`);
  const isMoved = useRef(false);
  // Known while the page is still as it was: an element that moves or goes loses the focus.
  const hadFocus = table.current?.contains(document.activeElement);
  useLayoutEffect(() => {
    const cell = elementAt(cursor);
    if (isMoved.current) cell?.focus({ preventScroll: true });
    else if (hadFocus && document.activeElement === document.body)
      (cell?.querySelector<HTMLElement>('.cell') ?? cell)?.focus({ preventScroll: true });
    if (isMoved.current) elementAt(corner)?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    isMoved.current = false;
  });
  const extendTo = (place: Place) =>
    setHeld({ cursor: hold(cursor), corner: hold({ ...place, row: Math.max(0, place.row) }) });
  useClipboard(table, {
    copy: () => actions.copy(area),
    paste: text => actions.paste(area, text),
  });

  const go = (from: Place, direction: Direction) => {
    const place = neighbourOf(from, direction, columns);
    if (!rows[place.row] || !columns[place.column]) return false;
    isMoved.current = true;
    setHeld({ cursor: hold(place) });
    return true;
  };
  const takesTab = useRef(false);
  const onKeyDown = (event: TargetedKeyboardEvent<HTMLElement>) => {
    const cell = cellAround(event.target);
    const { key, shiftKey } = event;
    if (key !== 'Tab' && key !== 'Shift') takesTab.current = key !== 'Escape' || !cell;
    if (!cell || event.defaultPrevented) return;
    if (cursor.row >= 0 && key !== '?' && isCharacter(event)) {
      actions.open(cursor);
      const editor = cell.querySelector('.cell');
      return editor ? focusForTyping(editor) : event.preventDefault();
    }
    if (event.altKey) return;
    if (key === 'Tab' && takesTab.current && cursor.row >= 0 && go(cursor, directionOf(event) as Direction))
      return event.preventDefault();
    const isCommand = event.ctrlKey || event.metaKey;
    const page = Math.max(1, Math.floor((table.current?.parentElement?.clientHeight ?? 0) / ROW_PIXELS) - 2);
    const step = stepOf(event, shiftKey ? corner : cursor, page);
    // What leads on takes these keys itself when it has the focus.
    if (!step && event.target !== cell) return;
    const leads = cell.querySelector<HTMLElement>('a, button.link');
    if (step) {
      isMoved.current = true;
      if (shiftKey) extendTo(within(step));
      else setHeld({ cursor: hold(within(step)) });
    } else if (isCommand && key === 'a') actions.selectAll();
    else if (isCommand || event.repeat) return;
    else if (key === 'ContextMenu' || (key === 'F10' && shiftKey) || (key === 'Enter' && cursor.row < 0))
      actions.menu(cursor, area, cell.getBoundingClientRect());
    else if (key === ' ' && cursor.row < 0) cell.querySelector<HTMLElement>('input, .sort')?.click();
    else if (cursor.row < 0) return;
    else if (key === 'Escape' && held.corner) setHeld({ cursor: held.cursor });
    else if (key === 'Enter' && leads) leads.click();
    else if (key === 'Enter' || key === 'F2') actions.open(cursor);
    else if (key === ' ') actions.select(area);
    else if (key === 'Delete' || key === 'Backspace') actions.clear(area);
    else return;
    event.preventDefault();
  };
  // A finger has no double click that all browsers know: the first tap chooses the cell, the second one opens it.
  const pressed = useRef<{ tapped?: Element; isDragging?: boolean }>({});
  const onPointerDown = ({ target, pointerType, button }: TargetedPointerEvent<HTMLElement>) => {
    const cell = plainCell(target);
    const isTap = pointerType === 'touch';
    takesTab.current = true;
    pressed.current = {
      tapped: isTap && cell && cell === document.activeElement ? cell : undefined,
      isDragging: !isTap && button === 0 && cell?.tagName === 'TD',
    };
  };
  const isInArea = ({ row, column }: Place) =>
    row >= area.top && row < area.bottom && column >= area.left && column < area.right;
  const onMouseDown = (event: TargetedMouseEvent<HTMLElement>) => {
    if ((event.target as Element).closest('.opens-menu')) event.preventDefault();
    const cell = plainCell(event.target);
    if (!cell) return;
    const place = placeOf(cell);
    // The range stays for its menu, and grows with Shift.
    if (hadFocusNow() && (event.button === 0 ? event.shiftKey : isInArea(place))) {
      event.preventDefault();
      if (event.button === 0) extendTo(place);
    } else setHeld({ cursor: hold(place) });
  };
  const hadFocusNow = () =>
    table.current?.contains(document.activeElement) && !document.activeElement?.closest('.cell');
  const onPointerOver = ({ target, buttons }: TargetedPointerEvent<HTMLElement>) => {
    const cell = pressed.current.isDragging && buttons === 1 && cellAround(target);
    if (cell) extendTo(placeOf(cell));
  };
  const openAt = (cell: Element | null) => cell?.tagName === 'TD' && actions.open(placeOf(cell));
  const openMenu = (event: MouseEvent, at: Anchor) => {
    const cell = cellAround(event.target);
    if (!cell) return;
    event.preventDefault();
    const place = placeOf(cell);
    const own = { top: place.row, bottom: place.row + 1, left: place.column, right: place.column + 1 };
    if (!isInArea(place) || !hadFocusNow()) cell.focus({ preventScroll: true });
    actions.menu(place, isInArea(place) ? area : own, at);
  };
  const onClick = (event: TargetedMouseEvent<HTMLElement>) => {
    const opener = (event.target as Element).closest('.opens-menu');
    if (opener) openMenu(event, opener.getBoundingClientRect());
    else if (pressed.current.tapped === plainCell(event.target)) openAt(plainCell(event.target));
  };
  const onFocusIn = ({ target }: TargetedEvent<HTMLElement>) => {
    const cell = cellAround(target);
    if (cell && (!isSame(placeOf(cell), cursor) || !held.cursor.name)) setHeld({ cursor: hold(placeOf(cell)) });
  };
  const onFocusOut = ({ relatedTarget }: FocusEvent) => {
    if (relatedTarget && !table.current?.contains(relatedTarget as Node)) takesTab.current = false;
  };
  return {
    go,
    range: isSame(cursor, corner) ? '' : JSON.stringify(area),
    kept: [cursor, corner, ...(open ? [open] : [])],
    table: {
      ref: table,
      role: 'grid',
      'aria-colcount': columns.length,
      'aria-multiselectable': true,
      onKeyDown,
      onPointerDown,
      onMouseDown,
      onPointerOver,
      onClick,
      onFocusIn,
      onFocusOut,
      onDblClick: ({ target }: MouseEvent) => openAt(plainCell(target)),
      onContextMenu: (event: MouseEvent) =>
        openMenu(event, { left: event.clientX, top: event.clientY, bottom: event.clientY }),
    },
    cell: place => ({
      'aria-colindex': place.column + 1,
      tabIndex: isSame(place, cursor) ? 0 : -1,
      ...(place.row >= 0 && {
        role: 'gridcell',
        'aria-readonly': columns[place.column]?.readOnly || undefined,
        'aria-selected': (!isSame(cursor, corner) && isInArea(place)) || undefined,
      }),
    }),
  };
}

/** The browser sends these events to the document, for a cell has no selected text. */
function useClipboard(
  table: { current: HTMLElement | null },
  handlers: { copy(): string | undefined; paste(text: string): void },
) {
  const latest = useRef(handlers);
  latest.current = handlers;
  useLayoutEffect(() => {
    const listener = (event: ClipboardEvent) => {
      const { activeElement } = document;
      if (!table.current?.contains(activeElement) || !cellAround(activeElement) || !event.clipboardData) return;
      event.preventDefault();
      if (event.type === 'paste') return latest.current.paste(event.clipboardData.getData('text/plain'));
      const text = latest.current.copy();
      if (text !== undefined) event.clipboardData.setData('text/plain', text);
    };
    for (const type of ['copy', 'paste'] as const) document.addEventListener(type, listener);
    return () => {
      for (const type of ['copy', 'paste'] as const) document.removeEventListener(type, listener);
    };
  }, []);
}
