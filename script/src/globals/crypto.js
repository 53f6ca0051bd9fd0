// @ts-check
// `crypto`: random bytes from the host, hashes, and HMAC.
import { BYTES_PER_TURN, toBytes } from "./encoding.js";
import { DOMException, ask, charge, native, tag } from "./index.js";

/** @typedef {{ hash: string, bytes: Uint8Array, extractable: boolean, usages: string[] }} Secret */

/** The size of a block of each hash, which is that of a new key. @type {Record<string, number>} */
const BLOCK_BITS = { "SHA-1": 512, "SHA-256": 512, "SHA-384": 1024, "SHA-512": 1024 };
const TOKEN_BYTES = 16;
const RANDOM_BYTES_MAX = 65_536;
const UNSUPPORTED = ["encrypt", "decrypt", "deriveBits", "deriveKey", "wrapKey", "unwrapKey"];

/** @type {WeakMap<object, Secret>} */
const secrets = new WeakMap();

export class CryptoKey {
  constructor() {
    throw new TypeError("a key comes from crypto.subtle.importKey or generateKey");
  }

  get type() {
    return "secret";
  }

  get algorithm() {
    const { hash, bytes } = secretOf(this);
    return { name: "HMAC", hash: { name: hash }, length: bytes.length * 8 };
  }

  get extractable() {
    return secretOf(this).extractable;
  }

  get usages() {
    return [...secretOf(this).usages];
  }
}

class SubtleCrypto {
  /** @param {unknown} algorithm @param {unknown} data */
  async digest(algorithm, data) {
    return native("digest", hashName(algorithm), charged(toBytes(data))).buffer;
  }

  /** @param {unknown} format @param {any} data @param {any} algorithm @param {unknown} extractable @param {Iterable<string>} usages */
  async importKey(format, data, algorithm, extractable, usages) {
    const hash = hashName(requireHmac(algorithm).hash);
    const allowed = { hash, extractable: Boolean(extractable), usages: [...new Set(usages)] };
    const bytes = requireFormat(format) === "raw" ? toBytes(data).slice() : fromJwk(data, allowed);
    if (!bytes.length) throw new DOMException("the key is empty", "DataError");
    if ((algorithm.length ?? bytes.length * 8) !== bytes.length * 8) throw new DOMException("the key has another length", "DataError");
    return createKey({ ...allowed, bytes });
  }

  /** @param {any} algorithm @param {unknown} extractable @param {Iterable<string>} usages */
  async generateKey(algorithm, extractable, usages) {
    const hash = hashName(requireHmac(algorithm).hash);
    const bits = algorithm.length ?? BLOCK_BITS[hash];
    if (!(bits > 0 && bits % 8 === 0)) throw new DOMException("the length of a key is a positive multiple of 8", "OperationError");
    const bytes = crypto.getRandomValues(new Uint8Array(bits / 8));
    return createKey({ hash, bytes, extractable: Boolean(extractable), usages: [...new Set(usages)] });
  }

  /** @param {unknown} format @param {object} key */
  async exportKey(format, key) {
    const { hash, bytes, extractable, usages } = secretOf(key);
    if (!extractable) throw new DOMException("the key is not extractable", "InvalidAccessError");
    if (requireFormat(format) === "raw") return bytes.slice().buffer;
    const k = bytes.toBase64({ alphabet: "base64url", omitPadding: true });
    return { key_ops: [...usages], ext: true, kty: "oct", k, alg: jwkAlgorithm(hash) };
  }

  /** @param {unknown} algorithm @param {object} key @param {unknown} data */
  async sign(algorithm, key, data) {
    return hmac("sign", algorithm, key, data).buffer;
  }

  /** @param {unknown} algorithm @param {object} key @param {unknown} signature @param {unknown} data */
  async verify(algorithm, key, signature, data) {
    const expected = hmac("verify", algorithm, key, data);
    const given = toBytes(signature);
    // All bytes are compared, so that the time does not tell where the first difference is.
    return given.length === expected.length && expected.reduce((differing, byte, at) => differing | (byte ^ given[at]), 0) === 0;
  }
}

for (const name of UNSUPPORTED) {
  const value = async () => unsupported(`crypto.subtle.${name}`);
  Object.defineProperty(SubtleCrypto.prototype, name, { value, writable: true, configurable: true });
}

