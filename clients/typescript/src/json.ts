// JSON whose long numbers keep their digits when they are written back.
// Invariant: parsed values are ordinary numbers. The digits are kept beside the object or array that holds them.
// A random marker is drawn only for a number that needs it, because Next.js forbids random numbers while it prerenders.

import { randomKey } from './platform.js';

const LONG_NUMBER = /[:,[]-?[\d.]{16}/;
/** Strings are matched too, so that digits within them are skipped. */
const STRING_OR_LONG_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.]{15,}(?:[eE][+-]?\d+)?/g;

const digits = new WeakMap<object, Map<string, string>>();

export function parse(text: string): unknown {
  if (!LONG_NUMBER.test(text)) return JSON.parse(text);
  // Random, so that no string in the data starts with it.
  let marker = '';
  const marked = text.replace(STRING_OR_LONG_NUMBER, token => {
    if (token.startsWith('"') || String(Number(token)) === token) return token;
    marker ||= randomKey();
    return `"${marker}${token}"`;
  });
  if (!marker) return JSON.parse(text);
  return JSON.parse(marked, function (this: object, name, value) {
    if (typeof value !== 'string' || !value.startsWith(marker)) return value;
    const number = value.slice(marker.length);
    digits.set(this, (digits.get(this) ?? new Map()).set(name, number));
    return Number(number);
  });
}

/** A `bigint` becomes a string, which is the form of the scalar `BigInt`. */
export function stringify(value: unknown, arrange = (member: unknown) => member): string {
  let marker = '';
  const text = JSON.stringify(value, function (this: object, name, member) {
    if (typeof member !== 'number') return typeof member === 'bigint' ? String(member) : arrange(member);
    // JSON would turn it into null, which clears a field.
    if (!Number.isFinite(member)) throw new TypeError(`"${name}" is ${member}.`);
    const read = digits.get(this)?.get(name);
    if (read === undefined || Number(read) !== member) return member;
    marker ||= randomKey();
    return marker + read;
  });
  return marker ? text.replace(new RegExp(`"${marker}([^"]+)"`, 'g'), '$1') : text;
}

/** One text for equal values, in whatever order their members were written. */
export function canonical(value: unknown): string {
  return stringify(value, member => {
    if (!member || typeof member !== 'object' || Array.isArray(member)) return member;
    const sorted = Object.fromEntries(Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)));
    return digits.has(member) ? member : sorted;
  });
}
