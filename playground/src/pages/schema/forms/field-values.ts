//! A field as the values of its form, and those values as changes to the text. A relation is changed on both sides.

import { type ConstDirectiveNode, Kind, parseConstValue } from 'graphql';
import {
  appliedField,
  appliedType,
  argumentOf,
  type DeclaredField,
  type DeclaredType,
  directiveOf,
  inverseOf,
  isTrigram,
  namedTypeOf,
  namesIn,
  type Outline,
  wordOf,
  wordsOf,
} from '../outline';
import { dropRename, nameProblem, type Problems, renameField } from './names';
import {
  type Arguments,
  appendDefinition,
  appendDirective,
  appendField,
  directiveText,
  quoted,
  remove,
  removeDirective,
  replace,
  type Splice,
  setDescription,
  setDirective,
  sourceOf,
} from './splice';

export interface FieldValues {
  name: string;
  description: string;
  /** A type's name, or `NEW_ENUM`. */
  type: string;
  list: boolean;
  required: boolean;
  unique: boolean;
  index: boolean;
  trigram: boolean;
  search: boolean;
  encrypted: boolean;
  /** Whether it keeps the `@rename` that it has. */
  renamed: boolean;
  /**
   * As it is typed: a text without quotes, `now` or `now + P7D` for a time. Any other default is its
   * argument, such as `uuid: true`. Empty for none.
   */
  preset: string;
  /** The field on the other side of a relation; empty for none. */
  inverse: string;
  inverseList: boolean;
  /** Empty for the server's default. */
  onDelete: string;
  enumName: string;
  enumValues: string;
}

/** The field that a form is about. */
export interface FieldPlace {
  outline: Outline;
  type: DeclaredType;
  /** Undefined for a new one. */
  field?: DeclaredField;
  applied?: Outline;
}

/** No type is called so. */
export const NEW_ENUM = '+';

const TEXTS = 'ID String Decimal BigInt DateTime Date Duration UUID Bytes Email CountryCode'.split(' ');
export const isTime = ({ type, list }: FieldValues): boolean => !list && ['Date', 'DateTime'].includes(type);
const isText = ({ type, list }: Pick<FieldValues, 'type' | 'list'>) => !list && TEXTS.includes(type);
const enumValuesOf = ({ enumValues }: FieldValues) => enumValues.split(/[\s,]+/).filter(Boolean);

/** What each checkbox writes. */
const FLAGS = {
  unique: '@unique',
  index: '@index',
  trigram: '@index(kind: TRIGRAM)',
  search: '@search',
  encrypted: '@encrypted',
};
const flags = Object.keys(FLAGS) as (keyof typeof FLAGS)[];

/** The directives that a checkbox stands for. With names in SQL, a field can have several. */
const flagged = (field: DeclaredField | undefined, flag: string): ConstDirectiveNode[] =>
  field?.directives?.filter(one => (isTrigram(one) ? 'trigram' : one.name.value) === flag) ?? [];

export const isRelation = ({ types }: Outline, { type }: { type: string }): boolean =>
  types.get(type)?.isCollection === true;

export function fieldValues({ outline, type, field }: FieldPlace): FieldValues {
  const has = (flag: string) => flagged(field, flag).length > 0;
  const inverse = field && inverseOf(outline, type.name, field);
  const onDelete = [field, inverse].map(one => one && wordOf(one, 'relation', 'onDelete')).find(Boolean);
  return {
    name: field?.name ?? '',
    description: field?.node.description?.value ?? '',
    type: field?.type ?? 'String',
    list: field?.list ?? false,
    required: field?.required ?? false,
    unique: has('unique'),
    index: has('index'),
    trigram: has('trigram'),
    search: has('search'),
    encrypted: has('encrypted'),
    renamed: has('rename'),
    preset: field ? presetOf(field) : '',
    inverse: inverse?.name ?? '',
    inverseList: inverse?.list ?? true,
    onDelete: onDelete ?? '',
    enumName: '',
    enumValues: '',
  };
}

