//! What the declared schema says and the generated one does not: hidden fields, defaults, and what a deleted record takes
//! with it.

import {
  type DirectiveNode,
  type FieldDefinitionNode,
  Kind,
  type ObjectTypeDefinitionNode,
  parse,
  print,
  type TypeNode,
} from 'graphql';
import { isNumeric } from '../../collection';
import { ROOTS } from '../schema/outline';
import type { Holds } from './lines';

/** The map asks about each collection of one text. */
let last = { sdl: '', types: [] as ObjectTypeDefinitionNode[] };

function typesOf(sdl: string): ObjectTypeDefinitionNode[] {
  if (sdl !== last.sdl) last = { sdl, types: parseTypes(sdl) };
  return last.types;
}

/** The declared types that hold data, each with what its extensions add. */
function parseTypes(sdl: string): ObjectTypeDefinitionNode[] {
  const definitions = sdl.trim() === '' ? [] : parse(sdl, { noLocation: true }).definitions;
  const extensions = definitions.filter(one => one.kind === Kind.OBJECT_TYPE_EXTENSION);
  return definitions
    .filter(one => one.kind === Kind.OBJECT_TYPE_DEFINITION)
    .filter(one => !ROOTS.includes(one.name.value))
    .map(type => {
      const parts = [type, ...extensions.filter(one => one.name.value === type.name.value)];
      const fields = parts.flatMap(one => one.fields ?? []);
      return { ...type, fields, directives: parts.flatMap(one => one.directives ?? []) };
    });
}

const isList = (type: TypeNode): boolean =>
  type.kind === Kind.NON_NULL_TYPE ? isList(type.type) : type.kind === Kind.LIST_TYPE;

const nameOf = (type: TypeNode): string => (type.kind === Kind.NAMED_TYPE ? type.name.value : nameOf(type.type));

const relation = (field?: FieldDefinitionNode) => field?.directives?.find(one => one.name.value === 'relation');

const isComputed = ({ directives = [] }: FieldDefinitionNode) => directives.some(one => one.name.value === 'computed');

const withoutComputed = (fields: readonly FieldDefinitionNode[] = []) => fields.filter(field => !isComputed(field));

function argument(directive: DirectiveNode | undefined, name: string): string | undefined {
  const value = directive?.arguments?.find(one => one.name.value === name)?.value;
  return value && (value.kind === Kind.STRING || value.kind === Kind.ENUM) ? value.value : undefined;
}

/** `CASCADE`, `SET_NULL` or `RESTRICT`; `LINK` for a relation of many to many, whose links go. */
export function ruleOf(sdl: string, type: string, fieldName: string): string {
  const types = typesOf(sdl);
  const fieldOf = (owner: string, name: string | undefined) =>
    types.find(one => one.name.value === owner)?.fields?.find(one => one.name.value === name);
  const field = fieldOf(type, fieldName);
  if (!field) return 'RESTRICT';
  const here = relation(field);
  const inverse = argument(here, 'inverse') ?? argument(here, 'field');
  const there = fieldOf(nameOf(field.type), inverse);
  const rule = argument(here, 'onDelete') ?? argument(relation(there), 'onDelete');
  const isMany = isList(field.type) && (there === undefined || isList(there.type));
  return rule ?? (isMany ? 'LINK' : 'RESTRICT');
}

/** The other side of each relation that has one: `Customer.orders` leads to `customer`. */
export function inversesOf(sdl: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const type of typesOf(sdl)) {
    for (const field of type.fields ?? []) {
      const here = `${type.name.value}.${field.name.value}`;
      const inverse = argument(relation(field), 'inverse');
      const unmentioned = argument(relation(field), 'field');
      if (unmentioned) found.set(here, unmentioned);
      if (!inverse) continue;
      found.set(here, inverse);
      found.set(`${nameOf(field.type)}.${inverse}`, field.name.value);
    }
  }
  return found;
}

/** A field that stores references, and what becomes of its record when the target is deleted. */
export interface Referrer {
  type: string;
  field: string;
  rule: string;
}

/** What a field says in `@relation(holdsReference:)`. */
function saysItHolds(field: FieldDefinitionNode): boolean | undefined {
  const value = relation(field)?.arguments?.find(one => one.name.value === 'holdsReference')?.value;
  return value?.kind === Kind.BOOLEAN ? value.value : undefined;
}

/** Of one to one, the required side stores the reference, else the one that is named, else the one that is declared first. */
function holdsReference(field: FieldDefinitionNode, other: FieldDefinitionNode, isFirst: boolean): boolean {
  if (field.type.kind === Kind.NON_NULL_TYPE) return true;
  if (other.type.kind === Kind.NON_NULL_TYPE) return false;
  return saysItHolds(field) ?? !(saysItHolds(other) ?? !isFirst);
}

