// Draws for the web's globals.

const TEXT = [..."aZ09 +&=%?#/\\:@~'!*\t\"<é€🌿\ufeff", "\ud83c", "%41", "%c3%a9", "%ff", "%e2%82", "%2"];
const BYTES = [0, 0x41, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbb, 0xbf, 0xc0, 0xc2, 0xe0, 0xe2, 0xed, 0xef, 0xf0, 0xf4, 0xf5, 0xff];
const HASHES = ["SHA-1", "SHA-256", "sha-384", "SHA-512"];
const HOSTS = ["example.com", "EXAMPLE.com.", "bücher.example", "faß.example", "例え.example", "xn--bcher-kva.example", "xn--a.ß", "0xc0.0.2.1", "192.0.2.256", "[2001:DB8:0::1]", "[1::2::3]", "a b", "a%41", ""];
const PATH = [..."ab/./ é🌿\\%;=@:\t{`", "..", "%2e", "%20"];
const URL_PARTS = ["href", "origin", "protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"];

const partsOf = (url) => [...URL_PARTS.map((name) => url[name]), [...url.searchParams]].map(escaped);
/** JSON cannot carry half of a surrogate pair to every reader. */
const escaped = (value) => JSON.stringify(value);
const bytesOf = (buffer) => [...new Uint8Array(buffer)];

export function urls({ pick, text }) {
  const scheme = pick(["http://", "HTTPS://", " ws:", "ftp://", "app://", "//", "blob:https://"]);
  const absolute = scheme + pick(["", "", "ann@", "a:p@ss@"]) + pick(HOSTS) + pick(["", "", ":80", ":443", ":08080", ":65536", ":"]);
  const input = `${pick([absolute, absolute, "a", "..", "mailto:a"])}/${text(6, PATH)}x${pick(["", "?", "#", `?${text(4, TEXT)}x`])}`;
  const base = pick([undefined, "https://example.com/a/b?c#d", "no base"]);
  return [[input, base], () => [URL.canParse(input, base), partsOf(new URL(input, base))]];
}

export function urlChanges({ list, pick, text }) {
  const values = {
    protocol: () => pick(["http", "wss:", "app", "1"]),
    username: () => text(3, TEXT),
    password: () => text(3, TEXT),
    host: () => (pick(HOSTS.slice(0, 6)) + pick(["", ":1", ":443"])),
    hostname: () => pick(HOSTS),
    port: () => pick(["", "80", "443", "81a", "65536"]),
    pathname: () => `${text(5, PATH)}x`,
    search: () => text(5, TEXT.filter((each) => each !== "\t")),
    hash: () => text(3, TEXT.filter((each) => each !== "\t")),
    href: () => "http://example.org/?z=1",
  };
  const changes = list(3, () => pick(Object.keys(values))).map((name) => [name, values[name]()]);
  const run = () => {
    const url = new URL("https://example.com:8/a?b=c#d");
    const { searchParams } = url;
    for (const [name, value] of changes) url[name] = value;
    const before = partsOf(url);
    searchParams.append("e", "f g");
    return [before, url];
  };
  return [changes, run];
}

export function searchParameters({ list, pick, text }) {
  // Node misreads a query that has both a bad escape and a character outside ASCII.
  const query = text(8, pick([TEXT.filter((each) => each < "\x80"), TEXT.filter((each) => !each.includes("%"))]));
  const init = pick([query, { a: text(3, TEXT), b: 1 }, [["b", query], ["a", "1"], ["b", "2"]], [["a"]]]);
  const calls = list(5, () => [pick(["append", "set", "delete", "get", "getAll", "has", "sort"]), pick(["a", "b", "é "]), text(3, TEXT)]);
  const run = () => {
    const parameters = new URLSearchParams(init);
    const answers = calls.map(([method, ...values]) => parameters[method](...values));
    return [answers, [...parameters], parameters.size, `${parameters}`];
  };
  return [[init, calls], run];
}

export function encoding({ below, text }) {
  const [input, room] = [text(6, TEXT), below(10)];
  const destination = new Uint8Array(room);
  return [[input, room], () => [[...new TextEncoder().encode(input)], new TextEncoder().encodeInto(input, destination), [...destination]]];
}

export function decoding({ below, list, options, pick }) {
  const bytes = list(6, () => pick([[pick(BYTES)], [0xef, 0xbb, 0xbf], [0xf0, 0x9f, 0x8c, 0xbf], [0xc3, 0xa9]])).flat();
  const [at, chosen] = [below(bytes.length + 1), options(30, { fatal: [true], ignoreBOM: [true] })];
  // Against the standard, Node drops a byte order mark that follows a split first character. edges.js has that case.
  const isMarkNext = [1, 2, 3, 4].some((start) => start >= at && `${bytes.slice(start, start + 3)}` === "239,187,191");
  const cut = bytes[0] >= 0xc2 && isMarkNext && !chosen.ignoreBOM ? 0 : at;
  const run = () => {
    const [decoder, all] = [new TextDecoder("utf8", chosen), new Uint8Array([0, ...bytes])];
    return [decoder.decode(all.subarray(1, cut + 1), { stream: true }) + decoder.decode(new DataView(all.buffer, cut + 1)), decoder.decode()];
  };
  return [[bytes, cut, chosen], run];
}

