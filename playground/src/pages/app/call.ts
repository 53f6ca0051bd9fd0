//! An operation as one call on one collection, with its variables and fragments resolved: what REST and SQL can express.

import {
  type DirectiveNode,
  type FieldNode,
  type GraphQLObjectType,
  type GraphQLSchema,
  getNamedType,
  isObjectType,
  Kind,
  type SelectionSetNode,
  type VariableNode,
  validate,
  visit,
} from 'graphql';
import { fieldOf } from '../../catalog';
import type { Collection, Field } from '../../collection';
import { type AppRequest, NoSnippet } from './request';
import { isMembers, type Members, membersOf, typed, type Value, valueOfNode } from './value';

export interface Selected extends Field {
  alias?: string;
  /** Null counts as absent. */
  args: Members;
  below: Selected[];
}

export type Verb = 'list' | 'get' | 'create' | 'createMany' | 'update' | 'updateMany' | 'delete' | 'deleteMany';

export interface Call {
  verb: Verb;
  collection: Collection;
  root: Selected;
  /** The arguments of the operation's directives. */
  directives: Map<string, Members>;
}

export interface Api {
  schema: GraphQLSchema;
  collections: readonly Collection[];
}

export function callOf(request: AppRequest, { schema, collections }: Api): Call {
  const { document, operation } = request;
  const [invalid] = validate(schema, document);
  if (invalid) throw new NoSnippet(`The operation is not valid. ${invalid.message}`);
  if (operation.operation === 'subscription') throw new NoSnippet('Only GraphQL has subscriptions.');
  const resolver = new Resolver(request);
  const directives = new Map(operation.directives?.map(one => [one.name.value, resolver.argumentsOf(one)]));
  if (Object.keys(directives.get('asOf') ?? {}).length > 0) throw new NoSnippet('Only GraphQL reads the past.');
  directives.delete('asOf');
  const type = schema.getRootType(operation.operation) as GraphQLObjectType;
  const [root, ...others] = resolver.select(type, [operation.selectionSet]);
  if (!root || others.length > 0) throw new NoSnippet('Only an operation with one root field is translated.');
  for (const collection of collections) {
    const verb = verbsOf(collection).find(([, field]) => field === root.name)?.[0];
    if (verb) return { verb, collection, root, directives };
  }
  throw new NoSnippet(`${root.name} is not a plain read or write of one collection.`);
}

function verbsOf({ plural, single, writes }: Collection): [Verb, string | undefined][] {
  const many = plural.replace(/^./, char => char.toUpperCase());
  return [
    ['list', plural],
    ['get', single],
    ['create', writes.create],
    ['createMany', writes.createMany],
    ['update', writes.update],
    ['delete', writes.delete],
    ['updateMany', `update${many}`],
    ['deleteMany', `delete${many}`],
  ];
}

const GUARDS = ['ifVersion', 'ifUnchangedSince', 'maxAffected'];
/** Their value may be `{}`: it is JSON to compare with, or stands for any related record. */
const TAKES_EMPTY = ['eq', 'ne', 'in', 'notIn', 'contains', 'some', 'none'];

function hasEmptyCondition(filter: Value | undefined): boolean {
  if (Array.isArray(filter)) return filter.some(hasEmptyCondition);
  return Object.entries(isMembers(filter) ? filter : {}).some(([name, value]) => {
    if (value === null) return name !== 'ignoreCase';
    if (isMembers(value) && Object.keys(value).length === 0) return !TAKES_EMPTY.includes(name);
    return hasEmptyCondition(value);
  });
}

class Resolver {
  readonly #variables: Members;

