//! Related records as a form links them: found by their names, and written as the API takes a relation.

import { ask, execute } from '../../api/http';
import { inputsOf } from '../../catalog';
import { type Collection, fieldNamed, type Input, isNumeric } from '../../collection';
import { collections, schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import { recordsOf } from '../../words';
import { nameFieldOf } from './read';
import { isLargeScan } from './scan';
import { nameFilter } from './search';
import { read } from './values';

/** A related record. */
export interface Linked {
  id: string;
  name: string;
  /** What tells it from others of that name. */
  detail?: string;
}

type Key = Record<string, unknown>;

/** What a form changes in a relation. `disconnect` is for records that are linked already, `create` for those that are none yet. */
export interface Links {
  connect: Key[];
  disconnect: Key[];
  create: Key[];
}

/** Names of records that were met, so that an id can be told by them. */
export const names = new Map<string, string>();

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

/** The value of the API with one more record, or with another one. A record that was let go of is as it was. */
export function withLink(value: unknown, { many }: Input, key: Key): unknown {
  if (!many) return { connect: key };
  const links = linksOf(value, []);
  const without = (keys: Key[]) => keys.filter(one => one.id !== key.id);
  const disconnect = without(links.disconnect);
  const isBack = disconnect.length < links.disconnect.length;
  return relationOf({ ...links, disconnect, connect: isBack ? links.connect : [...without(links.connect), key] }, many);
}

/** The collection that an input leads to, if it is a relation. */
export const targetOf = (collection: Collection, { name, kind }: Input): Collection | undefined =>
  kind === 'relation' ? collections.value.find(one => one.name === fieldNamed(collection, name)?.type) : undefined;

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

/** What a search for a name found. */
export interface Matches {
  /** Those that have the very name come first. */
  found: Linked[];
  /** Those that have the name: letter by letter if any does, else in another case. */
  exact: Linked[];
  /** There may be more: nobody has agreed to the scan that would find them. */
  unsearched?: boolean;
}

/** Collections in which somebody agreed to a scan for each search. */
export const scannable = new Set<string>();

/** The field that best tells records of one name apart: another key, else another text. */
function detailFieldOf(target: Collection, { keys }: Input): string | undefined {
  const name = nameFieldOf(target);
  const others = target.fields.filter(one => one.kind === 'scalar' && !one.list && ![name, 'id'].includes(one.name));
  return (others.find(one => keys.some(key => key.name === one.name)) ?? others.find(one => one.type === 'String'))
    ?.name;
}

/** More tells no more, and an option has one line. */
const DETAIL_CHARS_MAX = 40;

/** Records of a collection whose names hold a text; the first ones without it. */
export async function findByName(
  target: Collection,
  input: Input,
  text: string,
  signal?: AbortSignal,
): Promise<Matches> {
  const field = nameFieldOf(target) ?? 'id';
  const detail = detailFieldOf(target, input);
  const nodes = `nodes { id ${field} ${detail ?? ''} }`;
  const listOf = (where: string | undefined, at: number) =>
    `list${at}: ${target.plural}(first: ${FOUND_MAX}${where ? `, where: ${where}` : ''}) { ${nodes} }`;
  const queryOf = (filters: (string | undefined)[]) => `{ ${filters.map(listOf).join(' ')} }`;
  // Only admins get plans.
  const asks = async (filter: string) => {
    if (!isAdmin.value || scannable.has(target.name)) return false;
    const { body } = await execute({ query: queryOf([filter]) }, { explain: 'plan', signal });
    return isLargeScan(body.extensions?.plan, target);
  };
  const holding = nameFilter(target, text, 'contains');
  const same = nameFilter(target, text, 'eq');
  const identical = same.replace(/, ignoreCase: true(?= } }$)/, '');
  const unsearched = text !== '' && (await asks(holding));
  let filters = text ? [...new Set([identical, same, holding])] : [undefined];
  // An index may lead to the very name.
  if (unsearched) filters = (await asks(identical)) ? [] : [identical];
  const lists: Record<string, { nodes: Key[] }> =
    filters.length > 0 ? await ask(queryOf(filters), undefined, signal) : {};
  const all = Object.values(lists).flatMap(list => list.nodes);
  const rows = [...new Map(all.map(row => [row.id, row])).values()].slice(0, FOUND_MAX);
  const detailOf = (row?: Key) => String((detail && row?.[detail]) ?? '').slice(0, DETAIL_CHARS_MAX);
  const found = take(rows, field).map((one, at) => {
    const told = detailOf(rows[at]);
    const hasTwin = rows.some(row => row.id !== one.id && String(row[field]) === one.name && detailOf(row) === told);
    return { ...one, detail: hasTwin ? `${told} ${one.id.slice(-10)}`.trim() : told };
  });
  const exact = found.filter(one => one.name === text);
  const alike = found.filter(one => one.name.toLowerCase() === text.toLowerCase());
  return { found, exact: exact.length > 0 ? exact : alike, unsearched };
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

const canBe = (key: Input, value: unknown): boolean =>
  isNumeric(key) ? Number.isFinite(Number(value)) : typeof value === 'string';

/**
 * The one record that has a text as its name, else as one of its keys. A part of a name is no choice. Fails with a
 * sentence.
 */
export async function resolve(target: Collection, input: Input, text: string): Promise<Key> {
  const { found, exact, unsearched } = await findByName(target, input, text);
  if (exact.length > 1) throw new Error(`Several ${recordsOf(target)} are called ${text}. Choose one.`);
  const known = exact[0] ?? (await byKey(target, input, text));
  if (known) return { id: known.id };
  if (unsearched) throw new Error(`Search all ${recordsOf(target)} for ${text}, and choose one.`);
  const example = found[0] ?? (await findByName(target, input, '')).found[0];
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

/** The ids of the records of a type that have these texts in a unique field. A text that is no such value has none. */
export async function idsByKey(type: string, key: string, texts: readonly string[]): Promise<Map<string, string>> {
  const target = collections.value.find(one => one.name === type);
  const keys = schema.value ? inputsOf(schema.value, `${type}Key`) : [];
  const input = keys.find(one => one.name === key && one.kind !== 'value');
  if (!target || !input) throw new Error(`${key} is not a unique field of ${type}.`);

  const values = [...new Set(texts)].flatMap(text => {
    try {
      return [read(input, text)];
    } catch {
      return [];
    }
  });
  if (values.length === 0) return new Map();

  const field = nameFieldOf(target) ?? 'id';
  const list = `${target.plural}(first: ${values.length}, where: { ${key}: { in: $values } })`;
  const query = `query ($values: [${input.type}!]!) { found: ${list} { nodes { id ${key} ${field} } } }`;
  const rows: Key[] = (await ask(query, { values })).found.nodes;
  return new Map(take(rows, field).map(({ id }, at) => [String(rows[at]?.[key]), id]));
}
