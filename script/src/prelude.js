// @ts-check
// The first module of every engine: `tx`, `console`, and a clock and random numbers that come from the host.
//
// The host answers these questions at once, with { value } or { error }: "user", "now", "token", "seed", "env", "next",
// { log }, { fallback }, { fail }, { literal }, { later }, { cancel } and { send }. Operations wait in a queue until the
// host resumes the call.
// The host trusts nothing here, so code that tampers with a built-in harms only itself.

/** @typedef {{ text: string, error: Error, resolve(data: unknown): void, reject(error: Error): void }} Operation */
/** @typedef {[kind: "ask" | "done" | "threw", text: string, stack: string, operation: number | undefined]} Step */

const { parse, stringify } = JSON;
/** @type {(question: string) => string | undefined} */
let host;
let isCalled = false;
/** @type {Operation[]} */
let queue = [];
/** The requests and calls of an action that have no answer yet, by number. @type {Map<number, Operation>} */
const started = new Map();
/** The error of each answered operation. @type {(Error | undefined)[]} */
let errors = [];
/** @type {Step | undefined} */
let outcome;
/** The outstanding operations that the call may not leave behind: all but those that a combinator has outrun. @type {Set<Operation>} */
const owed = new Set();
/** Set during the step that follows an outrun operation. @type {{ before: Step | undefined, issued: Operation[] } | undefined} */
let sequel;

for (const name of /** @type {const} */ (["all", "race", "any"])) {
  const combine = /** @type {Function} */ (Promise[name]);
  Object.defineProperty(Promise, name, {
    value(/** @type {unknown} */ promises) {
      return combine.call(this, promises).then(
        (/** @type {unknown} */ value) => {
          // `all` has waited for each of its promises.
          if (name !== "all") owed.clear();
          return value;
        },
        (/** @type {unknown} */ error) => {
          if (name !== "any") owed.clear();
          throw error;
        },
      );
    },
  });
}

/** @param {typeof host} answer */
export function connect(answer) {
  host = answer;
}

/** @param {(argument: unknown, tx: unknown) => unknown} run @param {string} argument @param {boolean} hasInexact */
export function start(run, argument, hasInexact) {
  isCalled = true;
  generator = undefined;
  queue = [];
  errors = [];
  outcome = undefined;
  owed.clear();
  sequel = undefined;
  received = undefined;
  // EACH_RECORD in lib.rs.
  const isEach = argument.startsWith("each");
  const value = parse(isEach ? argument.slice(4) : argument, hasInexact ? noteDigits : undefined);
  finish(isEach ? (records) => migrate(run, /** @type {unknown[]} */ (records)) : run, value);
}

/** @param {(argument: unknown, tx: unknown) => unknown} run @param {unknown[]} records */
async function migrate(run, records) {
  const limited = {};
  for (const name of Object.keys(tx)) {
    const reject = () => {
      throw new Error(`a migration has no tx.${name}: it can use tx.admin, tx.now, tx.token and tx.fail`);
    };
    Object.defineProperty(limited, name, { get: ["admin", "now", "token", "fail"].includes(name) ? () => tx[name] : reject });
  }
  for (const record of records) {
    if (!ask("next")) return;
    await run(record, limited);
  }
}

/** @param {string} text @param {boolean} hasInexact */
export function resume(text, hasInexact) {
  const answer = parse(text, hasInexact ? noteDigits : undefined);
  const operation = /** @type {Operation} */ (answer.number ? started.get(answer.number) : queue.shift());
  const { error, resolve, reject } = operation;
  sequel = owed.delete(operation) ? undefined : { before: outcome, issued: [] };
  started.delete(answer.number);
  errors.push(answer.errors && error);
  if (answer.abort) {
    error.message = answer.abort;
    outcome = threw(error);
  } else if (answer.errors) {
    const [{ message, extensions }] = answer.errors;
    reject(Object.assign(error, { name: "OperationError", message, code: extensions.code, extensions, errors: answer.errors }));
  } else if (answer.unanswered) {
    reject(Object.assign(error, { name: "FetchError", message: answer.unanswered }));
  } else {
    resolve(answer.data);
  }
}

/** @param {unknown[]} unhandled The reasons of rejected promises without a handler. @returns {Step} */
export function next(unhandled) {
  if (outcome?.[0] === "threw") return outcome;
  // What follows from an outrun operation is outrun too, unless the call itself has awaited that one and returned.
  if (sequel && sequel.before === outcome) for (const operation of sequel.issued) owed.delete(operation);
  if (outcome && owed.size) {
    const [{ error }] = owed;
    return threw(Object.assign(error, { message: "it returned before this operation had run: await it" }));
  }
  // The host finishes what an action has outrun.
  const waiting = queue[0] ?? (outcome ? undefined : started.values().next().value);
  if (waiting) return ["ask", waiting.text, "", undefined];
  if (!outcome) return threw(new Error("it awaits a promise that nothing can settle"));
  return unhandled.length ? threw(unhandled[0]) : outcome;
}

