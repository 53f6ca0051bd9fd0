//! Values as people type them, and back.

import { type GraphQLType, getNamedType, isInputObjectType } from 'graphql';
import type { Input } from '../../collection';
import { parseJson } from '../../json';

const WHOLE = { form: /^[+-]?\d+$/, wanted: 'a number without a fraction or separators, like 1200' };
const FRACTION = { form: /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, wanted: 'a number, like 1200.5' };
/** `Number` alone would read `1.000` as the Int 1, and `0x10` as 16. */
export const NUMBERS: Record<string, typeof WHOLE> = { Int: WHOLE, BigInt: WHOLE, Float: FRACTION, Decimal: FRACTION };

/** A value as a text that `read` reads back. */
export function write(input: Input, value: unknown): string {
  if (value === null || value === undefined) return '';
  return isJson(input) || typeof value === 'object' ? JSON.stringify(value) : String(value);
}

/** An embedded value in a few words: texts speak for themselves, other values stand behind their names. */
export function inWords(value: unknown, name = ''): string {
  if (value === null || value === undefined) return '';
  if (Array.isArray(value)) return value.map(one => inWords(one, name)).join('; ');
  if (isObject(value))
    return Object.entries(value)
      .map(([inner, one]) => inWords(one, inner))
      .filter(Boolean)
      .join(', ');
  return typeof value === 'string' ? value : `${name} ${JSON.stringify(value)}`.trim();
}

/** Whether a field is typed as JSON: objects, lists, and JSON itself. */
export const isJson = (input: Input): boolean =>
  input.list || input.kind === 'value' || input.kind === 'relation' || input.type === 'JSON';

/**
 * A value that was read, as an input of this type takes it: a record in it is named by its id, and members that cannot be
 * written are left out.
 */
export function asInput(type: GraphQLType | undefined, value: unknown): unknown {
  const named = getNamedType(type);
  if (!named || typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(one => asInput(named, one));
  const members = value as Record<string, unknown>;
  if (!isInputObjectType(named)) return named.name === 'ID' ? members.id : value;
  const fields = Object.entries(named.getFields()).filter(([name]) => name in members);
  return Object.fromEntries(fields.map(([name, field]) => [name, asInput(field.type, members[name])]));
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !('rawJSON' in value);

/** What changes one value into another, as a merge patch (RFC 7396): members that it does not name stay, seen or not. */
export function patchOf(before: unknown, after: unknown): unknown {
  if (!isObject(before) || !isObject(after)) return after;
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  const changed = names.filter(name => JSON.stringify(before[name] ?? null) !== JSON.stringify(after[name] ?? null));
  return Object.fromEntries(changed.map(name => [name, patchOf(before[name], after[name] ?? null)]));
}

/** The only values that a field can have, where they can be listed. */
export function choicesOf(input: Input): string[] {
  if (input.list) return [];
  return input.type === 'Boolean' ? ['true', 'false'] : input.values;
}

/** The value of a text, where no text stands for null if there can be one. Fails with a sentence. */
export const readOrNull = (input: Input, text: string, isNullable: boolean): unknown =>
  isNullable && text === '' ? null : read(input, text);

/** The value of a text. Fails with a sentence. */
export function read(input: Input, text: string): unknown {
  if (isJson(input)) {
    try {
      return parseJson(text);
    } catch {
      throw new Error(`${input.name} is written as JSON, for example ${input.list ? '["a", "b"]' : '{ "key": 1 }'}.`);
    }
  }
  const number = NUMBERS[input.type];
  if (number) {
    const digits = text.trim();
    const isText = input.type === 'BigInt' || input.type === 'Decimal';
    if (!number.form.test(digits) || !Number.isFinite(Number(digits)))
      throw new Error(`${input.name} must be ${number.wanted}.`);
    return isText ? digits : Number(digits);
  }
  if (input.type === 'Boolean') {
    const lower = text.trim().toLowerCase();
    if (!['true', 'false'].includes(lower)) throw new Error(`${input.name} must be true or false.`);
    return lower === 'true';
  }
  return text;
}
