//! A filter as the conditions that all must hold. The text of the filter is the only state: chips are read from it.

import { Kind, type ObjectFieldNode, parseValue, type ValueNode } from 'graphql';

export interface Clause {
  /** The field of the filter, and its whole text: `price: { gt: 5 }`. */
  name: string;
  text: string;
  value: ValueNode;
}

/** Nothing if the filter does not parse. */
export function clausesOf(where: string): Clause[] | undefined {
  if (where.trim() === '') return [];
  const flat = ({ name, value, loc }: ObjectFieldNode): Clause[] => {
    const parts = value.kind === Kind.LIST ? value.values : [];
    const objects = parts.filter(one => one.kind === Kind.OBJECT);
    if (name.value === 'and' && parts.length > 0 && objects.length === parts.length)
      return objects.flatMap(one => one.fields.flatMap(flat));
    return [{ name: name.value, text: where.slice(loc?.start, loc?.end), value }];
  };
  try {
    const filter = parseValue(where);
    return filter.kind === Kind.OBJECT ? filter.fields.flatMap(flat) : undefined;
  } catch {
    return undefined;
  }
}

/** An object names a field once, so two conditions on one field need `and`. */
export function whereOf(clauses: readonly Clause[]): string {
  if (clauses.length === 0) return '';
  const isPlain = new Set(clauses.map(one => one.name)).size === clauses.length;
  return isPlain
    ? `{ ${clauses.map(one => one.text).join(', ')} }`
    : `{ and: [${clauses.map(one => `{ ${one.text} }`).join(', ')}] }`;
}
