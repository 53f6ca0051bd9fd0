//! What a view hides: the difference between the admin's API and the view's. Loaded late, with graphql-js.

import { type GraphQLNamedType, type GraphQLSchema, getNamedType, isNonNullType } from 'graphql';
import type { Grant } from './api/access';
import { collectionsOf } from './catalog';

export interface Hidden {
  collections: string[];
  /** By type: the fields that the view's API lacks. */
  fields: ReadonlyMap<string, string[]>;
  /** By `Type.field`: what null means in a field that is readable on some records only. */
  nulls: ReadonlyMap<string, 'hidden' | 'null or hidden'>;
}

const fieldsOf = (type: GraphQLNamedType | undefined) => (type && 'getFields' in type ? type.getFields() : {});

/** Collections and `Collection.field`s that the roles can read only under a condition. */
function conditionalReads(grants: readonly Grant[], roles: readonly string[]): Set<string> {
  const reads = grants.filter(
    ({ operation, role }) => operation === 'READ' && (role === 'public' || roles.includes(role)),
  );
  const subjectOf = ({ collection, field }: Grant) => (field ? `${collection}.${field}` : collection);
  const conditional = new Set(reads.map(subjectOf));
  for (const grant of reads) if (!grant.where) conditional.delete(subjectOf(grant));
  return conditional;
}

export function hiddenOf(
  whole: GraphQLSchema,
  view: GraphQLSchema,
  grants: readonly Grant[],
  roles: readonly string[],
): Hidden {
  const conditional = conditionalReads(roles.includes('admin') ? [] : grants, roles);
  const fields = new Map<string, string[]>();
  const nulls = new Map<string, 'hidden' | 'null or hidden'>();
  for (const type of Object.values(view.getTypeMap())) {
    const visible = fieldsOf(type);
    const missing: string[] = [];
    for (const field of Object.values(fieldsOf(whole.getType(type.name)))) {
      const shown = visible[field.name];
      const coordinate = `${type.name}.${field.name}`;
      if (!shown) missing.push(field.name);
      else if (isNonNullType(shown.type)) continue;
      else if (isNonNullType(field.type)) nulls.set(coordinate, 'hidden');
      else if (conditional.has(coordinate) || conditional.has(getNamedType(shown.type).name))
        nulls.set(coordinate, 'null or hidden');
    }
    if (missing.length > 0) fields.set(type.name, missing);
  }
  const listed = new Set(collectionsOf(view).map(one => one.name));
  const collections = collectionsOf(whole)
    .map(one => one.name)
    .filter(name => !listed.has(name));
  return { collections, fields, nulls };
}
