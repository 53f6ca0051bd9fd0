//! Values as people type them, and back.

import { type GraphQLSchema, type GraphQLType, getNamedType, isInputObjectType } from 'graphql';
import { inputsOf } from '../../catalog';
import { type Input, isUpload } from '../../collection';
import { parseJson } from '../../json';
import { isVersion, parseMoment } from '../../moment';
import { schema } from '../../state/server';

const WHOLE = { form: /^[+-]?\d+$/, wanted: 'a number without a fraction or separators, like 1200' };
const FRACTION = { form: /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i, wanted: 'a number, like 1200.5' };
/** `Number` alone would read `1.000` as the Int 1, and `0x10` as 16. */
export const NUMBERS: Record<string, typeof WHOLE> = { Int: WHOLE, BigInt: WHOLE, Float: FRACTION, Decimal: FRACTION };
export const BITS: Record<string, number> = { Int: 32, BigInt: 64 };
/** The rough forms of other scalars. The server has the last word. */
const TEXTS: Record<string, typeof WHOLE> = {
  Date: { form: /^\d{4}-\d\d-\d\d$/, wanted: 'a date, like 2026-01-31' },
  Duration: { form: /^-?P[\d.,TWDHMS]+$/i, wanted: 'a duration, like P1DT12H' },
  UUID: { form: /^[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}$/i, wanted: 'a UUID' },
  Email: { form: /^[^\s@]+@[^\s@]+$/, wanted: 'an email address' },
  CountryCode: { form: /^[A-Z]{2}$/, wanted: 'two capital letters, like DE' },
};
/** The scalars that are typed as JSON, each with an example. */
export const JSON_SCALARS: Record<string, string> = {
  JSON: '{ "key": 1 }',
  GeoPoint: '{ "latitude": 50.73, "longitude": 7.1 }',
  Vector: '[0.5, -1]',
};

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

/** Whether a field is typed as JSON: objects, lists, and some scalars. */
export const isJson = (input: Input): boolean =>
  input.list || input.kind === 'value' || input.kind === 'relation' || input.type in JSON_SCALARS || isUpload(input);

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

export const isObject = (value: unknown): value is Record<string, unknown> =>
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

/** The members of an embedded value. */
export function membersOf({ type }: Input): Input[] {
  const api = schema.value;
  if (!api) return [];
  const byType = members.get(api) ?? new Map<string, Input[]>();
  members.set(api, byType);
  if (!byType.has(type)) byType.set(type, inputsOf(api, type));
  return byType.get(type) as Input[];
}
const members = new WeakMap<GraphQLSchema, Map<string, Input[]>>();

/** One element of a list. */
export const elementOf = (input: Input): Input => ({ ...input, list: false, required: true });

/** The value of a text. Fails with a sentence. */
export function read(input: Input, text: string): unknown {
  if (!isJson(input)) return readScalar(input, text);
  if (isUpload(input) && !text.startsWith('{"'))
    throw new Error(`${input.name} is a file: choose one, or drop it here.`);
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    const example = input.list ? '["a", "b"]' : (JSON_SCALARS[input.type] ?? JSON_SCALARS.JSON);
    throw new Error(`${input.name} is written as JSON, for example ${example}.`);
  }
  return checked(input, value);
}

/** A value within a list or an embedded value may still be the text that was typed for it. */
function checked(input: Input, value: unknown): unknown {
  if (value === null || input.kind === 'relation') return value;
  if (input.list) {
    if (!Array.isArray(value)) throw new Error(`${input.name} is a list, for example ["a", "b"].`);
    return value.map((one, at) => checked({ ...elementOf(input), name: `${input.name}[${at}]` }, one));
  }
  if (input.type in JSON_SCALARS || isUpload(input)) return value;
  if (input.kind !== 'value') {
    if (isObject(value) || Array.isArray(value)) throw new Error(`${input.name} must be a single ${input.type}.`);
    return readScalar(input, write(input, value));
  }
  if (!isObject(value)) throw new Error(`${input.name} is an object, for example { "key": 1 }.`);
  const known = membersOf(input);
  const missing = known.find(member => member.required && value[member.name] === null);
  if (missing) throw new Error(`${input.name}.${missing.name} is required.`);
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => {
      const member = known.find(other => other.name === name);
      if (!member) throw new Error(`${input.name} has no member ${name}.`);
      return [name, checked({ ...member, name: `${input.name}.${name}` }, one)];
    }),
  );
}

function readScalar({ name, type, kind, values }: Input, text: string): unknown {
  const trimmed = text.trim();
  const refuse = (wanted: string): never => {
    throw new Error(`${name} must be ${wanted}.`);
  };
  const number = NUMBERS[type];
  if (number) {
    if (!number.form.test(trimmed) || !Number.isFinite(Number(trimmed))) refuse(number.wanted);
    const bits = BITS[type];
    if (bits && BigInt.asIntN(bits, BigInt(trimmed)) !== BigInt(trimmed))
      refuse(`a number that fits into ${bits} bits`);
    return type === 'BigInt' || type === 'Decimal' ? trimmed : Number(trimmed);
  }
  const among = (choices: string[]) =>
    choices.find(one => one === trimmed) ?? choices.find(one => one.toLowerCase() === trimmed.toLowerCase());
  if (type === 'Boolean') return (among(['true', 'false']) ?? refuse('true or false')) === 'true';
  if (kind === 'enum') return among(values) ?? refuse(`one of ${values.join(', ')}`);
  if (type === 'DateTime') {
    const moment = isVersion(trimmed) ? undefined : parseMoment(trimmed);
    if (!moment && parseMoment(`${trimmed}Z`))
      refuse('a time that exists: in your time zone, the clocks skip this one');
    if (!moment) refuse('a time, like 2026-01-31 09:00');
    return /T\d\d:\d\d:.*(Z|[+-]\d\d:\d\d)$/.test(trimmed) ? trimmed : moment;
  }
  const shape = TEXTS[type];
  if (!shape) return text;
  if (!shape.form.test(trimmed) || (type === 'Date' && !parseMoment(trimmed))) refuse(shape.wanted);
  return trimmed;
}
