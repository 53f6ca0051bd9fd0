//! The values of variables and arguments, and their literals in other languages. A number keeps all its digits.

import { type GraphQLInputType, getNullableType, isInputObjectType, isListType, Kind, type ValueNode } from 'graphql';

/** A number that a double would write differently. */
export class Digits {
  constructor(readonly text: string) {}
}

export type Value = null | boolean | number | string | Digits | Value[] | Members;
export interface Members {
  [name: string]: Value;
}

export const isMembers = (value: Value | undefined): value is Members =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Digits);

const numberOf = (text: string): number | Digits => (String(Number(text)) === text ? Number(text) : new Digits(text));

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Fails as `JSON.parse` does. */
export function parseValue(json: string): Value {
  JSON.parse(json);
  // Numbers pass the parser as their positions in this list.
  const numbers: string[] = [];
  const marked = json.replace(STRING_OR_NUMBER, token =>
    token.startsWith('"') ? token : `${numbers.push(token) - 1}`,
  );
  return JSON.parse(marked, (_, value) => (typeof value === 'number' ? numberOf(numbers[value] as string) : value));
}

/** Undefined for a variable without a value. */
export function valueOfNode(node: ValueNode, variables: Members): Value | undefined {
  switch (node.kind) {
    case Kind.VARIABLE:
      return Object.hasOwn(variables, node.name.value) ? variables[node.name.value] : undefined;
    case Kind.NULL:
      return null;
    case Kind.INT:
    case Kind.FLOAT:
      return numberOf(node.value);
    case Kind.LIST:
      return node.values.map(one => valueOfNode(one, variables) ?? null);
    case Kind.OBJECT:
      return membersOf(node.fields.map(field => [field.name.value, valueOfNode(field.value, variables)]));
    default:
      return node.value;
  }
}

/** An object of the entries that have a value. */
export const membersOf = (entries: [string, Value | undefined][]): Members =>
  Object.fromEntries(entries.filter((entry): entry is [string, Value] => entry[1] !== undefined));

/** The same value in the form of its type: a list where one is meant, and long numbers as the strings that it accepts. */
export function typed(value: Value, type: GraphQLInputType | undefined): Value {
  const inner = type && getNullableType(type);
  if (value === null || !inner) return value;
  if (isListType(inner)) return (Array.isArray(value) ? value : [value]).map(one => typed(one, inner.ofType));
  if (isInputObjectType(inner) && isMembers(value))
    return membersOf(Object.entries(value).map(([name, one]) => [name, typed(one, inner.getFields()[name]?.type)]));
  if (!(value instanceof Digits) || inner.name === 'JSON') return value;
  return inner.name === 'Int' || inner.name === 'Float' ? Number(value.text) : value.text;
}

/** Whether a double cannot hold one of its numbers. */
export function isRounded(value: Value): boolean {
  if (value instanceof Digits) return value.text.replace(/[eE].*|\D/g, '').replace(/^0+|0+$/g, '').length > 15;
  return typeof value === 'object' && value !== null && Object.values(value).some(isRounded);
}

/** How a language writes literals. */
export interface Notation {
  word(value: null | boolean): string;
  string(text: string): string;
  key(name: string): string;
  /** Between braces and their content, on one line. */
  padding: string;
  indent: string;
}

export const JAVASCRIPT: Notation = {
  word: String,
  string: text => `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'")}'`,
  // As a plain key, `__proto__` would set the prototype.
  key: name => (name === '__proto__' ? "['__proto__']" : /^[A-Za-z_]\w*$/.test(name) ? name : JAVASCRIPT.string(name)),
  padding: ' ',
  indent: '  ',
};

export const PYTHON: Notation = {
  word: value => (value === null ? 'None' : value ? 'True' : 'False'),
  string: text => JSON.stringify(text),
  key: name => JSON.stringify(name),
  padding: '',
  indent: '    ',
};

const LINE_CHARS_MAX = 72;

/** A literal on one line if it fits, otherwise with a line for each member. */
export function literal(value: Value, notation: Notation, indent = ''): string {
  if (value === null || typeof value === 'boolean') return notation.word(value);
  if (typeof value === 'string') return notation.string(value);
  if (typeof value === 'number') return String(value);
  if (value instanceof Digits) return value.text;
  const inner = indent + notation.indent;
  const [open, close, padding] = Array.isArray(value) ? ['[', ']', ''] : ['{', '}', notation.padding];
  const items = Array.isArray(value)
    ? value.map(one => literal(one, notation, inner))
    : Object.entries(value).map(([name, one]) => `${notation.key(name)}: ${literal(one, notation, inner)}`);
  const line = items.join(', ');
  if (items.length === 0) return `${open}${close}`;
  if (line.length + indent.length <= LINE_CHARS_MAX && !line.includes('\n'))
    return `${open}${padding}${line}${padding}${close}`;
  return `${open}\n${items.map(item => `${inner}${item},\n`).join('')}${indent}${close}`;
}

export function json(value: Value): string {
  if (value instanceof Digits) return value.text;
  if (Array.isArray(value)) return `[${value.map(json).join(',')}]`;
  if (!isMembers(value)) return JSON.stringify(value);
  const members = Object.entries(value).map(([name, one]) => `${JSON.stringify(name)}:${json(one)}`);
  return `{${members.join(',')}}`;
}