class Crypto {
  subtle = new SubtleCrypto();

  /** @template {ArrayBufferView} T @param {T} array */
  getRandomValues(array) {
    if (!ArrayBuffer.isView(array) || !/Int|Uint/.test(`${Reflect.get(array, Symbol.toStringTag)}`)) {
      throw new DOMException("getRandomValues takes a typed array of integers", "TypeMismatchError");
    }
    const bytes = toBytes(array);
    if (bytes.length > RANDOM_BYTES_MAX) throw new DOMException(`getRandomValues fills at most ${RANDOM_BYTES_MAX} bytes`, "QuotaExceededError");
    for (let at = 0; at < bytes.length; at += TOKEN_BYTES) {
      bytes.set(Uint8Array.fromHex(ask("token")).subarray(0, bytes.length - at), at);
    }
    return array;
  }

  randomUUID() {
    const bytes = Uint8Array.fromHex(ask("token"));
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }
}

export const crypto = new Crypto();

tag({ Crypto, CryptoKey, SubtleCrypto });

/** @param {string} usage @param {unknown} algorithm @param {object} key @param {unknown} data @returns {Uint8Array} */
function hmac(usage, algorithm, key, data) {
  requireHmac(algorithm);
  const { hash, bytes, usages } = secretOf(key);
  if (!usages.includes(usage)) throw new DOMException(`the key's usages omit "${usage}"`, "InvalidAccessError");
  return native("hmac", hash, charged(bytes), charged(toBytes(data)));
}

/** With room for the blocks that even an empty input takes. @param {Uint8Array} bytes */
function charged(bytes) {
  charge((bytes.length + 256) / BYTES_PER_TURN);
  return bytes;
}

/** @param {Secret} secret */
function createKey(secret) {
  if (!secret.usages.length || secret.usages.some((usage) => usage !== "sign" && usage !== "verify")) {
    throw new DOMException('the usages of an HMAC key are "sign" and "verify"', "SyntaxError");
  }
  const key = Object.create(CryptoKey.prototype);
  secrets.set(key, secret);
  return key;
}

/** @param {object} key */
function secretOf(key) {
  const secret = secrets.get(key);
  if (!secret) throw new TypeError("expected a CryptoKey");
  return secret;
}

/** @param {any} jwk @param {Omit<Secret, "bytes">} wanted */
function fromJwk({ kty, k, alg, use = "sig", ext, key_ops: operations }, { hash, extractable, usages }) {
  const isKey = kty === "oct" && typeof k === "string" && /^[\w-]*$/.test(k) && k.length % 4 !== 1;
  const fits = (alg ?? jwkAlgorithm(hash)) === jwkAlgorithm(hash) && use === "sig" && !(ext === false && extractable);
  if (!isKey || !fits || !usages.every((usage) => operations?.includes(usage) ?? true)) {
    throw new DOMException("the JWK is not a key for this algorithm and these usages", "DataError");
  }
  return Uint8Array.fromBase64(k, { alphabet: "base64url" });
}

/** @param {string} hash */
function jwkAlgorithm(hash) {
  return hash.replace("SHA-", "HS");
}

/** @param {any} algorithm */
function nameOf(algorithm) {
  const name = Object(algorithm) === algorithm ? algorithm.name : algorithm;
  if (name === undefined) throw new TypeError("the name of an algorithm or of its hash is missing");
  return `${name}`.toUpperCase();
}

/** @param {unknown} algorithm */
function hashName(algorithm) {
  const name = nameOf(algorithm);
  return Object.hasOwn(BLOCK_BITS, name) ? name : unsupported(name);
}

/** @param {any} algorithm */
function requireHmac(algorithm) {
  return nameOf(algorithm) === "HMAC" ? algorithm : unsupported(nameOf(algorithm));
}

/** @param {unknown} format */
function requireFormat(format) {
  return format === "raw" || format === "jwk" ? format : unsupported(`the key format "${format}"`);
}

/** @param {string} what @returns {never} */
function unsupported(what) {
  const message = `functions do not support ${what}. They have SHA-1, SHA-256, SHA-384, SHA-512, and HMAC with raw or JWK keys`;
  throw new DOMException(message, "NotSupportedError");
}
