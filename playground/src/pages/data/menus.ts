//! The menus of a column and of a cell.

import { messageOf } from '../../api/errors';
import type { Collection, Field } from '../../collection';
import { SHORTCUTS, shown } from '../../shortcuts';
import { asOf } from '../../state/past';
import { labelOfValue } from '../../ui/FieldDiff';
import { type Place, type Row, summary } from '../../ui/Grid';
import type { MenuGroups, MenuItem } from '../../ui/Popover';
import { toast } from '../../ui/Toast';
import { cellsOf, clear, copy, edit, type Sheet } from './actions';
import { pendingOf } from './CellValue';
import { filterOf, operandOf, subjectsOf } from './conditions';
import { moveColumn, resizeColumn, setHidden } from './layout';
import { names } from './linking';
import type { Sort } from './read';
import { fixed, isNullable } from './typing';
import type { Area } from './useCells';
import { write } from './values';
import { addFilter, show } from './view';

const WIDTH_STEP = 60;
const LABEL_CHARS_MAX = 30;
/** Of a list, so many elements are offered as filters. */
const ELEMENTS_MAX = 4;

interface Column {
  at: number;
  width: number;
  sort?: Sort;
  filter(): void;
}

export function columnMenu({ collection, fields }: Sheet, { at, width, sort, filter }: Column): MenuGroups {
  const { name } = fields[at] as Field;
  const isSortable = collection.orders.includes(name);
  const sorter = (descending: boolean) => () => show(collection, { sort: { field: name, descending } });
  const mover = (side: string, onto?: Field) =>
    at > 0 &&
    onto &&
    onto.name !== 'id' && { name: `Move ${side}`, act: () => moveColumn(collection, name, onto.name) };
  return [
    [
      isSortable && { name: 'Sort ascending', act: sorter(false) },
      isSortable && { name: 'Sort descending', act: sorter(true) },
      sort?.field === name && { name: 'Stop sorting', act: () => show(collection, { sort: undefined }) },
      subjectsOf(collection).some(({ path }) => path.split('.')[0] === name) && {
        name: `Filter by ${name}…`,
        act: filter,
      },
    ],
    [
      mover('left', fields[at - 1]),
      mover('right', fields[at + 1]),
      { name: 'Wider', act: () => resizeColumn(collection, name, width + WIDTH_STEP) },
      { name: 'Narrower', act: () => resizeColumn(collection, name, width - WIDTH_STEP) },
    ],
    [at > 0 && { name: 'Hide column', act: () => setHidden(collection, name, 'hidden') }],
  ];
}

/** The filters that a stored value suggests. */
function filtersOf(collection: Collection, field: Field, value: unknown): MenuItem[] {
  const subjects = subjectsOf(collection);
  const item = (path: string, label: string, operand?: unknown, told?: string): MenuItem[] => {
    const subject = subjects.find(one => one.path === path);
    const operator = subject?.operators.find(one => one.label === label);
    if (!subject || !operator) return [];
    const text = write(operandOf({ subject, operator }), operand);
    const words = told ?? (operand === undefined ? '' : labelOfValue(operand, field));
    const brief = words.length > LABEL_CHARS_MAX ? `${words.slice(0, LABEL_CHARS_MAX)}…` : words;
    const act = () => {
      try {
        if (told) names.set(text, told);
        addFilter(collection, filterOf({ subject, operator, text }));
      } catch (error) {
        toast(messageOf(error));
      }
    };
    return [{ name: `Filter: ${told ? field.name : path} ${label} ${brief}`.trim(), act }];
  };
  const { name, kind, list } = field;
  if (value === undefined) return [];
  if (value === null) return [...item(name, 'is null'), ...item(name, 'is not null')];
  const record = value as Row;
  if (kind === 'reference')
    return ['is', 'is not'].flatMap(label => item(`${name}.id`, label, record.id, summary(record)));
  if (kind === 'many') return ['is', '>'].flatMap(label => item(`${name}.count`, label, record.totalCount));
  if (kind === 'value')
    return Object.entries(record)
      .filter(([, one]) => typeof one !== 'object')
      .flatMap(([member, one]) => item(`${name}.${member}`, 'is', one))
      .slice(0, ELEMENTS_MAX);
  if (list && Array.isArray(value))
    return value.length === 0
      ? item(name, 'is empty')
      : [...new Set(value)].slice(0, ELEMENTS_MAX).flatMap(one => item(name, 'has', one));
  const isOrdered = /^(Int|BigInt|Float|Decimal|Date|DateTime|Duration)$/.test(field.type);
  return ['is', 'is not', ...(isOrdered ? ['≥', '≤'] : [])].flatMap(label => item(name, label, value));
}

interface OfRecord {
  open(row: Row): void;
  remove(rows: readonly Row[]): void;
}

export function cellMenu(sheet: Sheet, place: Place, area: Area, { open, remove }: OfRecord): MenuGroups {
  const { collection, rows, fields } = sheet;
  const [row, field] = [rows[place.row] as Row, fields[place.column] as Field];
  const isWritable = !fixed(collection, field.name);
  const stored = rows.slice(area.top, area.bottom).filter(one => pendingOf(one)?.kind !== 'create');
  return [
    filtersOf(collection, field, row[field.name]),
    [
      isWritable && { name: 'Edit', detail: 'F2', act: () => edit(collection, field.name, row) },
      isWritable &&
        isNullable(collection, field.name) && { name: 'Set to null', detail: 'Delete', act: () => clear(sheet, area) },
      { name: 'Copy', detail: shown(SHORTCUTS.copy.key), act: () => void copy(cellsOf(sheet, area)) },
    ],
    [
      { name: 'Open the record', act: () => open(row) },
      !asOf.value &&
        collection.writes.delete !== undefined &&
        stored.length > 0 && {
          name: stored.length === 1 ? 'Delete the record…' : `Delete ${stored.length} records…`,
          act: () => remove(stored),
        },
    ],
  ];
}
