// @ts-check
// The methods of `tx` that use secrets or answer a hook. This file is appended to the prelude.
//
// It asks the questions { sign }, { signUrl }, { verify }, { verifyWith } and { respond }. A secret in a request is an instance of a
// private class, which no JSON can be, and its place travels beside the request.

/** @param {(question: unknown) => any} ask */
function providerMethods(ask) {
  let hasSecrets = false;

  class Secret {
    /** @param {string} name @param {string} prefix */
    constructor(name, prefix) {
      this.name = name;
      this.prefix = prefix;
    }

    /** @returns {never} */
    toString() {
      throw new TypeError(`the secret "${this.name}" has no text: it can only be a value in the json, form, multipart, query or headers of a request`);
    }

    toJSON() {
      return this.toString();
    }
  }

  /**
   * A copy in which each secret has given way to its prefix.
   * @param {any} value @param {string[]} at @param {{ name: string, at: string[] }[]} found @returns {unknown}
   */
  function withoutSecrets(value, at, found) {
    if (value instanceof Secret) {
      found.push({ name: value.name, at });
      return value.prefix;
    }
    if (Array.isArray(value)) return value.map((item, index) => withoutSecrets(item, [...at, String(index)], found));
    if (Object.prototype.toString.call(value) !== "[object Object]" || typeof value.toJSON === "function") return value;
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, withoutSecrets(item, [...at, name], found)]));
  }

  /** The question for a request. @param {string} method @param {unknown} destination @param {unknown} options */
  function outgoing(method, destination, options) {
    if (typeof plain(destination) !== "string") throw new TypeError(`${method}: the first argument is the name of a destination`);
    const request = readOptions(method, options);
    if (kindOf(request) !== "Object") return { destination, request };
    /** @type {{ name: string, at: string[] }[]} */
    const secrets = [];
    if (hasSecrets) request.json = withoutSecrets(request.json, ["json"], secrets);
    if (request.multipart) request.multipart = formParts(request.multipart);
    for (const part of ["form", "multipart", "query", "headers"]) {
      const fields = request[part];
      if (!fields) continue;
      if (hasSecrets) {
        request[part] = Array.isArray(fields)
          ? fields.map(([name, value], index) => [name, withoutSecrets(value, [part, String(index)], secrets)])
          : withoutSecrets(fields, [part], secrets);
      }
      refuseOpaque(`${method}: ${part}`, request[part]);
    }
    return { destination, request, secrets };
  }

  const methods = {
    /** @param {unknown} name @param {{ prefix?: unknown }} options */
    secret(name, { prefix = "", ...unknown } = {}) {
      if (typeof name !== "string" || typeof prefix !== "string" || Object.keys(unknown).length) {
        throw new TypeError('tx.secret takes a name, and may take options like { prefix: "Bearer " }');
      }
      hasSecrets = true;
      return new Secret(name, prefix);
    },
    sign: (/** @type {unknown} */ name, /** @type {unknown} */ text, options = {}) => ask({ sign: { name, text, options } }),
    signUrl: (/** @type {unknown} */ destination, request = {}) => ask({ signUrl: { destination, request } }),
    /** @param {unknown} text @param {unknown} signature */
    verify(text, signature, options = {}) {
      const signatures = [signature].flat().filter((each) => typeof each === "string");
      return typeof text === "string" && signatures.length > 0 && ask({ verify: { proof: { signed: { text, signatures } }, options } });
    },
    verifyToken: (/** @type {unknown} */ token, options = {}) => typeof token === "string" && ask({ verify: { proof: { token }, options } }),
    verifyAuthorization: (options = {}) => ask({ verify: { proof: "authorization", options } }),
    /** @param {(secret: string) => unknown} check */
    async verifyWith(check, options = {}) {
      /** @type {unknown} */
      let refusal = new Error("tx.verifyWith: the check has returned no true value");
      for (const secret of ask({ verifyWith: options })) {
        try {
          const result = await check(secret);
          if (result && ask({ verify: { proof: "checked", options } })) return result;
        } catch (error) {
          refusal = error;
        }
      }
      throw refusal;
    },
    /** @param {unknown} response */
    respond(response) {
      ask({ respond: readOptions("tx.respond", response) ?? null });
    },
  };
  return { outgoing, methods };
}

