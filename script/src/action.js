// @ts-check
// The methods that only an action can use: `ctx.fetch`, `ctx.call` and `ctx.readFile`. This file is appended to the prelude.
//
// The questions { fetch }, { call } and { readFile } start one, and give its number. The host resumes the action with
// that number and { data }, { unanswered } or { errors }.

/**
 * @param {(question: unknown, wrap: (data: any) => unknown) => Promise<unknown>} begin
 * @param {(method: string, destination: unknown, request: any) => unknown} outgoing
 */
function actionMethods(begin, outgoing) {
  /** @type {any} */
  const web = globalThis;

  /** The web's `Response`, with a body that has arrived. */
  class Response {
    #reply;
    #destination;

    /**
     * @param {unknown} destination
     * @param {{ status: number, headers: Record<string, string>, body: string | null, base64?: string }} reply
     */
    constructor(destination, reply) {
      this.#destination = destination;
      this.#reply = reply;
      this.status = reply.status;
      this.ok = reply.status >= 200 && reply.status < 300;
    }

    get headers() {
      // The web's headers are bytes.
      const latin = (/** @type {string} */ text) => text.replace(/[^\0-\xff]+/g, encodeURIComponent);
      const headers = new web.Headers(Object.entries(this.#reply.headers).map(([name, value]) => [name, latin(value)]));
      Object.defineProperty(this, "headers", { value: headers });
      return headers;
    }

    /** @returns {never} */
    get body() {
      throw new TypeError("responses are not streamed, so they have no body: use text(), json() or bytes()");
    }

    async text() {
      return this.#reply.body?.replace(/^\ufeff/, "") ?? new web.TextDecoder().decode(await this.bytes());
    }

    async json() {
      // Made before the first await, so that its stack has the caller's line.
      const error = new SyntaxError();
      const text = await this.text();
      try {
        return JSON.parse(text);
      } catch (cause) {
        if (!(cause instanceof SyntaxError)) throw cause;
        error.message = `the response from "${this.#destination}", with status ${this.status}, is not JSON: ${cause.message}`;
        throw error;
      }
    }

    /** @returns {Promise<Uint8Array>} */
    async bytes() {
      const { body, base64 } = this.#reply;
      return body === null ? web.Uint8Array.fromBase64(base64) : new web.TextEncoder().encode(body);
    }

    async arrayBuffer() {
      return (await this.bytes()).buffer;
    }
  }

  return {
    /** @param {unknown} destination @param {any} request */
    fetch(destination, request = {}) {
      const question = outgoing("ctx.fetch", destination, request);
      if (kindOf(request) === "Object" && !request.toJSON) checkFetchOptions(request);
      return begin({ fetch: question }, (reply) => new Response(destination, reply));
    },
    /** @param {unknown} name @param {unknown} argument */
    call(name, argument) {
      if (typeof name === "function") throw new TypeError(`give an export by its name, as the string "${name.name}"`);
      return begin({ call: { name, argument } }, (data) => data);
    },
    /** @param {unknown} file */
    readFile(file) {
      return begin({ readFile: { file } }, (base64) => web.Uint8Array.fromBase64(base64));
    },
  };
}

/** Bytes as a file, with the name that the web gives them. Any other value stays. @param {any} value */
function bytesAsFile(value) {
  if (!ArrayBuffer.isView(value) && kindOf(value) !== "ArrayBuffer") return value;
  const bytes = ArrayBuffer.isView(value) ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : new Uint8Array(value);
  return { name: "blob", base64: bytes.toBase64() };
}

/** Whether a value names the bytes of an upload or of a stored file. @param {any} value */
function isFile(value) {
  return kindOf(value) === "Object" && ["base64", "sha256", "url"].some((member) => typeof value[member] === "string");
}

/** The pairs of a multipart form, with one for each item of a list. @param {object} fields */
function formParts(fields) {
  /** @type {[string, unknown][]} */
  const pairs = Array.isArray(fields) ? fields : Object.entries(fields);
  const parts = pairs.flatMap(([name, value]) => [value].flat().map((item) => [name, bytesAsFile(item)]));
  return parts.filter(([, item]) => item !== undefined);
}

/** Refuses unknown options. The host explains those that only `tx.send` has. @param {Record<string, unknown>} request */
function checkFetchOptions(request) {
  const own = ["method", "path", "query", "headers", "json", "form", "multipart", "body", "arrays"];
  const known = [...own, "then", "context", "attempts", "onGiveUp"];
  const unknown = Object.keys(request).find((name) => request[name] !== undefined && !known.includes(name));
  if (unknown === undefined) return;
  throw new TypeError(
    `ctx.fetch: unknown option "${unknown}". The options are ${own.join(", ")}; the timeout is the destination's, in the node's configuration`,
  );
}
