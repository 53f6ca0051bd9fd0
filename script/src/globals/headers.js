// @ts-check
// `Headers`.
import { tag } from "./index.js";

export class Headers {
  /** By name, in lower case. @type {Map<string, string[]>} */
  #values = new Map();

  /** @param {any} init */
  constructor(init = []) {
    if (Object(init) !== init) throw new TypeError("headers are an object, or a list of pairs");
    for (const pair of init[Symbol.iterator] ? init : Object.entries(init)) {
      const items = Object(pair) === pair ? [...pair] : [];
      if (items.length !== 2) throw new TypeError("each header must be a pair of a name and a value");
      this.append(items[0], items[1]);
    }
  }

  /** @param {unknown} name @param {unknown} value */
  append(name, value) {
    const values = this.#values.get(toName(name));
    if (values) values.push(toValue(value));
    else this.set(name, value);
  }

  /** @param {unknown} name */
  delete(name) {
    this.#values.delete(toName(name));
  }

  /** @param {unknown} name */
  get(name) {
    return this.#values.get(toName(name))?.join(", ") ?? null;
  }

  getSetCookie() {
    return [...(this.#values.get("set-cookie") ?? [])];
  }

  /** @param {unknown} name */
  has(name) {
    return this.#values.has(toName(name));
  }

  /** @param {unknown} name @param {unknown} value */
  set(name, value) {
    this.#values.set(toName(name), [toValue(value)]);
  }

  /** @param {(value: string, name: string, headers: this) => void} visit @param {unknown} [receiver] */
  forEach(visit, receiver) {
    for (const [name, value] of this) visit.call(receiver, value, name, this);
  }

  *entries() {
    for (const [name, values] of [...this.#values].sort(([one], [other]) => (one < other ? -1 : 1))) {
      for (const value of name === "set-cookie" ? values : [values.join(", ")]) yield [name, value];
    }
  }

  *keys() {
    for (const [name] of this) yield name;
  }

  *values() {
    for (const [, value] of this) yield value;
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}

tag({ Headers });

/** @param {unknown} name */
function toName(name) {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(`${name}`)) throw new TypeError(`"${name}" is not the name of a header`);
  return `${name}`.toLowerCase();
}

/** @param {unknown} value */
function toValue(value) {
  const text = `${value}`.replace(/^[\t\n\r ]+|(?<![\t\n\r ])[\t\n\r ]+$/g, "");
  if (/[\0\n\r\u0100-\uffff]/.test(text)) throw new TypeError("the value of a header has a line break, or a character outside Latin-1");
  return text;
}
