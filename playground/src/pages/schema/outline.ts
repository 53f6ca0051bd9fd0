//! What the text of a schema declares, with the place of each declaration. The text need not be a valid schema: only the
//! server decides that.

import {
  type ConstDirectiveNode,
  type ConstValueNode,
  type DefinitionNode,
  type FieldDefinitionNode,
  Kind,
  type ObjectTypeDefinitionNode,
  parse,
  type TypeNode,
} from 'graphql';

export interface Directed {
  directives?: readonly ConstDirectiveNode[];
}

export interface DeclaredField extends Directed {
  name: string;
  /** The named type, without list and non-null. */
  type: string;
  list: boolean;
  required: boolean;
  node: FieldDefinitionNode;
}

/** An object type, with what its extensions add. */
export interface DeclaredType extends Directed {
  name: string;
  isCollection: boolean;
  fields: DeclaredField[];
  node: ObjectTypeDefinitionNode;
}

export interface Outline {
  sdl: string;
  definitions: readonly DefinitionNode[];
  types: ReadonlyMap<string, DeclaredType>;
  enums: ReadonlyMap<string, string[]>;
}

/** The types whose fields are functions. They hold no data, and are not among the `types` of an outline. */
export const ROOTS = ['Query', 'Mutation'];

/** The applied schema, the draft, and the draft as it was a moment ago. */
const CACHED_MAX = 3;
const cached = new Map<string, Outline | undefined>();

/** Undefined for a text with a syntax error. */
export function outlineOf(sdl: string): Outline | undefined {
  const outline = cached.has(sdl) ? cached.get(sdl) : read(sdl);
  cached.delete(sdl);
  cached.set(sdl, outline);
  if (cached.size > CACHED_MAX) cached.delete(cached.keys().next().value as string);
  return outline;
}

function read(sdl: string): Outline | undefined {
  let definitions: readonly DefinitionNode[] = [];
  try {
    // GraphQL has no empty document.
    if (/^\s*[^#\s]/m.test(sdl)) definitions = parse(sdl).definitions;
  } catch {
    return undefined;
  }
  const types = new Map<string, DeclaredType>();
  const enums = new Map<string, string[]>();
  for (const node of definitions) {
    if (node.kind !== Kind.OBJECT_TYPE_DEFINITION || ROOTS.includes(node.name.value)) continue;
    types.set(node.name.value, { name: node.name.value, isCollection: false, fields: [], directives: [], node });
  }
  for (const node of definitions) {
    if (node.kind === Kind.ENUM_TYPE_DEFINITION || node.kind === Kind.ENUM_TYPE_EXTENSION) {
      const values = node.values?.map(one => one.name.value) ?? [];
      enums.set(node.name.value, [...(enums.get(node.name.value) ?? []), ...values]);
    } else if (node.kind === Kind.OBJECT_TYPE_DEFINITION || node.kind === Kind.OBJECT_TYPE_EXTENSION) {
      const type = types.get(node.name.value);
      if (!type) continue;
      type.fields.push(...(node.fields ?? []).map(fieldOf));
      type.directives = [...(type.directives ?? []), ...(node.directives ?? [])];
      type.isCollection = directiveOf(type, 'collection') !== undefined;
    }
  }
  return { sdl, definitions, types, enums };
}

export const namedTypeOf = (type: TypeNode): Extract<TypeNode, { kind: Kind.NAMED_TYPE }> =>
  type.kind === Kind.NAMED_TYPE ? type : namedTypeOf(type.type);

function fieldOf(node: FieldDefinitionNode): DeclaredField {
  const { type } = node;
  return {
    name: node.name.value,
    type: namedTypeOf(type).name.value,
    list: (type.kind === Kind.NON_NULL_TYPE ? type.type : type).kind === Kind.LIST_TYPE,
    required: type.kind === Kind.NON_NULL_TYPE,
    directives: node.directives,
    node,
  };
}

export const collectionsIn = ({ types }: Outline): DeclaredType[] =>
  [...types.values()].filter(one => one.isCollection);

/** The names that a new type cannot have. */
export const namesIn = ({ definitions }: Outline): string[] =>
  definitions.flatMap(one => ('name' in one && one.name ? [one.name.value] : []));

export const fieldIn = (type: DeclaredType | undefined, name: string | undefined): DeclaredField | undefined =>
  type?.fields.find(one => one.name === name);

export const directiveOf = ({ directives }: Directed, name: string): ConstDirectiveNode | undefined =>
  directives?.find(one => one.name.value === name);

export const rulesOf = ({ directives = [] }: Directed): ConstDirectiveNode[] =>
  directives.filter(one => one.name.value === 'access');

export const argumentOf = (directive: ConstDirectiveNode | undefined, name: string): ConstValueNode | undefined =>
  directive?.arguments?.find(one => one.name.value === name)?.value;

/** The strings or enum values of an argument, which may be one or a list. */
export function wordsOf(directive: ConstDirectiveNode | undefined, name: string): string[] {
  const value = argumentOf(directive, name);
  return (value?.kind === Kind.LIST ? value.values : [value]).flatMap(one =>
    one?.kind === Kind.STRING || one?.kind === Kind.ENUM ? [one.value] : [],
  );
}

/** The string or enum value that a directive has for an argument. */
export const wordOf = (of: Directed, directive: string, argument: string): string | undefined =>
  wordsOf(directiveOf(of, directive), argument)[0];

/** The applied declaration whose data a declaration keeps. A rename replaces whatever has its new name. */
function predecessorOf<T extends Directed & { name: string }>(of: T, find: (name: string) => T | undefined) {
  const [namesake, source] = [find(of.name), find(wordOf(of, 'rename', 'from') ?? '')];
  // After a rename, a computed field may keep the old name readable.
  return !source || (namesake && directiveOf(source, 'computed')) ? namesake : source;
}

export const appliedType = (applied: Outline | undefined, type: DeclaredType): DeclaredType | undefined =>
  predecessorOf(type, name => applied?.types.get(name));

export const appliedField = (applied: DeclaredType | undefined, field: DeclaredField): DeclaredField | undefined =>
  predecessorOf(field, name => fieldIn(applied, name));

/** The field on the other side of a relation, if that is declared. */
export function inverseOf(outline: Outline, owner: string, field: DeclaredField): DeclaredField | undefined {
  const target = outline.types.get(field.type);
  const named = (one: DeclaredField) => wordOf(one, 'relation', 'inverse') ?? wordOf(one, 'relation', 'field');
  if (!target?.isCollection) return undefined;
  return target.fields.find(
    one => one !== field && one.type === owner && (one.name === named(field) || named(one) === field.name),
  );
}

/** Whether it is `@index(kind: TRIGRAM)`, which serves parts of texts and nothing else. */
export const isTrigram = (directive: ConstDirectiveNode): boolean =>
  wordOf({ directives: [directive] }, 'index', 'kind') === 'TRIGRAM';