/** The fields that refer to a collection, by its name. They need no other side. */
export function referrersOf(sdl: string): (target: string) => Referrer[] {
  const fields = typesOf(sdl)
    .filter(isCollection)
    .flatMap(({ name, fields }) => withoutComputed(fields).map(field => ({ type: name.value, field })));
  return target =>
    fields.flatMap(({ type, field }, at) => {
      if (isList(field.type) || nameOf(field.type) !== target) return [];
      const back = fields.findIndex(
        other =>
          other.type === target &&
          nameOf(other.field.type) === type &&
          (argument(relation(other.field), 'inverse') ?? argument(relation(other.field), 'field')) === field.name.value,
      );
      const there = fields[back]?.field;
      if (there && !isList(there.type) && !holdsReference(field, there, at < back)) return [];
      const rule = argument(relation(field), 'onDelete') ?? argument(relation(there), 'onDelete') ?? 'RESTRICT';
      return [{ type, field: field.name.value, rule }];
    });
}

/** Everything that a column of a file can fill: fields, hidden ones too, and members of embedded values as `place.city`. */
export function fieldsToFill(sdl: string, type: string): string[] {
  const types = typesOf(sdl);
  const found = (name: string) => types.find(one => one.name.value === name);
  return withoutComputed(found(type)?.fields).flatMap(field => {
    const inner = isList(field.type) ? undefined : found(nameOf(field.type));
    const isEmbedded = inner && !isCollection(inner);
    const members = isEmbedded ? (inner.fields ?? []).map(one => `${field.name.value}.${one.name.value}`) : [];
    return [field.name.value, ...members];
  });
}

const isCollection = (type: ObjectTypeDefinitionNode | undefined): boolean =>
  type?.directives?.some(one => one.name.value === 'collection') ?? false;

/** Whether values of an embedded type hold what the API does not show, or does not take. So it is while that is not known. */
export function hasUnseen(sdl: string, type: string): boolean {
  const found = typesOf(sdl).find(one => one.name.value === type);
  if (!found?.fields || isCollection(found)) return sdl.trim() === '';
  return found.fields.some(
    ({ type: inner, directives = [] }) =>
      directives.some(one => ['hidden', 'readOnly'].includes(one.name.value)) || hasUnseen(sdl, nameOf(inner)),
  );
}

/** What the cells of a table hold where that is not to be seen. */
export function columnsOf(sdl: string, type: string): ReadonlyMap<string, Holds> {
  const types = typesOf(sdl);
  const found = (name: string) => types.find(one => one.name.value === name);
  const has = ({ directives }: FieldDefinitionNode, name: string) => directives?.some(one => one.name.value === name);
  const isKey = (field: FieldDefinitionNode) =>
    has(field, 'unique') &&
    !has(field, 'computed') &&
    field.type.kind === Kind.NON_NULL_TYPE &&
    !isList(field.type) &&
    !found(nameOf(field.type));
  const holds = (field: FieldDefinitionNode): Holds => {
    const target = found(nameOf(field.type));
    const list = isList(field.type);
    const isRelation = isCollection(target);
    const key = isRelation && !list ? target?.fields?.find(isKey) : undefined;
    return {
      key: isRelation && !list ? (key?.name.value ?? 'id') : undefined,
      isJson: !list && nameOf(field.type) === 'JSON',
      isRequired: field.type.kind === Kind.NON_NULL_TYPE,
      isNumber: isNumeric({ type: nameOf((key ?? field).type), list }),
      isStored: field.name.value !== 'id' && !(isRelation && list) && !has(field, 'computed'),
    };
  };
  return new Map(found(type)?.fields?.map(field => [field.name.value, holds(field)]));
}

/** The collection of users, and the fields that its `@account` names. */
export interface Account {
  collection: string;
  login?: string;
  role?: string;
  verified?: string;
}

export function accountOf(sdl: string): Account | undefined {
  for (const { name, directives } of typesOf(sdl)) {
    const account = directives?.find(one => one.name.value === 'account');
    const [login, role, verified] = ['login', 'role', 'verified'].map(field => argument(account, field));
    if (account) return { collection: name.value, login, role, verified };
  }
  return undefined;
}

/** A collection's `@ttl`. */
export interface Ttl {
  field: string;
  /** From the time in the field to the expiry. Undefined if that is not known. */
  afterMillis?: number;
  isNullable: boolean;
}

/** What a restore does not simply copy from the old version. */
export interface RestoreRules {
  ttl?: Ttl;
  updatedAt: string[];
  /** The computed fields, each with the names in its expression. */
  computed: ReadonlyMap<string, string[]>;
  /** What happens to a reference when its target is deleted. */
  onDelete(field: string): string;
}

