//! The functions of an API, and an operation that calls one. Every caller has the API, which does not mark them: they are
//! the root fields that have none of the shapes that the server generates.

import {
  type GraphQLField,
  type GraphQLInputType,
  type GraphQLSchema,
  getNamedType,
  getNullableType,
  isEnumType,
  isInputObjectType,
  isLeafType,
  isListType,
  isObjectType,
  isRequiredArgument,
  isRequiredInputField,
} from 'graphql';
import type { Content } from '../../state/tabs';

type Field = GraphQLField<unknown, unknown>;

export interface OwnRoot {
  operation: 'query' | 'mutation';
  field: Field;
}

const FIXED = /^(_.*|nodes?|me|kvs?|(put|increment|delete)Kv)$/;

/** Lists return connections, writes return payloads with `query`, and the other reads take the key of a record. */
function isGenerated(schema: GraphQLSchema, field: Field): boolean {
  const type = getNamedType(field.type);
  const fields = isObjectType(type) ? type.getFields() : {};
  const key = getNamedType(field.args.find(one => one.name === 'by')?.type)?.name;
  const changed = getNamedType(fields.previous?.type);
  return (
    FIXED.test(field.name) ||
    (type.name.endsWith('Connection') && 'pageInfo' in fields) ||
    getNamedType(fields.query?.type) === schema.getQueryType() ||
    [type, changed].some(record => record && key === `${record.name}Key`)
  );
}

export function ownRootsOf(schema: GraphQLSchema): OwnRoot[] {
  const roots = { query: schema.getQueryType(), mutation: schema.getMutationType() };
  return (['query', 'mutation'] as const).flatMap(operation =>
    Object.values(roots[operation]?.getFields() ?? {})
      .filter(field => !isGenerated(schema, field))
      .map(field => ({ operation, field })),
  );
}

const BLANKS: Record<string, unknown> = { Int: 0, Float: 0, Boolean: false, BigInt: '0', Decimal: '0', JSON: {} };

/** A value of the type's shape, to write over. `within` are the inputs around it: one may hold a list of itself. */
function blankOf(type: GraphQLInputType, within: readonly string[] = []): unknown {
  const named = getNamedType(type);
  const bare = getNullableType(type);
  if (isListType(bare)) return within.includes(named.name) ? [] : [blankOf(bare.ofType, within)];
  if (isEnumType(named)) return named.getValues()[0]?.name;
  if (!isInputObjectType(named)) return BLANKS[named.name] ?? '';
  if (within.includes(named.name)) return null;
  const required = Object.values(named.getFields()).filter(isRequiredInputField);
  return Object.fromEntries(required.map(one => [one.name, blankOf(one.type, [...within, named.name])]));
}

const SELECTED_MAX = 8;

/** Every argument without a default is a variable, and the required ones have a value. */
export function sampleCall({ operation, field }: OwnRoot): Content {
  const args = field.args.filter(one => one.default === undefined);
  const listed = (parts: string[]) => (parts.length > 0 ? `(${parts.join(', ')})` : '');
  const type = getNamedType(field.type);
  const leaves = Object.values(isObjectType(type) ? type.getFields() : {})
    .filter(one => isLeafType(getNamedType(one.type)) && !one.args.some(isRequiredArgument))
    .slice(0, SELECTED_MAX)
    .map(one => one.name);
  const names = leaves.length > 0 ? leaves : ['__typename'];
  const selection = isLeafType(type) ? '' : ` {\n${names.map(name => `    ${name}\n`).join('')}  }`;
  const title = field.name.replace(/^./, char => char.toUpperCase());
  const values = args.filter(isRequiredArgument).map(one => [one.name, blankOf(one.type)]);
  return {
    query: `${operation} ${title}${listed(args.map(one => `$${one.name}: ${one.type}`))} {
  ${field.name}${listed(args.map(one => `${one.name}: $${one.name}`))}${selection}
}
`,
    variables: values.length > 0 ? JSON.stringify(Object.fromEntries(values), null, 2) : '',
  };
}