/** A value as JSON would take it. @param {any} value */
function plain(value) {
  if (typeof value?.toJSON === "function") return value.toJSON() ?? value;
  return typeof value === "bigint" || value instanceof String ? String(value) : value;
}

/** Such as "Object", "Number" or "Headers". @param {unknown} value */
function kindOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/**
 * A copy of the options of a request or a response, with the web's classes as pairs or text. The host checks their values.
 * @param {string} method @param {unknown} given @returns {any}
 */
function readOptions(method, given) {
  const source = plain(given);
  if (Object(source) !== source || Array.isArray(source)) return source;
  if (kindOf(source) !== "Object") throw new TypeError(`${method}: the options are a plain object (got ${kindOf(source)})`);
  const options = { ...source };
  const isForm = kindOf(options.body) === "URLSearchParams";
  if (isForm) options.body = String(options.body);
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && value !== null) options[name] = readOption(method, name, value);
  }
  if (isForm) {
    /** @type {[string, unknown][]} */
    const headers = Array.isArray(options.headers) ? options.headers : Object.entries(options.headers ?? {});
    const kept = headers.filter(([, value]) => value !== undefined);
    const hasType = kept.some(([name]) => name.toLowerCase() === "content-type");
    options.headers = hasType ? kept : [...kept, ["content-type", "application/x-www-form-urlencoded;charset=UTF-8"]];
  }
  return options;
}

/** @param {string} method @param {string} name @param {unknown} given */
function readOption(method, name, given) {
  if (name === "json" || name === "context") return given;
  const value = plain(given);
  /** @param {boolean} isRight @param {string} expected */
  const expect = (isRight, expected) => {
    if (isRight) return value;
    throw new TypeError(`${method}: ${name} must be ${expected} (got ${typeof value === "number" ? value : kindOf(value)})`);
  };
  switch (name) {
    case "headers":
    case "query":
    case "multipart":
    case "form": {
      const expected = "an object, or pairs of a name and a value";
      if (typeof value !== "object" || !value[Symbol.iterator]) return expect(kindOf(value) === "Object", expected);
      const pairs = [...value];
      const isPair = (/** @type {unknown} */ pair) => Array.isArray(pair) && pair.length === 2 && Object(pair[0]) !== pair[0];
      expect(!ArrayBuffer.isView(value) && pairs.every(isPair), expected);
      return pairs.filter(([, each]) => each !== undefined).map(([key, each]) => [String(key), each]);
    }
    case "body": {
      if (method === "ctx.fetch") {
        const body = bytesAsFile(value);
        if (isFile(body)) return body;
        return expect(typeof value === "string", "text, bytes, a file or URLSearchParams; give another object as json or form");
      }
      const hint = method === "tx.respond" ? "return a value to respond with JSON" : "give an object as json or form";
      return expect(typeof value === "string", `text or URLSearchParams; ${hint}`);
    }
    case "method":
    case "path":
    case "then":
    case "onGiveUp":
      return expect(typeof value === "string", "a string");
    case "arrays":
      return expect(value === "indexed" || value === "repeated", '"indexed" or "repeated"');
    case "attempts":
      return expect(Number.isInteger(value) && value > 0 && value < 2 ** 32, "a nonzero count");
    case "status":
      return expect(Number.isInteger(value) && value >= 0 && value < 2 ** 16, "a number from 200 to 599");
    default:
      return given;
  }
}

/** Throws for a value inside of headers or a form whose content JSON would lose. @param {string} where @param {unknown} fields */
function refuseOpaque(where, fields) {
  JSON.stringify(fields, (_, value) => {
    if (typeof value !== "object") return null;
    const kind = kindOf(value);
    if (["Object", "Array", "Null", "String", "Number", "Boolean"].includes(kind)) return value;
    throw new TypeError(`${where} has a value that cannot be sent (${kind}): give it as text`);
  });
}