  constructor(readonly request: AppRequest) {
    const declared = request.operation.variableDefinitions ?? [];
    const defaults = membersOf(
      declared.map(one => [one.variable.name.value, one.defaultValue && valueOfNode(one.defaultValue, {})]),
    );
    this.#variables = { ...defaults, ...request.variables };
    for (const { variable, type } of declared) {
      if (type.kind === Kind.NON_NULL_TYPE && (this.#variables[variable.name.value] ?? null) === null)
        throw new NoSnippet(`Give the variable $${variable.name.value} a value first.`);
    }
  }

  argumentsOf(node: Pick<DirectiveNode, 'arguments'>): Members {
    const given = node.arguments ?? [];
    return membersOf(given.map(one => [one.name.value, valueOfNode(one.value, this.#variables) ?? undefined]));
  }

  /** The server rejects a condition or a guard without a value, so a snippet must not run without it. */
  checkConditions(field: FieldNode): void {
    const optional = (this.request.operation.variableDefinitions ?? [])
      .filter(one => one.directives?.some(({ name }) => name.value === 'optional'))
      .map(one => one.variable.name.value);
    const needsValue = ({ name: { value: name } }: VariableNode) => {
      if ((this.#variables[name] ?? null) === null && !optional.includes(name))
        throw new NoSnippet(`Give the variable $${name} a value first, or declare it with @optional.`);
    };

    for (const { name, value } of field.arguments ?? []) {
      const isFilter = name.value === 'where';
      if (GUARDS.includes(name.value) || (isFilter && value.kind !== Kind.VARIABLE))
        visit(value, { Variable: needsValue });
      if (isFilter && optional.length === 0 && hasEmptyCondition(valueOfNode(value, this.#variables)))
        throw new NoSnippet('A condition of where is null or empty. Give it a value, or remove it.');
    }
  }

  /** Fields with one name in the response are merged. */
  select(type: GraphQLObjectType, sets: readonly SelectionSetNode[]): Selected[] {
    const groups = new Map<string, FieldNode[]>();
    for (const node of sets.flatMap(set => this.fieldsIn(type, set))) {
      const key = (node.alias ?? node.name).value;
      groups.set(key, [...(groups.get(key) ?? []), node]);
    }
    return [...groups].map(([key, nodes]) => {
      const node = nodes[0] as FieldNode;
      const field = type.getFields()[node.name.value];
      if (!field) throw new NoSnippet(`Only GraphQL has ${node.name.value}.`);
      const inner = getNamedType(field.type);
      const below = nodes.flatMap(one => one.selectionSet ?? []);
      if (below.length > 0 && !isObjectType(inner)) throw new NoSnippet('Only GraphQL has interfaces and unions.');
      this.checkConditions(node);
      const given = Object.entries(this.argumentsOf(node));
      return {
        ...fieldOf(field),
        alias: key === field.name ? undefined : key,
        args: membersOf(
          given.map(([name, value]) => [name, typed(value, field.args.find(a => a.name === name)?.type)]),
        ),
        below: isObjectType(inner) ? this.select(inner, below) : [],
      };
    });
  }

  fieldsIn(type: GraphQLObjectType, set: SelectionSetNode): FieldNode[] {
    const fragments = this.request.document.definitions.filter(one => one.kind === Kind.FRAGMENT_DEFINITION);
    const applies = (on?: string) => !on || [type, ...type.getInterfaces()].some(one => one.name === on);
    return set.selections.flatMap(node => {
      const isSkipped = node.directives?.some(one => this.argumentsOf(one).if === (one.name.value === 'skip'));
      if (isSkipped) return [];
      if (node.kind === Kind.FIELD) return [node];
      const fragment =
        node.kind === Kind.INLINE_FRAGMENT ? node : fragments.find(one => one.name.value === node.name.value);
      if (!fragment || !applies(fragment.typeCondition?.name.value))
        throw new NoSnippet('Only GraphQL has interfaces and unions.');
      return this.fieldsIn(type, fragment.selectionSet);
    });
  }
}

/** Refuses every argument but the known ones. */
export function onlyArguments({ name, args }: Selected, known: readonly string[], language: string): void {
  const other = Object.keys(args).find(one => !known.includes(one));
  if (other) throw new NoSnippet(`The argument ${other} of ${name} has no form in ${language}.`);
}

/** The one member of a key or of a step of an order. */
export function onlyMember(value: Value | undefined): [string, Value] {
  const [first, ...others] = isMembers(value) ? Object.entries(value) : [];
  if (!first || others.length > 0) throw new NoSnippet('A key or an order must have exactly one field.');
  return first;
}

export interface SortKey {
  path: string[];
  descending: boolean;
  nullsFirst: boolean;
}

export function sortKeysOf(orderBy: Value | undefined): SortKey[] {
  return (Array.isArray(orderBy) ? orderBy : []).map(key => {
    const path: string[] = [];
    let rest = key;
    while (isMembers(rest)) {
      const [name, inner] = onlyMember(rest);
      path.push(name);
      rest = inner;
    }
    if (path.at(-1) === '_random') throw new NoSnippet('A random order is not translated.');
    const direction = String(rest);
    return { path, descending: direction.startsWith('DESC'), nullsFirst: /^ASC$|FIRST$/.test(direction) };
  });
}
