//! The fields behind the names in an answer, found through aliases and fragments. A value's shape does not tell its
//! type.

import {
  type DocumentNode,
  type GraphQLNamedType,
  type GraphQLSchema,
  getNamedType,
  getOperationAST,
  isInterfaceType,
  isObjectType,
  Kind,
  parse,
  type SelectionSetNode,
} from 'graphql';
import type { Operation } from '../../api/http';
import { fieldOf } from '../../catalog';
import type { Field } from '../../collection';

/**
 * The fields of the objects at a path of an answer, by the names that they have there. Those not in the schema are left
 * out.
 */
export type FieldsAt = (path: readonly string[]) => ReadonlyMap<string, Field>;

interface Scope {
  type: GraphQLNamedType | null | undefined;
  selections: SelectionSetNode | undefined;
}

export function selectedBy(schema: GraphQLSchema | undefined, operation: Operation | undefined): FieldsAt {
  let document: DocumentNode;
  try {
    document = parse(operation?.query ?? '', { noLocation: true });
  } catch {
    return () => new Map();
  }
  const root = getOperationAST(document, operation?.operationName);
  const fragments = document.definitions.filter(one => one.kind === Kind.FRAGMENT_DEFINITION);
  const membersOf = (scopes: Scope[]) => {
    const members: (Scope & { name: string; field: Field })[] = [];
    // Each fragment is entered once, so a cycle ends.
    const seen = new Set<SelectionSetNode>();
    const enter = ({ type, selections }: Scope) => {
      if (!selections || seen.has(selections)) return;
      seen.add(selections);
      for (const node of selections.selections) {
        if (node.kind === Kind.FIELD) {
          const found = isObjectType(type) || isInterfaceType(type) ? type.getFields()[node.name.value] : undefined;
          if (!found) continue;
          const name = (node.alias ?? node.name).value;
          members.push({ name, field: fieldOf(found), type: getNamedType(found.type), selections: node.selectionSet });
        } else {
          const fragment =
            node.kind === Kind.INLINE_FRAGMENT ? node : fragments.find(one => one.name.value === node.name.value);
          const on = fragment?.typeCondition?.name.value;
          enter({ type: on ? schema?.getType(on) : type, selections: fragment?.selectionSet });
        }
      }
    };
    scopes.forEach(enter);
    return members;
  };
  return path => {
    let members = membersOf([{ type: root && schema?.getRootType(root.operation), selections: root?.selectionSet }]);
    for (const step of path) members = membersOf(members.filter(one => one.name === step));
    return new Map(members.map(({ name, field }) => [name, field]));
  };
}
