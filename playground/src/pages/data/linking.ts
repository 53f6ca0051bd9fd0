//! Related records as a form links them: found by their names, and written as the API takes a relation.

import { getNamedType, isInputObjectType } from 'graphql';
import { ask } from '../../api/http';
import type { Collection, Input } from '../../collection';
import { health, schema } from '../../state/server';
import { recordsOf } from '../../words';
import { SCAN_DOCUMENTS_MAX } from './browse';
import { nameFieldOf } from './read';
import { read } from './values';

/** A related record. */
export interface Linked {
  id: string;
  name: string;
}

type Key = Record<string, unknown>;

/** What a form changes in a relation. `disconnect` is for records that are linked already, `create` for those that are none yet. */
export interface Links {
  connect: Key[];
  disconnect: Key[];
  create: Key[];
}

/** Names of records that were met, so that an id can be told by them. */
const names = new Map<string, string>();

export const nameOfKey = (key: Key): string =>
  typeof key.id === 'string' ? (names.get(key.id) ?? key.id.slice(-10)) : Object.values(key).join(' ');

const list = (value: unknown): Key[] =>
  value === undefined || value === null ? [] : Array.isArray(value) ? value : [value as Key];

/** What stands in a value of the API. One that is cleared lets go of the record that is `linked`. */
export function linksOf(value: unknown, linked: readonly Linked[]): Links {
  const { connect, disconnect, create } = (value ?? {}) as Record<string, unknown>;
  return {
    connect: list(connect),
    create: list(create),
    disconnect: disconnect === true ? linked.map(({ id }) => ({ id })) : list(disconnect),
  };
}

/** The value of the API; nothing where nothing changes. */
export function relationOf({ connect = [], disconnect = [], create = [] }: Partial<Links>, many: boolean): unknown {
  if (!many) {
    if (create[0]) return { create: create[0] };
    return connect[0] ? { connect: connect[0] } : disconnect.length > 0 ? { disconnect: true } : undefined;
  }
  const lists = Object.entries({ connect, disconnect, create }).filter(([, keys]) => keys.length > 0);
  return lists.length > 0 ? Object.fromEntries(lists) : undefined;
}

/** A new record that has a name and nothing else. Nothing where the relation or its collection asks for more. */
export function newRecord(target: Collection, input: Input, text: string): Key | undefined {
  const name = nameFieldOf(target);
  const field = target.create.find(one => one.name === name);
  const isEnough = target.create.every(one => one === field || !one.required);
  return input.creates && field?.type === 'String' && isEnough ? { [field.name]: text } : undefined;
}

const take = (rows: Record<string, unknown>[], field: string): Linked[] =>
  rows.map(row => {
    const id = String(row.id);
    const linked = { id, name: field === 'id' ? id.slice(-10) : String(row[field] ?? id.slice(-10)) };
    names.set(linked.id, linked.name);
    return linked;
  });

/** More are found than anybody reads: a longer name finds fewer. */
const FOUND_MAX = 8;

/** The condition that a name fulfils, in the words of its filter. */
export function condition(target: Collection, field: string, text: string): string {
  const where = schema.value?.getType(`${target.name}Where`);
  const filter = isInputObjectType(where) ? getNamedType(where.getFields()[field]?.type) : undefined;
  const takes = isInputObjectType(filter) ? filter.getFields() : {};
  const value = JSON.stringify(text);
  if (!takes.contains) return `{ ${field}: { eq: ${value} } }`;
  // An index leads to what a name begins with; anywhere else all names are read.
  const isSmall = Number(health.value?.status?.documents ?? 0) <= SCAN_DOCUMENTS_MAX;
  return `{ ${field}: ${isSmall ? `{ contains: ${value}, ignoreCase: true }` : `{ startsWith: ${value} }`} }`;
}

