//! The generated schema as collections: what a page lists, reads and writes. Loaded late, with graphql-js.

import {
  buildASTSchema,
  type DocumentNode,
  type GraphQLField,
  type GraphQLInputField,
  type GraphQLObjectType,
  type GraphQLOutputType,
  type GraphQLSchema,
  getNamedType,
  isEnumType,
  isInputObjectType,
  isListType,
  isNonNullType,
  isObjectType,
  isRequiredInputField,
  isScalarType,
  parse,
} from 'graphql';
import type { ChangeList, Collection, Field, FieldKind, Input } from './collection';

const FILE_MEMBERS = 'url,name,type,size,sha256';

/** The first half of reading a schema. Nobody asks where something stands in it: places are half of the memory. */
export const parseSdl = (sdl: string): DocumentNode => parse(sdl, { noLocation: true });

/** The second half. The server printed this SDL: checking it again took 40 % of the time at 500 collections. */
export const buildSchema = (document: DocumentNode): GraphQLSchema =>
  buildASTSchema(document, { assumeValid: true, assumeValidSDL: true });

/** The collections of a schema, by name. */
export function collectionsOf(schema: GraphQLSchema): Collection[] {
  const found: Collection[] = [];
  const singles = singlesOf(schema);
  const creators = creatorsOf(schema);
  const streams = changeListsOf(schema.getSubscriptionType(), 'Changes');
  const histories = changeListsOf(schema.getQueryType(), 'History');
  for (const field of Object.values(schema.getQueryType()?.getFields() ?? {})) {
    const connection = getNamedType(field.type);
    if (!isObjectType(connection) || !connection.name.endsWith('Connection')) continue;
    const nodes = connection.getFields().nodes;
    const type = nodes && getNamedType(nodes.type);
    // A family of collections has an interface or a union as its nodes; it is read through its members.
    if (!isObjectType(type)) continue;
    const fields = Object.values(type.getFields())
      .filter(one => one.name !== '_meta')
      .map(fieldOf);
    found.push({
      name: type.name,
      plural: field.name,
      single: singles.get(type.name),
      changes: streams.get(type.name),
      history: histories.get(type.name),
      ...writesOf(schema, type.name, field.name, creators),
      isSearchable: field.args.some(arg => arg.name === 'search'),
      description: type.description ?? undefined,
      fields: fields.filter(one => !one.isDerived),
      derived: fields.filter(one => one.isDerived),
    });
  }
  return found.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function writesOf(
  schema: GraphQLSchema,
  name: string,
  plural: string,
  creators: ReadonlyMap<string, string>,
): Pick<Collection, 'create' | 'update' | 'writes' | 'payload' | 'orders'> {
  const mutations = schema.getMutationType()?.getFields() ?? {};
  // A function can have the name of a mutation that the collection lacks, but not its payload.
  const present = (field: string) =>
    getNamedType(mutations[field]?.type)?.name.endsWith('Payload') ? field : undefined;
  const order = schema.getType(`${name}Order`);
  const orders = isInputObjectType(order) ? Object.values(order.getFields()) : [];
  const payload = schema.getType(`${name}Payload`);
  return {
    create: inputsOf(schema, `${name}Create`),
    update: inputsOf(schema, `${name}Update`),
    writes: {
      create: present(`create${name}`),
      createMany: creators.get(`[${name}Create!]!`),
      update: present(`update${name}`),
      delete: present(`delete${name}`),
      restore: present(`restore${plural.replace(/^./, char => char.toUpperCase())}`),
      erase: present(`erase${plural.replace(/^./, char => char.toUpperCase())}`),
    },
    payload:
      (isObjectType(payload) &&
        Object.values(payload.getFields()).find(one => getNamedType(one.type).name === name)?.name) ||
      name,
    orders: orders.filter(one => getNamedType(one.type).name === 'SortDirection').map(one => one.name),
  };
}

export function inputsOf(schema: GraphQLSchema, name: string): Input[] {
  const type = schema.getType(name);
  return isInputObjectType(type) ? Object.values(type.getFields()).map(inputOf) : [];
}

export function inputOf(field: GraphQLInputField): Input {
  const named = getNamedType(field.type);
  const connect = isInputObjectType(named) ? named.getFields().connect : undefined;
  return {
    name: field.name,
    kind: connect ? 'relation' : isInputObjectType(named) ? 'value' : isEnumType(named) ? 'enum' : 'scalar',
    type: named.name,
    list: isList(field),
    required: isRequiredInputField(field),
    values: isEnumType(named) ? named.getValues().map(one => one.name) : [],
    keys: connect ? keysOf(connect) : [],
    many: connect !== undefined && isList(connect),
    creates: connect !== undefined && isInputObjectType(named) && 'create' in named.getFields(),
  };
}

const isList = ({ type }: GraphQLInputField): boolean => isListType(isNonNullType(type) ? type.ofType : type);

function keysOf({ type }: GraphQLInputField): Input[] {
  const key = getNamedType(type);
  return isInputObjectType(key) ? Object.values(key.getFields()).map(inputOf) : [];
}

/** The fields that get one record, by its type: gathered once, for there are as many as collections. */
function singlesOf(schema: GraphQLSchema): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const field of Object.values(schema.getQueryType()?.getFields() ?? {})) {
    const { name } = getNamedType(field.type);
    const key = field.args.find(arg => arg.name === 'by');
    if (!found.has(name) && getNamedType(key?.type)?.name === `${name}Key`) found.set(name, field.name);
  }
  return found;
}