const RANDOM_UUID = 'uuid: true';
/** A default that is written as its argument. */
const ARGUMENT = /^(uuid(?=: true$)|json|key|sql): (.+)$/s;
const NOW = /^now(?: *\+ *(\S+))?$/;
/** A new default replaces all of these: `sql` is the old one in other words. */
const NO_DEFAULT = {
  value: undefined,
  now: undefined,
  plus: undefined,
  uuid: undefined,
  json: undefined,
  key: undefined,
  sql: undefined,
};

function presetOf(field: DeclaredField): string {
  const directive = directiveOf(field, 'default');
  const value = argumentOf(directive, 'value');
  if (argumentOf(directive, 'now')) return ['now', ...wordsOf(directive, 'plus')].join(' + ');
  if (!value) {
    // Beside another argument, `sql` only repeats it.
    const name = ['uuid', 'json', 'key', 'sql'].find(one => argumentOf(directive, one));
    const other = name && argumentOf(directive, name);
    return other ? `${name}: ${sourceOf(other)}` : '';
  }
  if (value.kind !== Kind.STRING || !isText(field)) return sourceOf(value);
  // An empty input is no default.
  return value.value || '""';
}

function defaultOf(values: FieldValues): Arguments | undefined {
  const { preset } = values;
  if (preset === '') return undefined;
  const now = NOW.exec(preset);
  if (now && isTime(values)) return { ...NO_DEFAULT, now: 'true', plus: now[1] && quoted(now[1]) };
  const [, name, value] = ARGUMENT.exec(preset) ?? [];
  if (name && (preset === RANDOM_UUID || name === 'sql' || !isText(values))) return { ...NO_DEFAULT, [name]: value };
  return { ...NO_DEFAULT, value: isText(values) && preset !== '""' ? quoted(preset) : preset.trim() };
}

/** Why a text is no GraphQL value, if it is none. A comment in it could hide what follows it in the schema. */
export function valueProblem(text: string): string | undefined {
  try {
    return parseConstValue(text).loc?.end === text.trimEnd().length ? undefined : 'Remove the comment at its end.';
  } catch (error) {
    return (error as Error).message.replace(/^Syntax Error: /, '');
  }
}

export function fieldProblems({ outline, type, field }: FieldPlace, values: FieldValues): Problems {
  const others = (of: DeclaredType | undefined, own: DeclaredField | undefined) =>
    (of?.fields ?? []).filter(one => one !== own).map(one => one.name);
  const preset = Object.values(defaultOf(values) ?? {}).find(one => one !== undefined);
  const problems: Problems = {
    name: nameProblem(values.name, others(type, field)),
    preset: preset === undefined ? undefined : valueProblem(preset),
  };
  if (isRelation(outline, values) && values.inverse) {
    const taken = others(outline.types.get(values.type), field && inverseOf(outline, type.name, field));
    problems.inverse = nameProblem(values.inverse, values.type === type.name ? [...taken, values.name] : taken);
  }
  if (values.type === NEW_ENUM) {
    const words = enumValuesOf(values);
    problems.enumName = nameProblem(values.enumName, namesIn(outline));
    problems.enumValues =
      words.length === 0
        ? 'Enter at least one value.'
        : words.map((word, at) => nameProblem(word, words.slice(0, at))).find(Boolean);
  }
  return problems;
}

function typeText(outline: Outline, values: FieldValues): string {
  const name = values.type === NEW_ENUM ? values.enumName : values.type;
  const required = values.required || (values.list && isRelation(outline, values));
  return `${values.list ? `[${name}!]` : name}${required ? '!' : ''}`;
}

function newEnum({ sdl }: Outline, values: FieldValues): Splice[] {
  if (values.type !== NEW_ENUM) return [];
  const lines = enumValuesOf(values).map(one => `  ${one}\n`);
  return appendDefinition(sdl, `enum ${values.enumName} {\n${lines.join('')}}`);
}