/** Undefined while the declared schema is not known. */
export function restoreRulesOf(sdl: string, name: string): RestoreRules | undefined {
  const type = typesOf(sdl).find(one => one.name.value === name);
  if (!type?.fields) return undefined;
  const directive = (of: { directives?: readonly DirectiveNode[] }, wanted: string) =>
    of.directives?.find(one => one.name.value === wanted);
  const ttl = directive(type, 'ttl');
  const expiring = type.fields.find(field => field.name.value === argument(ttl, 'field'));
  const computed = new Map<string, string[]>();
  for (const field of type.fields) {
    const expression = argument(directive(field, 'computed'), 'expr');
    if (expression) computed.set(field.name.value, expression.replace(/'[^']*'/g, ' ').match(/\w+/g) ?? []);
  }
  return {
    ttl: expiring && {
      field: expiring.name.value,
      afterMillis: millisOfDuration(argument(ttl, 'after') ?? ''),
      isNullable: expiring.type.kind !== Kind.NON_NULL_TYPE,
    },
    updatedAt: type.fields.filter(field => directive(field, 'updatedAt')).map(field => field.name.value),
    computed,
    onDelete: field => ruleOf(sdl, name, field),
  };
}

/** The fields of a type that are encrypted, hold an encrypted member, or are computed from either. */
export function encryptedFields(sdl: string, name: string): ReadonlySet<string> {
  if (!sdl.includes('@encrypted')) return new Set();
  const types = typesOf(sdl);
  const has = (of: { directives?: readonly DirectiveNode[] }, wanted: string) =>
    of.directives?.find(one => one.name.value === wanted);
  const membersOf = (field: FieldDefinitionNode) =>
    types.find(one => one.name.value === nameOf(field.type) && !has(one, 'collection'))?.fields ?? [];
  /** Without a path, any of the fields counts. A draft may nest types in a circle. */
  const reaches = (fields: readonly FieldDefinitionNode[], [first, ...rest]: string[], seen = new Set()): boolean =>
    fields
      .filter(field => first === undefined || field.name.value === first)
      .some(field => has(field, 'encrypted') || (!seen.has(field) && reaches(membersOf(field), rest, seen.add(field))));
  const pathsOf = (field: FieldDefinitionNode) =>
    (argument(has(field, 'computed'), 'expr') ?? '').replace(/'[^']*'/g, ' ').match(/[\w.]+/g) ?? [];
  const own = types.find(one => one.name.value === name)?.fields ?? [];
  const found = own.filter(field => [field.name.value, ...pathsOf(field)].some(path => reaches(own, path.split('.'))));
  return new Set(found.map(field => field.name.value));
}

/**
 * Whether a collection has an encrypted field, or refers to one that has: its rows hold names and keys of that one.
 * A computed field may read any collection that relations lead to.
 */
export function touchesEncrypted(sdl: string, name: string): boolean {
  const types = typesOf(sdl);
  const reached = new Set([name]);
  const isComputing = types.find(one => one.name.value === name)?.fields?.some(isComputed);
  for (const each of reached) {
    const type = types.find(one => one.name.value === each);
    if (each !== name && !isComputing && isCollection(type)) continue;
    for (const field of type?.fields ?? []) reached.add(nameOf(field.type));
  }
  return [...reached].some(each => encryptedFields(sdl, each).size > 0);
}

/** Whether a filter has the name of a field, of any type, whose values may be encrypted or computed from such values. */
export function namesEncrypted(sdl: string, filter: string): boolean {
  if (!sdl.includes('@encrypted')) return false;
  const words = new Set(filter.match(/\w+/g));
  return typesOf(sdl).some(({ name: { value: type }, fields = [] }) =>
    fields
      .filter(field => words.has(field.name.value))
      .some(
        field => encryptedFields(sdl, type).has(field.name.value) || (isComputed(field) && touchesEncrypted(sdl, type)),
      ),
  );
}

const UNIT_SECONDS: Record<string, number> = { W: 604_800, D: 86_400, H: 3_600, M: 60, S: 1 };

/** Of an ISO 8601 duration that the server has accepted: it has no months and years. */
function millisOfDuration(duration: string): number {
  const parts = [
    ...duration
      .toUpperCase()
      .replace(',', '.')
      .matchAll(/([\d.]+)([WDHMS])/g),
  ];
  return Math.round(
    parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNIT_SECONDS[unit] ?? 0), 0) * 1_000,
  );
}

/** What a new record holds in fields that it is not given, in words. A field that is not named here is null then. */
export function defaultsOf(sdl: string, type: string): ReadonlyMap<string, string> {
  const fields = typesOf(sdl).find(one => one.name.value === type)?.fields ?? [];
  const found = new Map([['id', 'set by the database']]);
  for (const { name, directives = [] } of fields) {
    const of = (directive: string) => directives.find(one => one.name.value === directive);
    const given = (wanted: string) => of('default')?.arguments?.find(one => one.name.value === wanted)?.value;
    const [value, uuid] = [given('value') ?? given('json') ?? given('key'), given('uuid')];
    if (value) found.set(name.value, `default: ${value.kind === Kind.STRING ? value.value : print(value)}`);
    else if (uuid?.kind === Kind.BOOLEAN && uuid.value) found.set(name.value, 'default: a random UUID');
    else if (of('default') || of('updatedAt')) found.set(name.value, 'default: now');
    else if (of('autoIncrement')) found.set(name.value, 'next number');
  }
  return found;
}
