// @ts-check
// `structuredClone`.
import { DOMException } from "./index.js";

/** @type {Record<string, ErrorConstructor>} */
const ERRORS = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
const BOXES = [Boolean, Number, String, BigInt];
/** The tags of objects whose state is not in their properties. */
const OPAQUE = /^(Promise|Symbol|Weak(Map|Set)|(Async)?Generator|.* Iterator|URL(SearchParams)?|Headers|CryptoKey|Text(En|De)coder|Abort\w+|Intl\..*)$/;

/** @param {unknown} value @param {{ transfer?: Iterable<unknown> } | null} [options] */
export function structuredClone(value, options) {
  if (!arguments.length) throw new TypeError("structuredClone needs a value");
  const transferred = [...(options?.transfer ?? [])].map((each) => (each instanceof ArrayBuffer ? each : refuse("only an ArrayBuffer can be transferred")));
  const copy = clone(value, new Map());
  for (const buffer of transferred) buffer.transfer(0);
  return copy;
}

/** @param {any} value @param {Map<unknown, unknown>} copies @returns {any} */
function clone(value, copies) {
  if (typeof value === "function" || typeof value === "symbol") refuse(`a ${typeof value} cannot be cloned`);
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const isPlain = Object.getPrototypeOf(value) === Object.prototype;
  const builtIn = Array.isArray(value) || isPlain ? undefined : cloneBuiltIn(value, copies);
  const copy = builtIn ?? (Array.isArray(value) ? new Array(value.length) : {});
  copies.set(value, copy);
  if (!builtIn) {
    for (const key of Object.keys(value)) {
      const each = clone(value[key], copies);
      // An assignment to `__proto__` would change the prototype.
      if (key in copy) Object.defineProperty(copy, key, { value: each, writable: true, enumerable: true, configurable: true });
      else copy[key] = each;
    }
  } else if (value instanceof Map) {
    for (const [key, each] of [...value]) copy.set(clone(key, copies), clone(each, copies));
  } else if (value instanceof Set) {
    for (const each of [...value]) copy.add(clone(each, copies));
  } else if (value instanceof Error && Object.hasOwn(value, "cause")) {
    Object.defineProperty(copy, "cause", { value: clone(value.cause, copies), writable: true, configurable: true });
  }
  return copy;
}

/** A copy without its members, or nothing for an object of the module's own class. @param {any} value @param {Map<unknown, unknown>} copies */
function cloneBuiltIn(value, copies) {
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof Date) return new Date(value.getTime());
  if (value instanceof RegExp) return new RegExp(value.source, value.flags);
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (value instanceof DataView) return new DataView(clone(value.buffer, copies), value.byteOffset, value.byteLength);
  if (value instanceof DOMException) return new DOMException(value.message, value.name);
  if (value instanceof Error) {
    const error = new (Object.hasOwn(ERRORS, value.name) ? ERRORS[value.name] : Error)(value.message);
    return Object.defineProperty(error, "stack", { value: value.stack, writable: true, configurable: true });
  }
  if (BOXES.some((box) => value instanceof box)) return Object(value.valueOf());
  const name = value[Symbol.toStringTag];
  if (ArrayBuffer.isView(value)) {
    return new (Reflect.get(globalThis, name))(clone(value.buffer, copies), value.byteOffset, Reflect.get(value, "length"));
  }
  if (OPAQUE.test(name) || value instanceof SharedArrayBuffer) refuse(`a ${name} cannot be cloned`);
}

/** @param {string} message @returns {never} */
function refuse(message) {
  throw new DOMException(message, "DataCloneError");
}