/** @param {(argument: unknown, tx: unknown) => unknown} run @param {unknown} argument */
async function finish(run, argument) {
  try {
    const text = encode(await run(argument, tx));
    outcome ??= ["done", text, "", undefined];
  } catch (error) {
    outcome ??= threw(error);
  }
}

/** @param {unknown} error @returns {Step} */
function threw(error) {
  if (!(error instanceof Error)) return ["threw", show(error).toWellFormed(), "", undefined];
  const operation = errors.indexOf(error);
  return ["threw", String(error).toWellFormed(), String(error.stack).toWellFormed(), operation < 0 ? undefined : operation];
}

/** JSON, which would turn some values into null or {} without a word. @param {unknown} value */
function encode(value) {
  return stringify(value, checked) ?? "null";
}

/** @this {Record<string, unknown>} @param {string} key @param {unknown} value */
function checked(key, value) {
  let what;
  const tag = /** @type {any} */ (value)?.[Symbol.toStringTag];
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number" && !Number.isFinite(value)) what = value;
  else if (typeof value === "function") what = "a function";
  else if (value === null && this[key] !== null) what = "an invalid Date";
  else if (value instanceof Promise) what = "a promise, which must be awaited,";
  else if (value instanceof Map || value instanceof Set) what = "a Map or a Set";
  else if (tag === "Headers" || tag === "URLSearchParams" || tag === "ArrayBuffer") what = `an instance of ${tag}`;
  else return received && typeof value === "number" ? withDigits(this, key, value) : value;
  throw new TypeError(`${what} has no JSON form${key ? ` (at "${key}")` : ""}`);
}

/** @param {unknown} value @param {{ errors: number }} shown Ends a cycle of causes. @returns {string} */
function show(value, shown = { errors: 0 }) {
  if (typeof value !== "object") return String(value);
  /** @param {string} _ @param {unknown} each */
  const plain = (_, each) => {
    if (each instanceof Error) return showError(each, shown);
    return each instanceof Map || each instanceof Set ? [...each] : typeof each === "bigint" ? String(each) : each;
  };
  try {
    return value instanceof Error ? showError(value, shown) : stringify(value, plain);
  } catch {
    return Object.prototype.toString.call(value);
  }
}