/** Records of a collection whose names hold a text; the first ones without it. */
export async function findByName(target: Collection, text: string, signal: AbortSignal): Promise<Linked[]> {
  const field = nameFieldOf(target) ?? 'id';
  const where = text ? `, where: ${condition(target, field, text)}` : '';
  const data = await ask(
    `{ ${target.plural}(first: ${FOUND_MAX}${where}) { nodes { id ${field} } } }`,
    undefined,
    signal,
  );
  return take(data[target.plural].nodes, field);
}

/** Linked records that a form shows. */
export const LINKED_MAX = 20;

/** The records that one is linked to by a field, and how many there are. */
export async function linkedTo(
  collection: Collection,
  id: string,
  input: Input,
  target: Collection,
): Promise<{ linked: Linked[]; total: number }> {
  const field = nameFieldOf(target) ?? 'id';
  const inner = input.many ? `(first: ${LINKED_MAX}) { totalCount nodes { id ${field} } }` : ` { id ${field} }`;
  const data = await ask(
    `query ($id: ID!) { record: ${collection.single}(by: { id: $id }) { related: ${input.name}${inner} } }`,
    { id },
  );
  const related = data.record?.related;
  if (!related) return { linked: [], total: 0 };
  const linked = take(input.many ? related.nodes : [related], field);
  return { linked, total: input.many ? related.totalCount : 1 };
}

/**
 * What somebody wrote for a relation, as the API takes it. An object with `connect` or `create` is that already; any other
 * holds a key; a number or a text is the first declared key that it fits. Nothing where no record is named. Fails with a
 * sentence.
 */
export function linkOf(input: Input, value: unknown): unknown {
  const given = typeof value === 'string' && /^\s*[[{]/.test(value) ? read(input, value) : value;
  if (given === null || given === '') return undefined;
  if (isObject(given) && ('connect' in given || 'create' in given)) return given;
  const all = (Array.isArray(given) ? given : [given]).map(one => keyOf(input, one));
  if (!input.many && all.length !== 1) throw new Error(`${input.name} is one record: ${all.length} are named.`);
  return { connect: input.many ? all : all[0] };
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

function keyOf(input: Input, value: unknown): unknown {
  if (isObject(value)) return value;
  const single = input.keys.filter(key => key.kind === 'scalar');
  const declared = single.filter(key => key.name !== 'id');
  const key = declared.find(one => canBe(one, value)) ?? single.find(one => one.name === 'id');
  if (!key) throw new Error(`${input.name} has no key of one field: name its record as an object.`);
  return { [key.name]: typeof value === 'string' ? read(key, value) : value };
}

const NUMBERS = new Set(['Int', 'Float', 'BigInt', 'Decimal']);

const canBe = (key: Input, value: unknown): boolean =>
  NUMBERS.has(key.type) ? Number.isFinite(Number(value)) : typeof value === 'string';

/** The record that somebody means by a text: by its name, else by one of its keys. Fails with a sentence. */
export async function resolve(target: Collection, input: Input, text: string): Promise<Key> {
  const { signal } = new AbortController();
  const found = await findByName(target, text, signal);
  const same = found.filter(one => one.name.toLowerCase() === text.toLowerCase());
  const [only] = same.length > 0 ? same : found;
  if (only && (same.length || found.length) === 1) return { id: only.id };
  const known = found.length === 0 ? await byKey(target, input, text) : undefined;
  if (known) return { id: known.id };
  const example = found[0] ?? (await findByName(target, '', signal))[0];
  if (!example) throw new Error(`There are no ${recordsOf(target)} yet.`);
  throw new Error(`Choose from existing ${recordsOf(target)}, for example ${example.name}.`);
}

async function byKey(target: Collection, input: Input, text: string): Promise<Linked | undefined> {
  const field = nameFieldOf(target) ?? 'id';
  const query = `query ($by: ${target.name}Key!) { record: ${target.single}(by: $by) { id ${field} } }`;
  try {
    const { record } = await ask(query, { by: linksOf(linkOf(input, text), []).connect[0] });
    return record ? take([record], field)[0] : undefined;
  } catch {
    // A text that can be no such key matches no record.
    return undefined;
  }
}
