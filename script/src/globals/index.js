// @ts-check
// Defines the web's globals, `Intl` and the `toLocale…` methods. Each loads its file on first use.

/** An operation of mod.rs. Strings must be well formed. @type {(operation: string, ...values: unknown[]) => any} */
export let native;
/** A question to the host. @type {(question: unknown) => any} */
export let ask;

const { defineProperty } = Reflect;
/** @type {new (message: string, name: string) => Error} */
export const DOMException = Reflect.get(globalThis, "DOMException");

const GLOBALS = {
  "clone.js": ["structuredClone"],
  "crypto.js": ["crypto", "CryptoKey"],
  "encoding.js": ["TextDecoder", "TextEncoder"],
  "events.js": ["AbortController", "AbortSignal", "CustomEvent", "Event", "EventTarget"],
  "headers.js": ["Headers"],
  "url.js": ["URL", "URLSearchParams"],
};
const INTL = {
  "collator.js": ["Collator"],
  "date-time-format.js": ["DateTimeFormat"],
  "locale.js": ["Locale", "getCanonicalLocales", "supportedValuesOf"],
  "number-format.js": ["NumberFormat"],
  "phrases.js": ["ListFormat", "RelativeTimeFormat"],
  "plural-rules.js": ["PluralRules"],
};

/** The exports of each file that has run. @type {Record<string, Record<string, any>>} */
const loaded = { "index.js": {} };

/** @param {typeof native} operate @param {typeof ask} askHost */
export function install(operate, askHost) {
  // Code can import this file, and must not be able to free the native function.
  native ??= operate;
  ask ??= askHost;
  const intl = Object.defineProperty({}, Symbol.toStringTag, { value: "Intl", configurable: true });
  defineLazily(globalThis, GLOBALS);
  defineLazily(intl, INTL);
  define(globalThis, "Intl", intl);
  define(globalThis, "self", globalThis);
  defineMethods(Date.prototype, "date-time-format.js", ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]);
  defineMethods(Number.prototype, "number-format.js", ["toLocaleString"]);
  defineMethods(BigInt.prototype, "number-format.js", ["toLocaleString"]);
  defineMethods(String.prototype, "collator.js", ["localeCompare"]);
  defineMethods(String.prototype, "case.js", ["toLocaleLowerCase", "toLocaleUpperCase"]);
  defineMethods(Array.prototype, "locale.js", ["toLocaleString"]);
  defineMethods(Object.getPrototypeOf(Uint8Array.prototype), "locale.js", ["toLocaleString"]);
}

/** Counts native work as turns of a loop. It comes before that work, so that a limit prevents it. @param {number} turns */
export function charge(turns) {
  while (turns-- >= 1);
}

/** Gives classes their names in `Object.prototype.toString`. @param {Record<string, Function>} classes */
export function tag(classes, prefix = "") {
  for (const [name, { prototype }] of Object.entries(classes)) {
    defineProperty(prototype, Symbol.toStringTag, { value: prefix + name, configurable: true });
  }
}

/** A value as the web's functions read a text. @param {unknown} value */
export function toText(value) {
  return `${value}`.toWellFormed();
}

/** `this` of a method of strings, as a text. @param {unknown} value */
export function receiver(value) {
  if (value === undefined || value === null) throw new TypeError(`a method of strings was called on ${value}`);
  return `${value}`;
}

/** @param {string} file */
function load(file) {
  for (const imported of native("imports", file)) loaded[imported] ?? load(imported);
  return (loaded[file] = native("evaluate", file));
}

/** @param {object} target @param {string} name @param {unknown} value */
function define(target, name, value) {
  defineProperty(target, name, { value, writable: true, configurable: true });
  return value;
}

/** @param {object} target @param {Record<string, string[]>} files */
function defineLazily(target, files) {
  for (const [file, names] of Object.entries(files)) {
    for (const name of names) {
      defineProperty(target, name, {
        configurable: true,
        get: () => define(target, name, (loaded[file] ?? load(file))[name]),
        set(value) {
          define(this, name, value);
        },
      });
    }
  }
}

/** Each method calls the file's export of its name, with `this` first. @param {object} prototype @param {string} file @param {string[]} names */
function defineMethods(prototype, file, names) {
  for (const name of names) {
    const methods = {
      /** @param {unknown} first @param {unknown} second @param {unknown} third */
      [name](first, second, third) {
        return (loaded[file] ?? load(file))[name](this, first, second, third);
      },
    };
    define(prototype, name, methods[name]);
  }
}