/** With its properties, its frames in the module, and its causes. @param {Error} error @param {{ errors: number }} shown */
function showError(error, shown) {
  const text = String(error).slice(0, 1000);
  const number = ++shown.errors;
  if (number > 8) return text;
  const own = Object.entries(error).filter(([key]) => !["name", "message", "stack", "cause", "errors"].includes(key));
  const properties = own.length ? ` ${show(Object.fromEntries(own), shown).slice(0, 300)}` : "";
  const frames = String(error.stack).split("\n").filter((frame) => /(at |\()[^<(]+:\d+:\d+\)?$/.test(frame));
  const causes = error instanceof AggregateError ? error.errors.slice(0, 8) : [];
  if (error.cause !== undefined) causes.push(error.cause);
  const chain = causes.map((cause) => `Caused by: ${show(cause, shown)}`);
  return [text + properties, ...frames.slice(0, number === 1 ? 10 : 3), ...chain].join("\n");
}

/** @param {unknown} question */
export function ask(question) {
  if (!isCalled) return askAtTopLevel(question);
  const { value, error } = parse(host(encode(question)) ?? '{ "error": "the call has ended" }');
  if (error !== undefined) throw new Error(error);
  return value;
}

/** Every call starts from what top-level code has left, so nothing there can be unique. @param {unknown} question */
function askAtTopLevel(question) {
  if (question === "now") return "1970-01-01T00:00:00Z";
  if (question === "seed") return [0x243f6a88, 0x13198a2e, 0x299f31d0, 1];
  if (Object.hasOwn(Object(question), "fallback")) return false;
  throw new Error("top-level code has no secure random numbers, since all calls would share them: draw them inside a function");
}

/** @param {boolean} isAdmin @param {unknown} document @param {unknown} variables */
function operate(isAdmin, document, variables) {
  if (typeof document !== "string") throw new TypeError("an operation is a string of GraphQL");
  // Made here, so that its stack has the line that issued the operation.
  const error = new Error();
  const text = encode({ document, variables, isAdmin });
  return new Promise((resolve, reject) => queue.push(owe({ text, error, resolve, reject })));
}

/** @param {Operation} operation */
function owe(operation) {
  owed.add(operation);
  sequel?.issued.push(operation);
  return operation;
}

/** Starts a request or a call of an action. @param {unknown} question @param {(data: any) => unknown} wrap */
function begin(question, wrap) {
  const error = new Error();
  const number = ask(question);
  return new Promise((resolve, reject) => started.set(number, owe({ text: "wait", error, resolve: (data) => resolve(wrap(data)), reject })));
}

/** A text may have been cut inside a character. @param {unknown} value */
function wellFormed(value) {
  return typeof value === "string" ? value.toWellFormed() : value;
}

/** @param {unknown} name */
function checkName(name) {
  if (typeof name === "function") throw new TypeError(`give an export by its name, as the string "${name.name}"`);
}

const { outgoing, methods: providerTx } = providerMethods(ask);

/** @type {Record<string, any>} */
const tx = {
  ...providerTx,
  ...actionMethods(begin, outgoing),
  get env() {
    return ask("env");
  },
  run: (/** @type {unknown} */ document, /** @type {unknown} */ variables) => operate(false, document, variables),
  admin: (/** @type {unknown} */ document, /** @type {unknown} */ variables) => operate(true, document, variables),
  get user() {
    return ask("user");
  },
  get now() {
    return ask("now");
  },
  token: () => ask("token"),
  /** @param {unknown} reason @param {unknown} message */
  fail(reason, message) {
    try {
      ask({ fail: { reason: wellFormed(reason), message: wellFormed(message) } });
    } finally {
      // Whatever was thrown before the host had the question, this one ends the call.
      host('{"fail":{}}');
    }
  },
  /** @param {unknown} name @param {unknown} argument @param {unknown} when */
  later(name, argument, when) {
    checkName(name);
    const isLikeDelay = arguments.length === 2 && typeof argument === "string" && /^PT?\d[\d.DHMSTW]*$/.test(argument);
    // A text that the module does not have as a literal is data.
    if (isLikeDelay && ask({ literal: argument })) {
      throw new TypeError("tx.later: the delay is the third argument, after that of the job");
    }
    ask({ later: { name, argument, when } });
  },
  cancel: (/** @type {unknown} */ key) => void ask({ cancel: { key } }),
  /** @param {unknown} destination @param {{ then?: unknown, onGiveUp?: unknown } | null} request */
  send(destination, request = {}) {
    checkName(request?.then);
    checkName(request?.onGiveUp);
    ask({ send: outgoing("tx.send", destination, request) });
  },
};

/** @param {string} level */
const logger = (level) => (/** @type {unknown[]} */ ...values) => {
  if (isCalled) ask({ log: { level, text: values.map((value) => show(value)).join(" ").slice(0, 2000).toWellFormed() } });
};
const info = logger("INFO");
Object.assign(globalThis, { console: { log: info, info, debug: info, warn: logger("WARN"), error: logger("ERROR") } });

/** @type {(() => number) | undefined} */
let generator;
const { random } = Math;
Math.random = () => (generator ??= seeded(ask("seed")))();

/** The generator sfc32. Only a planted bug gives no seed. @param {[number, number, number, number] | null} seed */
function seeded(seed) {
  if (!seed) return random;
  let [a, b, c, count] = seed;
  const next = () => {
    const sum = (a + b + count++) | 0;
    [a, b, c] = [b ^ (b >>> 9), (c + (c << 3)) | 0, (((c << 21) | (c >>> 11)) + sum) | 0];
    return sum >>> 0;
  };
  return () => ((next() >>> 5) * 2 ** 26 + (next() >>> 6)) / 2 ** 53;
}

const NativeDate = Date;
Object.assign(globalThis, { Date: utcDate() });

/** A Date whose clock is the transaction's, and whose time zone is UTC on every machine. */
function utcDate() {
  /** @type {Record<string, any>} */
  const methods = NativeDate.prototype;
  for (const part of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes", "Seconds", "Milliseconds"]) {
    methods[`get${part}`] = methods[`getUTC${part}`];
    if (part !== "Day") methods[`set${part}`] = methods[`setUTC${part}`];
  }
  delete methods.getYear;
  delete methods.setYear;
  methods.getTimezoneOffset = () => 0;
  for (const [name, form] of [["", "$1 $3 $2 $4 $5+0000"], ["Date", "$1 $3 $2 $4"], ["Time", "$5+0000"]]) {
    methods[`to${name}String`] = function () {
      return this.toUTCString().replace(/(\w+), (\d+) (\w+) (\S+) (.*)/, form);
    };
  }
  const now = () => NativeDate.parse(tx.now);
  const parseUtc = (/** @type {unknown} */ value) => {
    const text = String(value).trim();
    const isUtcOrZoned = /^[+-]?\d{4,6}(-\d\d){0,2}$|\dZ$|\b(GMT|UTC?|[ECMP][SD]T|Z)\b|\d:\d\d.*[+-]\d\d/i.test(text);
    return NativeDate.parse(isUtcOrZoned ? text : text + (/\dT\d/.test(text) ? "Z" : " UTC"));
  };
  /** @param {[any, any]} parts @returns {unknown} */
  function Date(...parts) {
    if (!new.target) return String(new NativeDate(now()));
    const [first] = parts;
    const time = !parts.length ? now() : parts.length > 1 ? NativeDate.UTC(...parts) : typeof first === "string" ? parseUtc(first) : first;
    return Reflect.construct(NativeDate, [time], new.target);
  }
  return (methods.constructor = Object.assign(Date, { prototype: methods, now, parse: parseUtc, UTC: NativeDate.UTC }));
}
