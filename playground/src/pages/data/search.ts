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

/** The condition on one member of a filter; nothing where its type cannot match the word. */
function conditionOn(type: GraphQLNamedType | undefined, name: string, word: string, operator = 'contains') {
  const takes = membersOf(getNamedType(membersOf(type)[name]?.type));
  const operand = getNamedType(takes.eq?.type);
  const quoted = JSON.stringify(word);
  const on = (condition: string) => `{ ${name}: { ${condition} } }`;
  if (takes.ignoreCase && takes.contains) return on(`${operator}: ${quoted}, ignoreCase: true`);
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

/**
 * Records that have a word in a field, in a member of an embedded value, or in the name of a record that they refer to.
 */
export function searchFilter(collection: Collection, word: string): string {
  const where = whereOf(collection);
  const conditions = collection.fields.flatMap(({ name, kind, type, list }) => {
    if (list || kind === 'many') return [];
    if (kind === 'scalar' || kind === 'enum') return conditionOn(where, name, word) ?? [];
    const inner = getNamedType(membersOf(where)[name]?.type);
    const target = collections.value.find(one => one.name === type);
    const members = kind === 'value' ? Object.keys(membersOf(inner)) : [nameFieldOf(target) ?? 'id'];
    return members.flatMap(member => conditionOn(inner, member, word) ?? []).map(one => `{ ${name}: ${one} }`);
  });
  if (ID.test(word)) conditions.unshift(`{ id: { eq: "${word}" } }`);
  return conditions.length > 1 ? `{ or: [${conditions.join(', ')}] }` : (conditions[0] ?? NOTHING);
}
