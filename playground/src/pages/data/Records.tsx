//! The grid of the Data page: live rows with what is pending in them, their menus, and the selection.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Index } from '../../api/admin';
import { allFieldsOf, type Collection, type Field, isNumeric } from '../../collection';
import { asOf } from '../../state/past';
import { type Column, Grid, type Row } from '../../ui/Grid';
import { type Anchor, Menu, type MenuGroups } from '../../ui/Popover';
import { hiddenColumns } from '../Hidden';
import { cellsOf, clear, copyByKey, edit, paste, recordsIn, type Sheet, setFile } from './actions';
import { declared, found, more, sight, type View } from './browse';
import { CellEditor } from './Cell';
import { cellMark, cellValue, fittingWidth, pendingOf, rowMark } from './CellValue';
import { ConditionForm } from './ConditionForm';
import { focusRecords } from './commit';
import { subjectsOf } from './conditions';
import { close, draft } from './draft';
import { EDITS_MAX, edits } from './edits';
import { dropHandlers } from './Files';
import { Head, MenuButton } from './Head';
import { layoutOf, shownFields } from './layout';
import { followRows, fresh } from './live';
import { cellMenu, columnMenu } from './menus';
import { serves } from './Notes';
import { overlay } from './overlay';
import { encryptedFields } from './rules';
import { SelectionBar } from './Selection';
import { fixed } from './typing';
import { type Actions, placeOf, useCells } from './useCells';
import { useSelection } from './useSelection';

interface Props {
  collection: Collection;
  view: View;
  indexes: readonly Index[];
  /** The id of the record that is open beside the grid. */
  opened?: string;
  open(row: Row): void;
  remove(rows: readonly Row[]): void;
}

const NO_ROWS: Row[] = [];
const HIDDEN_WIDTH = 120;

/** The rows that were read, and after the last of them the records that are to be created. */
function useRows(collection: Collection): { stored: readonly Row[]; rows: readonly Row[] } {
  const { of, rows: read, more, moment } = found.value;
  // Between two collections the rows are still those of the one before.
  const stored = of === collection.name ? read : NO_ROWS;
  const created = more || moment ? [] : edits.value.filter(one => one.kind === 'create' && one.collection.name === of);
  const rows = useMemo(
    () =>
      overlay.value?.rows?.(stored) ??
      (stored === NO_ROWS || created.length === 0 ? stored : [...stored, ...created.map(({ id }) => ({ id }))]),
    [stored, overlay.value, created.map(one => one.id).join()],
  );
  return { stored, rows };
}

