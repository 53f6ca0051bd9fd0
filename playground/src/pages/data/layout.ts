//! Which columns of a collection are shown, in which order and how wide. The browser remembers it for each database.

import { signal } from '@preact/signals';
import { scoped } from '../../api/connection';
import { allFieldsOf, type Collection, type Field } from '../../collection';

export interface Layout {
  order: string[];
  hidden: string[];
  widths: Record<string, number>;
}

export const WIDTH = { min: 60, max: 1_200 };
export const PLAIN: Layout = { order: [], hidden: [], widths: {} };

/** Those that were changed in this window: a browser may keep nothing. */
const changed = signal<ReadonlyMap<string, Layout>>(new Map());

const keyOf = ({ name }: Collection): string => scoped(`columns.${name}`);

function stored(collection: Collection): Layout {
  try {
    const { order, hidden, widths } = JSON.parse(localStorage.getItem(keyOf(collection)) ?? '');
    return { order: [...order], hidden: [...hidden], widths: { ...widths } };
  } catch {
    return PLAIN;
  }
}

/** Fields that the schema has lost are left out; new ones follow the others. The id is always first. */
export function layoutOf(collection: Collection): Layout {
  const { order, hidden, widths } = changed.value.get(collection.name) ?? stored(collection);
  const names = new Set(
    allFieldsOf(collection)
      .map(field => field.name)
      .filter(name => name !== 'id'),
  );
  return {
    order: [...new Set([...order.filter(name => names.has(name)), ...names])],
    hidden: hidden.filter(name => names.has(name)),
    widths,
  };
}

export function shownFields(collection: Collection, { order, hidden }: Layout): Field[] {
  const byName = new Map(allFieldsOf(collection).map(field => [field.name, field]));
  for (const name of hidden) byName.delete(name);
  return ['id', ...order].flatMap(name => byName.get(name) ?? []);
}

export function changeLayout(collection: Collection, changes: Partial<Layout>): void {
  const layout = { ...layoutOf(collection), ...changes };
  changed.value = new Map(changed.value).set(collection.name, layout);
  try {
    localStorage.setItem(keyOf(collection), JSON.stringify(layout));
  } catch {
    // The layout holds for this window.
  }
}

export function setHidden(collection: Collection, name: string, state: 'hidden' | 'shown'): void {
  const others = layoutOf(collection).hidden.filter(one => one !== name);
  changeLayout(collection, { hidden: state === 'hidden' ? [...others, name] : others });
}

/** Puts a column where another one is. */
export function moveColumn(collection: Collection, name: string, onto: string): void {
  const { order } = layoutOf(collection);
  if (!order.includes(name)) return;
  const at = Math.max(0, order.indexOf(onto));
  changeLayout(collection, { order: order.filter(one => one !== name).toSpliced(at, 0, name) });
}

/** Without pixels, the column fits its content again. */
export function resizeColumn(collection: Collection, name: string, pixels?: number): void {
  const { [name]: _, ...widths } = layoutOf(collection).widths;
  if (pixels !== undefined) widths[name] = Math.round(Math.min(WIDTH.max, Math.max(WIDTH.min, pixels)));
  changeLayout(collection, { widths });
}