export function base64({ pick, text }) {
  const [name, input] = [pick(["atob", "btoa"]), text(8, [..."aQ9+/aQ9+/ -é€"]) + pick(["", "", "=", "=="])];
  return [[name, input], () => globalThis[name](input)];
}

export function hashes({ below, list, pick }) {
  const [hash, key, data] = [pick(HASHES), [1, ...list(200, () => below(256))], list(300, () => below(256))];
  const run = async () => {
    const { subtle } = crypto;
    const imported = await subtle.importKey("raw", new Uint8Array(key), { name: "HMAC", hash }, true, ["sign", "verify"]);
    const signature = await subtle.sign("HMAC", imported, new Uint8Array(data));
    const verdicts = [data, [...data, 0]].map((each) => subtle.verify("HMAC", imported, signature, new Uint8Array(each)));
    const digest = await subtle.digest({ name: hash }, new Uint8Array(data).buffer);
    return [bytesOf(digest), bytesOf(signature), await Promise.all(verdicts), imported.algorithm, await subtle.exportKey("jwk", imported)];
  };
  return [[hash, key, data], run];
}

export function headers({ list, pick, text }) {
  const name = () => pick(["A", "a", "b", "Set-Cookie", "set-cookie", "X-y", "X-y", "a b"]);
  const calls = list(5, () => [pick(["append", "append", "set", "delete", "get", "has"]), name(), text(3, [..."ab ab \té,€\n"])]);
  const run = () => {
    const made = new Headers({ B: " 1 " });
    return [calls.map(([method, ...values]) => made[method](...values)), [...new Headers(made)], made.getSetCookie()];
  };
  return [calls, run];
}

export function events({ list, options, pick }) {
  const calls = list(8, () => [pick(["add", "add", "remove", "dispatch", "abort"]), pick([0, 1, 2]), options(30, { once: [true] })]);
  const run = () => {
    const [target, controller, log] = [new EventTarget(), new AbortController(), []];
    const listeners = [(event) => log.push(event.detail), { handleEvent: (event) => event.preventDefault() }, (event) => event.stopImmediatePropagation()];
    const signal = AbortSignal.any([controller.signal]);
    signal.onabort = () => log.push(signal.reason.name);
    const methods = {
      // Against the standard, Node lets a signal remove a listener that was added without it. So each listener keeps its signal.
      add: (at, chosen) => target.addEventListener("a", listeners[at], { ...chosen, signal: at === 0 ? signal : undefined }),
      remove: (at) => target.removeEventListener("a", listeners[at]),
      dispatch: (detail) => log.push(target.dispatchEvent(new CustomEvent("a", { detail, cancelable: detail > 0 }))),
      abort: () => controller.abort(),
    };
    for (const [method, ...values] of calls) methods[method](...values);
    return [log, signal.aborted];
  };
  return [calls, run];
}

export function clones({ below, list, pick }) {
  const made = [];
  const leaves = [-0, 1n, "é", undefined, null, new Date(5), /a/gi, Object(1), new Uint16Array([1, 2, 3]).subarray(1), new RangeError("no", { cause: 1 })];
  const members = (depth) => list(3, () => value(depth - 1));
  const containers = [
    members,
    (depth) => Object.fromEntries(members(depth).map((each) => [pick(["a", "b", "__proto__"]), each])),
    (depth) => Object.assign(new (class Own {})(), members(depth)),
    (depth) => new Map(members(depth).map((each) => [each, value(0)])),
    (depth) => new Set(members(depth)),
  ];
  const value = (depth) => {
    if (!below(60)) return pick([() => 1, Symbol(), Promise.resolve(), new WeakMap()]);
    return depth > 0 && below(4) ? made[made.push(pick(containers)(depth)) - 1] : pick([...leaves, ...made]);
  };
  const root = [value(3)];
  root.push(root);
  return [describe(root, []), () => describe(structuredClone(root), [root, ...made, ...leaves])];
}

/** A value with its types, and a number for each object that is among `seen`. */
function describe(value, seen) {
  if (Object(value) !== value || typeof value === "function") return `${typeof value} ${Object.is(value, -0)} ${value?.length ?? String(value)}`;
  if (seen.includes(value)) return seen.indexOf(value);
  seen.push(value);
  const members = value[Symbol.iterator] ? [...value] : value instanceof Error ? [value.message, value.cause] : Object.entries(value);
  const own = value instanceof Date || value instanceof Number ? +value : value instanceof RegExp && `${value}`;
  return [Object.getPrototypeOf(value).constructor.name, own, members.map((each) => describe(each, seen))];
}
