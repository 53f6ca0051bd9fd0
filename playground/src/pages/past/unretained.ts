//! A query of the past fails as a whole if it reads a collection whose history is too short. This finds the fields that do.

import {
  type GraphQLSchema,
  getNamedType,
  getOperationAST,
  isObjectType,
  parse,
  print,
  TypeInfo,
  visit,
  visitWithTypeInfo,
} from 'graphql';
import type { GraphQLFault } from '../../api/errors';
import { type Collection, type Field, fieldNamed } from '../../collection';

interface Api {
  schema: GraphQLSchema;
  all: readonly Collection[];
}

interface Reduced {
  query: string;
  /** The names of the fields that were left out. */
  dropped: string[];
}

/** The collection whose history does not reach back to the moment of a query, if that is why the query failed. */
export const unretainedBy = (faults: readonly GraphQLFault[] = []): string | undefined =>
  faults.find(fault => fault.extensions?.code === 'INVALID_CURSOR')?.extensions?.collection;

function without(
  query: string,
  { schema, all }: Api,
  isDropped: (field: Field, owner: string) => boolean,
): Reduced | undefined {
  const types = new TypeInfo(schema);
  const dropped: string[] = [];
  const reduced = visit(
    parse(query),
    visitWithTypeInfo(types, {
      Field: {
        leave({ name, selectionSet }) {
          const owner = all.find(one => one.name === types.getParentType()?.name);
          const field = owner && fieldNamed(owner, name.value);
          if (!field || !isDropped(field, owner.name)) return selectionSet?.selections.length === 0 ? null : undefined;
          dropped.push(field.name);
          return null;
        },
      },
    }),
  );
  const isUseful = dropped.length > 0 && getOperationAST(reduced)?.selectionSet.selections.length;
  return isUseful ? { query: print(reduced), dropped } : undefined;
}

/**
 * Leaves out the relations to the collection that the faults name. Once those are gone, it leaves out what is computed
 * from other records, and then embedded values, which may hold references. Undefined if that cannot help.
 */
export function withoutUnretained(query: string, faults: readonly GraphQLFault[], api: Api): Reduced | undefined {
  const type = unretainedBy(faults);
  if (!type) return undefined;
  const suspects = [
    (field: Field) => field.type === type,
    (field: Field) => field.isDerived === true,
    (field: Field) => field.kind === 'value' && refersTo(api.schema, field.type, type),
  ];
  for (const isSuspect of suspects) {
    const reduced = without(query, api, (field, owner) => owner !== type && isSuspect(field));
    if (reduced) return reduced;
  }
  return undefined;
}

/** Whether an embedded type has a member of the type `target`, at any depth. */
function refersTo(schema: GraphQLSchema, embedded: string, target: string): boolean {
  const reached = new Set([embedded]);
  for (const name of reached) {
    const type = schema.getType(name);
    if (!isObjectType(type) || type.getInterfaces().length > 0) continue;
    for (const member of Object.values(type.getFields())) reached.add(getNamedType(member.type).name);
  }
  return reached.has(target);
}
