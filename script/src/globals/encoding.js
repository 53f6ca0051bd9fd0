// @ts-check
// `TextEncoder` and `TextDecoder`, for UTF-8.
import { charge, native, tag, toText } from "./index.js";

/** Copying or hashing so many bytes takes about as long as a turn of a loop. */
export const BYTES_PER_TURN = 16;
const PIECE_BYTES = 256 << 10;
const LABELS = ["utf-8", "utf8", "unicode-1-1-utf-8", "unicode11utf8", "unicode20utf8", "x-unicode20utf8"];
const EMPTY = new Uint8Array();

/** The bytes of a buffer or of a view, without a copy. @param {unknown} source @returns {Uint8Array} */
export function toBytes(source) {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer || source instanceof SharedArrayBuffer) return new Uint8Array(source, 0, source.byteLength);
  throw new TypeError("expected an ArrayBuffer, a typed array or a DataView");
}

export class TextEncoder {
  get encoding() {
    return "utf-8";
  }

  /** @param {unknown} input @returns {Uint8Array} */
  encode(input = "") {
    const text = toText(input);
    charge(text.length / BYTES_PER_TURN);
    return native("encode", text);
  }

  /** @param {unknown} input @param {Uint8Array} destination */
  encodeInto(input, destination) {
    if (!(destination instanceof Uint8Array)) throw new TypeError("the destination must be a Uint8Array");
    // One unit more than can fit, so that no pair of surrogates is cut.
    const bytes = this.encode(`${input}`.slice(0, destination.length + 1));
    const fitting = bytes.subarray(0, completeLength(bytes.subarray(0, destination.length)));
    destination.set(fitting);
    return { read: new TextDecoder("utf-8", { ignoreBOM: true }).decode(fitting).length, written: fitting.length };
  }
}

export class TextDecoder {
  #fatal;
  #ignoreBOM;
  /** The first bytes of a character whose others are still to come. @type {Uint8Array} */
  #pending = EMPTY;
  #isAtStart = true;

  /** @param {unknown} label @param {{ fatal?: unknown, ignoreBOM?: unknown } | null} [options] */
  constructor(label = "utf-8", options) {
    if (!LABELS.includes(`${label}`.trim().toLowerCase())) throw new RangeError(`functions decode only UTF-8, not "${label}"`);
    this.#fatal = Boolean(options?.fatal);
    this.#ignoreBOM = Boolean(options?.ignoreBOM);
  }

  get encoding() {
    return "utf-8";
  }

  get fatal() {
    return this.#fatal;
  }

  get ignoreBOM() {
    return this.#ignoreBOM;
  }

  /** @param {unknown} input @param {{ stream?: unknown } | null} [options] */
  decode(input = EMPTY, options) {
    const bytes = toBytes(input);
    charge(bytes.length / BYTES_PER_TURN);
    let text = "";
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      const piece = concat(this.#pending, bytes.subarray(at, at + PIECE_BYTES));
      const end = completeLength(piece);
      this.#pending = piece.slice(end);
      text += this.#decodeWhole(piece.subarray(0, end));
    }
    if (options?.stream) return text;
    text += this.#decodeWhole(this.#pending);
    this.#reset();
    return text;
  }

  /** @param {Uint8Array} bytes @returns {string} */
  #decodeWhole(bytes) {
    if (!bytes.length) return "";
    if (this.#fatal && !native("isUtf8", bytes)) {
      this.#reset();
      throw new TypeError("the data is not valid UTF-8");
    }
    const text = native("decode", bytes);
    const hasMark = this.#isAtStart && !this.#ignoreBOM && text[0] === "\ufeff";
    this.#isAtStart = false;
    return hasMark ? text.slice(1) : text;
  }

  #reset() {
    this.#pending = EMPTY;
    this.#isAtStart = true;
  }
}

tag({ TextEncoder, TextDecoder });

/** @param {Uint8Array} first @param {Uint8Array} second */
function concat(first, second) {
  if (!first.length) return second;
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}

/** The length without the start of a character at the end. @param {Uint8Array} bytes */
function completeLength(bytes) {
  for (let count = 1; count <= Math.min(3, bytes.length); count++) {
    const lead = bytes[bytes.length - count];
    if (lead >= 0x80 && lead < 0xc0) continue;
    const needed = lead < 0xc2 || lead > 0xf4 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    return bytes.length - (count < needed ? count : 0);
  }
  return bytes.length;
}
