//! The filter that a word stands for. It means the same however many records there are: a text contains it, in any
//! case, or a number, a UUID or an enum equals it.

import { type GraphQLNamedType, getNamedType, isEnumType, isInputObjectType } from 'graphql';
import type { Collection } from '../../collection';
import { collections, schema } from '../../state/server';
import { nameFieldOf } from './read';
import { BITS } from './values';

/** What other types than texts can equal. Longer numbers may be out of their type's range, which the server refuses. */
const FORMS: Record<string, RegExp> = {
  Int: /^-?(0|[1-9]\d{0,9})$/,
  BigInt: /^-?\d{1,19}$/,
  Float: /^-?(0|[1-9]\d{0,14})(\.\d+)?$/,
  Decimal: /^-?\d{1,14}(\.\d{1,14})?$/,
  UUID: /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i,
};
export const ID = /^[\w-]{27}$/;

const membersOf = (type: GraphQLNamedType | null | undefined) => (isInputObjectType(type) ? type.getFields() : {});

const operatorsOf = (type: GraphQLNamedType | undefined, name: string) =>
  membersOf(getNamedType(membersOf(type)[name]?.type));

const isText = (takes: ReturnType<typeof operatorsOf>): boolean => Boolean(takes.ignoreCase && takes.contains);

/** Whether some word can match a member of a filter. */
function canMatch(type: GraphQLNamedType | undefined, name: string): boolean {
  const takes = operatorsOf(type, name);
  const operand = getNamedType(takes.eq?.type);
  return isText(takes) || isEnumType(operand) || (operand !== undefined && operand.name in FORMS);
}

/** The condition on one member of a filter; nothing where its type cannot match the word. */
function conditionOn(type: GraphQLNamedType | undefined, name: string, word: string, operator = 'contains') {
  const takes = operatorsOf(type, name);
  const operand = getNamedType(takes.eq?.type);
  const quoted = JSON.stringify(word);
  const on = (condition: string) => `{ ${name}: { ${condition} } }`;
  if (isText(takes)) return on(`${operator}: ${quoted}, ignoreCase: true`);
  if (isEnumType(operand)) {
    const value = operand.getValues().find(one => one.name.toLowerCase() === word.toLowerCase());
    return value && on(`eq: ${value.name}`);
  }
  if (!operand || !FORMS[operand.name]?.test(word)) return undefined;
  const bits = BITS[operand.name];
  if (bits && BigInt.asIntN(bits, BigInt(word)) !== BigInt(word)) return undefined;
  return on(`eq: ${operand.name === 'Int' || operand.name === 'Float' ? word : quoted}`);
}

const whereOf = ({ name }: Collection) => schema.value?.getType(`${name}Where`) ?? undefined;

const NOTHING = '{ id: { in: [] } }';

/** Records whose name holds a word, or with `eq` is that word. */
export const nameFilter = (collection: Collection, word: string, operator: 'contains' | 'eq'): string =>
  conditionOn(whereOf(collection), nameFieldOf(collection) ?? 'id', word, operator) ?? NOTHING;

/** The members of the filter that a search without an index reads. Those of embedded values and relations have a path. */
function searchedMembers(collection: Collection): { type?: GraphQLNamedType; name: string; within?: string }[] {
  const where = whereOf(collection);
  return collection.fields.flatMap(({ name, kind, type, list }) => {
    if (list || kind === 'many') return [];
    if (kind === 'scalar' || kind === 'enum') return { type: where, name };
    const inner = getNamedType(membersOf(where)[name]?.type);
    const target = collections.value.find(one => one.name === type);
    const members = kind === 'value' ? Object.keys(membersOf(inner)) : [nameFieldOf(target) ?? 'id'];
    return members.map(member => ({ type: inner, name: member, within: name }));
  });
}

const anyOf = (conditions: string[]): string =>
  conditions.length > 1 ? `{ or: [${conditions.join(', ')}] }` : (conditions[0] ?? NOTHING);

/**
 * Records that have a word in a field, in a member of an embedded value, or in the name of a record that they refer to.
 */
export function searchFilter(collection: Collection, word: string): string {
  const conditions = searchedMembers(collection).flatMap(({ type, name, within }) => {
    const condition = conditionOn(type, name, word);
    return condition && within ? `{ ${within}: ${condition} }` : (condition ?? []);
  });
  if (ID.test(word)) conditions.unshift(`{ id: { eq: "${word}" } }`);
  return anyOf(conditions);
}

/** The fields that `searchFilter` reads for some word. */
export function filteredFields(collection: Collection): string[] {
  const read = searchedMembers(collection).filter(({ type, name }) => canMatch(type, name));
  return [...new Set(['id', ...read.map(({ name, within }) => within ?? name)])];
}

/** The fields whose words the caller can search. The API names them only in the description of `fields`. */
export function indexedFields({ name }: Collection): string[] {
  const description = membersOf(schema.value?.getType(`${name}Search`)).fields?.description ?? '';
  return /^Some of ([^.]+)\./.exec(description)?.[1]?.split(', ') ?? [];
}

/** The unique keys of one field that a word can be, apart from the id. */
export const keyFields = (collection: Collection): string[] =>
  Object.keys(membersOf(schema.value?.getType(`${collection.name}Key`))).filter(name =>
    canMatch(whereOf(collection), name),
  );

/** An index does not serve `ignoreCase`, so a text is looked up as it is typed, in capitals and in small letters. */
function keyConditions(collection: Collection, word: string): string[] {
  const where = whereOf(collection);
  const spellings = [...new Set([word, word.toUpperCase(), word.toLowerCase()])].map(one => JSON.stringify(one));
  return keyFields(collection).flatMap(name =>
    isText(operatorsOf(where, name))
      ? `{ ${name}: { in: [${spellings.join(', ')}] } }`
      : (conditionOn(where, name, word) ?? []),
  );
}

/** Records that have a word as a unique key; nothing where no key can be that word. */
export function keyFilter(collection: Collection, word: string): string | undefined {
  const conditions = keyConditions(collection, word);
  return conditions.length > 0 ? anyOf(conditions) : undefined;
}

/** Those, and the records that have all its words in an indexed field. Indexes lead to both. */
export const keyOrWordsFilter = (collection: Collection, word: string): string =>
  anyOf([
    ...keyConditions(collection, word),
    ...indexedFields(collection).map(name => `{ ${name}: { matches: ${JSON.stringify(word)} } }`),
  ]);