const inverseType = (type: DeclaredType, { inverseList }: FieldValues) =>
  inverseList ? `[${type.name}!]!` : type.name;

function addInverse({ outline, type }: FieldPlace, values: FieldValues): Splice[] {
  const target = outline.types.get(values.type);
  if (!target?.isCollection || !values.inverse) return [];
  const relation = directiveText('relation', { inverse: quoted(values.name) });
  return appendField(target, [`${values.inverse}: ${inverseType(type, values)} ${relation}`]);
}

/** Whether the target has a field that leads back and has no other side. The schema must then say that they are apart. */
function hasCounterpart({ outline, type, field }: FieldPlace, values: FieldValues): boolean {
  const isUndecided = (other: DeclaredField) =>
    !directiveOf(other, 'computed') &&
    !argumentOf(directiveOf(other, 'relation'), 'inverse') &&
    !inverseOf(outline, values.type, other);
  const others = outline.types.get(values.type)?.fields.filter(other => other !== field && other.type === type.name);
  return others?.some(isUndecided) ?? false;
}

/** The arguments of `@relation` on a field that had none; undefined if it needs none. */
function relationOf(place: FieldPlace, values: FieldValues): Arguments | undefined {
  if (!isRelation(place.outline, values)) return undefined;
  const { inverse, inverseList, list, required, onDelete } = values;
  const given = {
    inverse: inverse ? quoted(inverse) : hasCounterpart(place, values) ? 'null' : undefined,
    onDelete: onDelete || undefined,
    // The form says what becomes of this field's record when the target is deleted.
    holdsReference: inverse && !inverseList && !list && !required ? 'true' : undefined,
  };
  return Object.values(given).some(Boolean) ? given : undefined;
}

export function addField(place: FieldPlace, values: FieldValues): Splice[] {
  const { outline, type } = place;
  const [relation, preset] = [relationOf(place, values), defaultOf(values)];
  const declaration = [
    `${values.name}: ${typeText(outline, values)}`,
    ...(relation ? [directiveText('relation', relation)] : []),
    ...flags.filter(flag => values[flag]).map(flag => FLAGS[flag]),
    ...(preset ? [directiveText('default', preset)] : []),
  ].join(' ');
  return [
    ...appendField(type, values.description ? [quoted(values.description), declaration] : [declaration]),
    ...addInverse(place, values),
    ...newEnum(outline, values),
  ];
}

function appliedFieldName({ applied }: FieldPlace, type: DeclaredType, field: DeclaredField): string | undefined {
  return appliedField(appliedType(applied, type), field)?.name;
}

/** Only what differs from the field's own values is written. */
export function changeField(place: FieldPlace, field: DeclaredField, values: FieldValues): Splice[] {
  const { outline, type } = place;
  const before = fieldValues(place);
  const inverse = inverseOf(outline, type.name, field);
  const keepsInverse = inverse !== undefined && values.type === before.type && values.inverse !== '';
  const splices = [...setDescription(field.node, values.description), ...changeType(outline, field, values)];
  splices.push(...dropRename(field, values));
  if (keepsInverse) splices.push(...changeRelation(place, { field, inverse }, values));
  else if (values.type !== before.type || values.inverse !== before.inverse || values.onDelete !== before.onDelete) {
    const relation = relationOf(place, values);
    splices.push(...setDirective(field, 'relation', relation && { ...relation, field: undefined }));
    if (inverse) splices.push(...remove(inverse.node));
  }
  for (const flag of flags) {
    if (values[flag] === before[flag]) continue;
    splices.push(
      ...(values[flag] ? appendDirective(field, FLAGS[flag]) : flagged(field, flag).flatMap(removeDirective)),
    );
  }
  if (values.preset !== before.preset || isText(values) !== isText(before))
    splices.push(...setDirective(field, 'default', defaultOf(values)));
  const renames = renameField(outline, { type, field }, values.name, appliedFieldName(place, type, field));
  // The inverse that goes names the field too.
  const isRemoved = ({ from }: Splice) => splices.some(one => one.from < from && from < one.to);
  const added = keepsInverse ? [] : addInverse(place, values);
  return [...splices, ...renames.filter(one => !isRemoved(one)), ...added, ...newEnum(outline, values)];
}