export function Records({ collection, view, indexes, opened, open, remove }: Props) {
  const { stored, rows } = useRows(collection);
  const { question } = found.value;
  const selection = useSelection(stored, question);
  const [menu, setMenu] = useState<{ label: string; at: Anchor; groups: MenuGroups }>();
  const [form, setForm] = useState<{ at: Anchor; field: string }>();
  useEffect(followRows, []);
  useLayoutEffect(() => close, [question, asOf.value]);

  const layout = layoutOf(collection);
  const fields = shownFields(collection, layout);
  const sheet: Sheet = { collection, rows, fields };
  // Columns keep their widths while rows change.
  const fitting = useMemo(
    () => new Map(allFieldsOf(collection).map(field => [field.name, fittingWidth(field, stored)])),
    [collection, useHasHad(stored.length > 0)],
  );
  const readOnly = useMemo(
    () =>
      new Set(
        allFieldsOf(collection)
          .map(field => field.name)
          .filter(name => fixed(collection, name)),
      ),
    [collection, asOf.value, declared.value],
  );
  const encrypted = useMemo(() => encryptedFields(declared.value, collection.name), [collection, declared.value]);
  const editor = draft.value?.collection.name === collection.name ? draft.value : undefined;
  const marks = fresh.value;

  const columnOf = (field: Field, at: number): Column => {
    const { name } = field;
    const width = Number(layout.widths[name]) || (fitting.get(name) as number);
    const index = name === 'id' ? 'id' : serves(indexes, collection.name, name)?.name;
    const head = (
      <Head
        collection={collection}
        field={field}
        width={width}
        sort={view.sort}
        index={index}
        isEncrypted={encrypted.has(name)}
      />
    );
    const column = {
      name,
      width,
      readOnly: readOnly.has(name),
      sorted: view.sort?.field === name ? (view.sort.descending ? 'descending' : 'ascending') : undefined,
    } as const;
    if (at === 0)
      return {
        ...column,
        head: (
          <div class="lead">
            <TickAll selection={selection} rows={stored} />
            {head}
          </div>
        ),
        cell: (row, index) => <Lead row={row} at={index} selection={selection} open={open} />,
      };
    return {
      ...column,
      head,
      number: isNumeric(field),
      cell: (row, index) => {
        const mark = marks.get(row.id);
        const isOpen = editor && editor.row.id === row.id && editor.input.name === name;
        const hasCursor = cells.kept[0]?.row === index && cells.kept[0].column === at;
        // An array, because a fragment costs as much as a component.
        return [
          mark && mark !== true && mark.has(name) && <span key={row._meta?.version} class="fresh" />,
          cellValue({ collection, field, row }),
          isOpen ? (
            <CellEditor key="editor" open={editor} go={direction => cells.go({ row: index, column: at }, direction)} />
          ) : (
            hasCursor && <MenuButton key="menu" />
          ),
        ];
      },
    };
  };
  const columns = [...fields.map(columnOf), ...hiddenColumns(collection).map(one => ({ ...one, width: HIDDEN_WIDTH }))];

  const actions: Actions = {
    open({ row, column }) {
      const [record, name] = [rows[row], columns[column]?.name];
      if (record && name) edit(collection, name, record);
    },
    menu(place, area, at) {
      const field = fields[place.column]?.name;
      if (!field) return;
      const column = {
        at: place.column,
        width: columns[place.column]?.width ?? 0,
        sort: view.sort,
        filter: () => setForm({ at, field }),
      };
      const groups = place.row < 0 ? columnMenu(sheet, column) : cellMenu(sheet, place, area, { open, remove });
      setMenu({ label: `${place.row < 0 ? 'Column' : 'Cell'} ${field}`, at, groups });
    },
    select: ({ top, bottom }) =>
      selection.toggle(rows.slice(top, bottom).filter(row => pendingOf(row)?.kind !== 'create')),
    selectAll: () => selection.toggle(stored),
    clear: area => clear(sheet, area),
    copy(area) {
      const isOneCell = area.bottom - area.top === 1 && area.right - area.left === 1;
      const { selected } = selection;
      return copyByKey(
        isOneCell && selected.length > 0 ? recordsIn({ ...sheet, rows: selected }) : cellsOf(sheet, area),
      );
    },
    paste: (area, text) => void paste(sheet, area, text),
  };
  const place = editor && {
    row: rows.findIndex(row => row.id === editor.row.id),
    column: fields.findIndex(field => field.name === editor.input.name),
  };
  const cells = useCells(rows, columns, actions, place);
  const { selected } = selection;
  const canGrow = selected.length < EDITS_MAX && (found.value.more || selected.length < stored.length);
  return (
    <div class="records grow column" {...fileDropOf(sheet)}>
      <Grid
        label={collection.name}
        question={question}
        rows={rows}
        columns={columns}
        cells={cells}
        rowKey={row => row.id}
        rowInputs={[collection, found.value, readOnly, marks, selected, opened, open, cells.range]}
        onEnd={more}
        onSight={(first, end) => {
          sight.value = { first, end };
        }}
        rowMark={row => overlay.value?.rowMark?.(row) ?? rowMark(row)}
        cellMark={(row, name) => overlay.value?.cellMark?.(row, name) ?? cellMark(row, name)}
        rowClass={row =>
          [
            (row.id === opened || selection.has(row)) && 'chosen',
            pendingOf(row)?.kind === 'update' && 'edited',
            marks.get(row.id) === true && 'arrived',
          ]
            .filter(Boolean)
            .join(' ')
        }
      />
      {selected.length > 0 && (
        <SelectionBar
          sheet={{ ...sheet, rows: selected }}
          field={fields[cells.kept[0]?.column ?? 0]?.name}
          selectAll={canGrow ? () => void selection.selectAll() : undefined}
          remove={() => remove(selected)}
          onClear={() => {
            selection.clear();
            focusRecords();
          }}
        />
      )}
      {menu && <Menu key={menu.label} {...menu} onClose={() => setMenu(undefined)} />}
      {form && (
        <ConditionForm
          collection={collection}
          subjects={subjectsOf(collection)}
          {...form}
          onClose={() => setForm(undefined)}
        />
      )}
    </div>
  );
}

/** A cell of a `File` field takes a file that is dropped on it. */
const fileDropOf = ({ collection, rows, fields }: Sheet) =>
  dropHandlers(target => {
    const cell = target.closest('td[aria-colindex]');
    if (!cell) return undefined;
    const place = placeOf(cell);
    const [row, field] = [rows[place.row], fields[place.column]];
    return row && field?.isFile ? [cell, file => setFile(collection, field.name, row, file)] : undefined;
  });

/** Whether something has been true at any time. */
function useHasHad(now: boolean): boolean {
  const had = useRef(false);
  had.current ||= now;
  return had.current;
}

type Selection = ReturnType<typeof useSelection>;

function TickAll({ selection: { selected, toggle, clear }, rows }: { selection: Selection; rows: readonly Row[] }) {
  return (
    <label class="tick">
      <input
        type="checkbox"
        tabIndex={-1}
        aria-label="Select the listed records"
        checked={selected.length > 0}
        indeterminate={selected.length > 0 && selected.length < rows.length}
        onChange={() => (selected.length > 0 ? clear() : toggle(rows))}
      />
    </label>
  );
}

/** The first cell of a row selects its record, and opens it. */
function Lead({ row, at, selection, open }: { row: Row; at: number; selection: Selection; open(row: Row): void }) {
  const isNew = pendingOf(row)?.kind === 'create';
  return (
    <div class="lead">
      <label class="tick">
        {!isNew && (
          <input
            type="checkbox"
            tabIndex={-1}
            aria-label={`Select row ${at + 1}`}
            checked={selection.has(row)}
            onClick={event => selection.tick(row, { extends: event.shiftKey })}
          />
        )}
      </label>
      <button
        type="button"
        class="link mono"
        tabIndex={-1}
        title={isNew ? undefined : `Open ${row.id}`}
        onClick={() => open(row)}
      >
        {isNew ? 'new' : String(row.id).slice(-10)}
      </button>
    </div>
  );
}