/** The root fields that return changes, by the type of their records. */
function changeListsOf(root: GraphQLObjectType | null | undefined, suffix: string): ReadonlyMap<string, ChangeList> {
  const found = new Map<string, ChangeList>();
  for (const field of Object.values(root?.getFields() ?? {})) {
    const change = getNamedType(field.type);
    if (!field.name.endsWith(suffix) || !isObjectType(change) || kindOf(change) !== 'value') continue;
    const { previous, ...others } = change.getFields();
    const record = Object.values(others).find(one => one.type === previous?.type);
    if (record) found.set(getNamedType(record.type).name, { field: field.name, record: record.name });
  }
  return found;
}

/** The mutations that create, by the type of their data. */
function creatorsOf(schema: GraphQLSchema): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const field of Object.values(schema.getMutationType()?.getFields() ?? {})) {
    const data = field.name.startsWith('create') && field.args.find(arg => arg.name === 'data');
    if (data && !found.has(String(data.type))) found.set(String(data.type), field.name);
  }
  return found;
}

/** The server ends the description of such a field with this line. */
const DERIVED = 'Computed from other records.';

export function fieldOf(field: GraphQLField<unknown, unknown>): Field {
  const named = getNamedType(field.type);
  const kind = kindOf(field.type);
  const list = isListType(isNonNullType(field.type) ? field.type.ofType : field.type);
  return {
    name: field.name,
    kind,
    type: kind === 'many' ? named.name.replace(/Connection$/, '') : named.name,
    list,
    required: isNonNullType(field.type),
    description: field.description ?? undefined,
    ...(field.description?.endsWith(DERIVED) && { isDerived: true }),
    ...(isFile(named) && { isFile: true }),
  };
}

const isFile = (type: GraphQLOutputType): boolean =>
  /^File_*$/.test(String(type)) && isObjectType(type) && Object.keys(type.getFields()).join() === FILE_MEMBERS;

function kindOf(type: GraphQLOutputType): FieldKind {
  const named = getNamedType(type);
  if (isScalarType(named)) return 'scalar';
  if (isEnumType(named)) return 'enum';
  if (!isObjectType(named)) return 'reference';
  if (named.name.endsWith('Connection') && named.getFields().pageInfo) return 'many';
  return named.getInterfaces().some(one => one.name === 'Node') ? 'reference' : 'value';
}
