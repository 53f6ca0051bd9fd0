//! A collection as the values of its form, and those values as changes to the text.

import { Kind } from 'graphql';
import { appliedType, type DeclaredType, directiveOf, namesIn, type Outline, wordOf } from '../outline';
import { dropRename, nameProblem, type Problems, renameType } from './names';
import {
  appendDefinition,
  directiveText,
  quoted,
  remove,
  removeDefinition,
  type Splice,
  setDescription,
  setDirective,
} from './splice';

export interface FirstField {
  name: string;
  type: string;
  required: boolean;
}

export interface CollectionValues {
  name: string;
  description: string;
  /** Empty for the plural that the server derives. */
  plural: string;
  /** How long old versions are kept; empty for no history. */
  history: string;
  /** The field that users sign in with; empty if the records are no users. */
  login: string;
  /** Whether it keeps the `@rename` that it has. */
  renamed: boolean;
  /** Only of a new collection. Those without a name are skipped. */
  fields: FirstField[];
  timestamps: boolean;
}

/** What `@history` keeps unless it says otherwise. */
const RETAIN = 'P30D';

export const BLANK_FIELD: FirstField = { name: '', type: 'String', required: false };

export function collectionValues(type?: DeclaredType): CollectionValues {
  const blank = { name: '', description: '', plural: '', login: '', renamed: false, timestamps: false };
  if (!type) return { ...blank, history: RETAIN, fields: [{ name: 'name', type: 'String', required: true }] };
  return {
    ...blank,
    name: type.name,
    description: type.node.description?.value ?? '',
    plural: wordOf(type, 'collection', 'plural') ?? '',
    history: directiveOf(type, 'history') ? (wordOf(type, 'history', 'retain') ?? RETAIN) : '',
    login: wordOf(type, 'account', 'login') ?? '',
    renamed: directiveOf(type, 'rename') !== undefined,
    fields: [],
  };
}

const TIMESTAMPS = ['createdAt: DateTime! @default(now: true) @readOnly', 'updatedAt: DateTime! @updatedAt'];

export function collectionProblems(outline: Outline, values: CollectionValues, type?: DeclaredType): Problems {
  const problems: Problems = {
    name: nameProblem(
      values.name,
      namesIn(outline).filter(name => name !== type?.name),
    ),
    plural: values.plural ? nameProblem(values.plural, []) : undefined,
  };
  const taken = ['id', ...(values.timestamps ? ['createdAt', 'updatedAt'] : [])];
  values.fields.forEach(({ name }, at) => {
    if (name) problems[`field-${at}`] = nameProblem(name, taken);
    taken.push(name);
  });
  return problems;
}

export function addCollection({ sdl }: Outline, values: CollectionValues): Splice[] {
  const { name, description, plural, history } = values;
  const directives = [
    directiveText('collection', { plural: plural ? quoted(plural) : undefined }),
    ...(history ? [directiveText('history', { retain: quoted(history) })] : []),
  ];
  const fields = [
    'id: ID!',
    ...values.fields.filter(one => one.name).map(one => `${one.name}: ${one.type}${one.required ? '!' : ''}`),
    ...(values.timestamps ? TIMESTAMPS : []),
  ];
  const indent = /^([ \t]+)id:/m.exec(sdl)?.[1] ?? '  ';
  const lines = [`type ${name} ${directives.join(' ')} {`, ...fields.map(one => indent + one), '}'];
  return appendDefinition(sdl, (description ? [quoted(description), ...lines] : lines).join('\n'));
}

/** Only what differs from the type's own values is written. */
export function changeCollection(
  outline: Outline,
  type: DeclaredType,
  values: CollectionValues,
  applied: Outline | undefined,
): Splice[] {
  const before = collectionValues(type);
  const { name, plural, history, login } = values;
  const splices = [...setDescription(type.node, values.description), ...dropRename(type, values)];
  if (plural !== before.plural)
    splices.push(...setDirective(type, 'collection', { plural: plural ? quoted(plural) : undefined }));
  if (history !== before.history)
    splices.push(...setDirective(type, 'history', history ? { retain: quoted(history) } : undefined));
  if (login !== before.login) {
    const stays = login !== '' || wordOf(type, 'account', 'subject') !== undefined;
    splices.push(...setDirective(type, 'account', stays ? { login: login ? quoted(login) : undefined } : undefined));
  }
  return [...splices, ...renameType(outline, type, name, appliedType(applied, type)?.name)];
}

/** Removes a type, its extensions, and the fields of other types that have it as their type. */
export function removeType(outline: Outline, type: DeclaredType): Splice[] {
  const parts = outline.definitions.filter(
    one => one === type.node || (one.kind === Kind.OBJECT_TYPE_EXTENSION && one.name.value === type.name),
  );
  const users = [...outline.types.values()].filter(one => one !== type).flatMap(one => one.fields);
  return [
    ...parts.flatMap(removeDefinition),
    ...users.filter(field => field.type === type.name).flatMap(field => remove(field.node)),
  ];
}
