//! Names in forms: which are allowed, and what else changes when a type or a field gets another.

import { type ConstValueNode, Kind, type NameNode, visit } from 'graphql';
import { argumentOf, type DeclaredField, type DeclaredType, directiveOf, inverseOf, type Outline } from '../outline';
import { quoted, replace, type Splice, setDirective } from './splice';

/** What is wrong with the values of a form, by the name of their input. */
export type Problems = Record<string, string | undefined>;

export function nameProblem(name: string, taken: readonly string[]): string | undefined {
  if (name === '') return 'Enter a name.';
  if (!/^[A-Za-z]\w*$/.test(name)) return 'A name begins with a letter, and has only the letters A to Z, digits and _.';
  return taken.includes(name) ? `${name} exists already.` : undefined;
}

/** `@rename` keeps the data of what is applied. It goes when the name is the applied one again. */
function keepData(of: DeclaredType | DeclaredField, name: string, applied: string | undefined): Splice[] {
  if (applied === undefined) return [];
  return setDirective(of, 'rename', applied === name ? undefined : { from: quoted(applied) });
}

/** Removes the `@rename` of a name that stays. With a new name, `keepData` decides. */
export const dropRename = (of: DeclaredType | DeclaredField, values: { name: string; renamed: boolean }): Splice[] =>
  values.renamed || values.name !== of.name ? [] : setDirective(of, 'rename', undefined);

export function renameType(outline: Outline, type: DeclaredType, name: string, applied: string | undefined): Splice[] {
  if (name === type.name) return [];
  const splices = keepData(type, name, applied);
  const rename = (node: { name: NameNode }) => {
    if (node.name.value === type.name) splices.push(...replace(node.name, name));
  };
  visit(
    { kind: Kind.DOCUMENT, definitions: outline.definitions },
    { NamedType: rename, ObjectTypeDefinition: rename, ObjectTypeExtension: rename },
  );
  return splices;
}

/** The arguments that name fields of their own type. */
const NAMING: Record<string, string[]> = {
  index: ['fields'],
  unique: ['fields'],
  search: ['per'],
  table: ['key'],
  ttl: ['field'],
  account: ['login', 'subject', 'role', 'verified'],
};
/** The arguments that are filters of their own type. */
const FILTERS: Record<string, string[]> = { access: ['where', 'check'], condition: ['where'], check: ['expr'] };

/** Renames a field where its own type and its inverse name it. The server reports any other use. */
export function renameField(
  outline: Outline,
  { type, field }: { type: DeclaredType; field: DeclaredField },
  name: string,
  applied: string | undefined,
): Splice[] {
  if (name === field.name) return [];
  const inPaths = (value: ConstValueNode | undefined): Splice[] => {
    if (value?.kind === Kind.LIST) return value.values.flatMap(inPaths);
    if (value?.kind !== Kind.STRING || value.value.split('.')[0] !== field.name) return [];
    return replace(value, quoted(name + value.value.slice(field.name.length)));
  };
  const inFilter = (value: ConstValueNode | undefined): Splice[] => {
    if (value?.kind === Kind.LIST) return value.values.flatMap(inFilter);
    if (value?.kind !== Kind.OBJECT) return [];
    return value.fields.flatMap(one => {
      if (['and', 'or', 'not'].includes(one.name.value)) return inFilter(one.value);
      return one.name.value === field.name ? replace(one.name, name) : [];
    });
  };
  // The `@check` of a field filters that field alone.
  const ofFields = type.fields
    .flatMap(one => one.directives ?? [])
    .filter(one => ['access', 'search'].includes(one.name.value));
  const inverse = inverseOf(outline, type.name, field);
  const back = inverse && directiveOf(inverse, 'relation');
  return [
    ...replace(field.node.name, name),
    ...keepData(field, name, applied),
    ...[...(type.directives ?? []), ...ofFields].flatMap(directive => [
      ...(NAMING[directive.name.value] ?? []).flatMap(one => inPaths(argumentOf(directive, one))),
      ...(FILTERS[directive.name.value] ?? []).flatMap(one => inFilter(argumentOf(directive, one))),
    ]),
    ...inPaths(argumentOf(back, 'inverse') ?? argumentOf(back, 'field')),
  ];
}