function changeType(outline: Outline, field: DeclaredField, values: FieldValues): Splice[] {
  const text = typeText(outline, values);
  if (values.type === field.type && values.list === field.list && values.required === field.required) return [];
  // A list whose elements may be null stays one.
  const allowsNull = field.list && namedTypeOf(field.node.type).loc?.endToken.next?.kind !== '!';
  return replace(field.node.type, allowsNull && !isRelation(outline, values) ? text.replace('!]', ']') : text);
}

/** Whether the field, with these values, stores the reference. `onDelete` acts on the records of the side that does. */
export function holdsReference({ outline, type, field }: FieldPlace, values: FieldValues): boolean {
  if (values.list) return false;
  const inverse = field?.type === values.type ? inverseOf(outline, type.name, field) : undefined;
  if (!field || !inverse || values.inverse === '' || values.inverseList || values.required) return true;
  if (inverse.list) return true;
  if (inverse.required) return false;

  const saysSo = (side: DeclaredField) => {
    const value = argumentOf(directiveOf(side, 'relation'), 'holdsReference');
    return value?.kind === Kind.BOOLEAN ? value.value : undefined;
  };
  return saysSo(field) ?? !(saysSo(inverse) ?? field.list);
}

/** A one-to-one relation with two optional sides says which holds the reference: the one that did so far. No other does. */
function holderArguments(
  { field, inverse }: { field: DeclaredField; inverse: DeclaredField },
  values: FieldValues,
): Map<DeclaredField, Arguments> {
  const saying = [field, inverse].filter(one => argumentOf(directiveOf(one, 'relation'), 'holdsReference'));
  if (values.list || values.inverseList) return new Map(saying.map(one => [one, { holdsReference: undefined }]));

  const isInverseRequired = !inverse.list && inverse.required;
  if (saying.length > 0 || values.required || isInverseRequired) return new Map();
  const [holder, other] =
    field.list && !inverse.list ? ([inverse, values.name] as const) : ([field, values.inverse] as const);
  const named = directiveOf(holder, 'relation') ? {} : { inverse: quoted(other) };
  return new Map([[holder, { ...named, holdsReference: 'true' }]]);
}

/** A relation that keeps both of its sides. */
function changeRelation(
  place: FieldPlace,
  { field, inverse }: { field: DeclaredField; inverse: DeclaredField },
  values: FieldValues,
): Splice[] {
  const { outline, type } = place;
  const before = fieldValues(place);
  const target = outline.types.get(field.type) as DeclaredType;
  const splices = values.inverseList === inverse.list ? [] : replace(inverse.node.type, inverseType(type, values));
  const changed = holderArguments({ field, inverse }, values);
  if (values.onDelete !== before.onDelete) {
    const holder =
      [field, inverse].find(one => wordOf(one, 'relation', 'onDelete')) ??
      (directiveOf(field, 'relation') ? field : inverse);
    changed.set(holder, { ...changed.get(holder), onDelete: values.onDelete || undefined });
  }
  for (const [side, given] of changed) splices.push(...setDirective(side, 'relation', given));
  const applied = appliedFieldName(place, target, inverse);
  return [...splices, ...renameField(outline, { type: target, field: inverse }, values.inverse, applied)];
}

/** Removes a field, and the other side if it is a relation. */
export function removeField({ outline, type }: FieldPlace, field: DeclaredField): Splice[] {
  const inverse = inverseOf(outline, type.name, field);
  return [...remove(field.node), ...(inverse ? remove(inverse.node) : [])];
}
