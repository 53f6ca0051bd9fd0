// @ts-check
// `URL` and `URLSearchParams`.
import { TextDecoder } from "./encoding.js";
import { charge, native, tag, toText } from "./index.js";

const PARTS = ["href", "protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"];
const SCHEMES_WITH_ORIGIN = ["http:", "https:", "ws:", "wss:", "ftp:"];

/** Gives parameters a new query, and the function to tell of their changes. @type {(parameters: URLSearchParams, query: string, onChange: () => void) => void} */
let attach;

export class URLSearchParams {
  /** @type {[string, string][]} */
  #pairs = [];
  /** @type {(() => void) | undefined} */
  #onChange;

  static {
    attach = (parameters, query, onChange) => {
      parameters.#pairs = parseQuery(query);
      parameters.#onChange = onChange;
    };
  }

  /** @param {any} init */
  constructor(init = "") {
    if (Object(init) !== init) {
      this.#pairs = parseQuery(toText(init));
      return;
    }
    for (const pair of init[Symbol.iterator] ? init : Object.entries(init)) {
      const items = Object(pair) === pair ? [...pair] : [];
      if (items.length !== 2) throw new TypeError("each parameter must be a pair of a name and a value");
      this.#pairs.push([toText(items[0]), toText(items[1])]);
    }
  }

  get size() {
    return this.#pairs.length;
  }

  /** @param {unknown} name @param {unknown} value */
  append(name, value) {
    this.#pairs.push([toText(name), toText(value)]);
    this.#onChange?.();
  }

  /** @param {unknown} name @param {unknown} [value] */
  delete(name, value) {
    const matches = matcher(name, value);
    this.#pairs = this.#pairs.filter((pair) => !matches(pair));
    this.#onChange?.();
  }

  /** @param {unknown} name */
  get(name) {
    return this.#pairs.find(matcher(name))?.[1] ?? null;
  }

  /** @param {unknown} name */
  getAll(name) {
    return this.#pairs.filter(matcher(name)).map(([, value]) => value);
  }

  /** @param {unknown} name @param {unknown} [value] */
  has(name, value) {
    return this.#pairs.some(matcher(name, value));
  }

  /** @param {unknown} name @param {unknown} value */
  set(name, value) {
    const matches = matcher(name);
    const first = this.#pairs.find(matches);
    if (!first) return this.append(name, value);
    first[1] = toText(value);
    this.#pairs = this.#pairs.filter((pair) => pair === first || !matches(pair));
    this.#onChange?.();
  }

  sort() {
    this.#pairs.sort(([one], [other]) => (one < other ? -1 : one > other ? 1 : 0));
    this.#onChange?.();
  }

  /** @param {(value: string, name: string, parameters: this) => void} visit @param {unknown} [receiver] */
  forEach(visit, receiver) {
    for (const [name, value] of this) visit.call(receiver, value, name, this);
  }

  *entries() {
    for (let at = 0; at < this.#pairs.length; at++) yield [...this.#pairs[at]];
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

  toString() {
    return this.#pairs.map(([name, value]) => `${encode(name)}=${encode(value)}`).join("&");
  }
}

export class URL {
  /** In the order of `PARTS`. @type {string[]} */
  #parts;
  /** @type {URLSearchParams | undefined} */
  #parameters;
  /** The parameters have changed, and the parts do not have their query yet. */
  #isStale = false;

  static {
    for (const name of PARTS) {
      Object.defineProperty(this.prototype, name, {
        configurable: true,
        enumerable: true,
        /** @this {URL} */
        get() {
          return this.#part(name);
        },
        /** @this {URL} @param {unknown} value */
        set(value) {
          if (name === "href") this.#replace(parseOrThrow(value));
          // The parser would look for a path's first slash before it drops tabs and line breaks.
          else this.#change(name, name === "pathname" ? toText(value).replace(/[\t\n\r]/g, "") : toText(value));
          if (name === "href" || name === "search") this.#attach();
        },
      });
    }
  }

  /** @param {unknown} url @param {unknown} [base] */
  constructor(url, base) {
    this.#parts = parseOrThrow(url, base);
  }

  /** @param {unknown} url @param {unknown} [base] */
  static canParse(url, base) {
    return parse(url, base) !== undefined;
  }

  /** @param {unknown} url @param {unknown} [base] @returns {URL | null} */
  static parse(url, base) {
    return parse(url, base) ? new URL(url, base) : null;
  }

  /** @returns {string} */
  get origin() {
    const inner = this.#part("protocol") === "blob:" && /^https?:/i.test(this.#part("pathname"));
    const url = inner ? URL.parse(this.#part("pathname")) : this;
    return url && SCHEMES_WITH_ORIGIN.includes(url.#part("protocol")) ? `${url.#part("protocol")}//${url.#part("host")}` : "null";
  }

  get searchParams() {
    if (!this.#parameters) {
      this.#parameters = new URLSearchParams();
      this.#attach();
    }
    return this.#parameters;
  }

  toString() {
    return this.#part("href");
  }

  toJSON() {
    return this.#part("href");
  }

  /** @param {string} name */
  #part(name) {
    if (this.#isStale) {
      this.#isStale = false;
      this.#change("search", String(this.#parameters));
    }
    return this.#parts[PARTS.indexOf(name)];
  }

  /** @param {string} name @param {string} value */
  #change(name, value) {
    charge(this.#part("href").length + value.length);
    this.#parts = native("changeUrl", this.#part("href"), name, value) ?? this.#parts;
  }

  /** @param {string[]} parts */
  #replace(parts) {
    this.#parts = parts;
    this.#isStale = false;
  }

  #attach() {
    if (!this.#parameters) return;
    attach(this.#parameters, this.#part("search"), () => {
      this.#isStale = true;
    });
  }
}

tag({ URL, URLSearchParams });

/** @param {unknown} url @param {unknown} [base] @returns {string[] | undefined} */
function parse(url, base) {
  const texts = base === undefined ? [toText(url)] : [toText(url), toText(base)];
  charge(texts[0].length + (texts[1]?.length ?? 0));
  return native("parseUrl", ...texts);
}

/** @param {unknown} url @param {unknown} [base] */
function parseOrThrow(url, base) {
  const parts = parse(url, base);
  if (!parts) throw Object.assign(new TypeError("Invalid URL"), { code: "ERR_INVALID_URL" });
  return parts;
}

/** @param {unknown} name @param {unknown} [value] @returns {(pair: [string, string]) => boolean} */
function matcher(name, value) {
  const wantedName = toText(name);
  const wantedValue = value === undefined ? undefined : toText(value);
  return (pair) => pair[0] === wantedName && (wantedValue === undefined || pair[1] === wantedValue);
}

/** @param {string} query @returns {[string, string][]} */
function parseQuery(query) {
  const pairs = query.slice(query[0] === "?" ? 1 : 0).replaceAll("+", " ").split("&").filter(Boolean);
  return pairs.map((pair) => {
    const at = pair.indexOf("=");
    return at < 0 ? [decode(pair), ""] : [decode(pair.slice(0, at)), decode(pair.slice(at + 1))];
  });
}

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    return text.replace(/(?:%[\da-f]{2})+/gi, (run) => decoder.decode(Uint8Array.fromHex(run.replaceAll("%", ""))));
  }
}

/** @param {string} text */
function encode(text) {
  const escape = (/** @type {string} */ found) => (found === "%20" ? "+" : `%${found.charCodeAt(0).toString(16).toUpperCase()}`);
  return encodeURIComponent(text).replace(/[!'()~]|%20/g, escape);
}
