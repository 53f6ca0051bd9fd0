// @ts-check
// The methods of `tx` that use secrets or answer a hook. This file is appended to the prelude.
//
// It asks the questions { sign }, { verify }, { verifyWith } and { respond }. A secret in a request is an instance of a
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
      throw new TypeError(`the secret "${this.name}" has no text: it can only be a value in the json, form, query or headers of a request`);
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

  /** The question for a request. @param {unknown} destination @param {any} request */
  function outgoing(destination, request) {
    if (!hasSecrets) return { destination, request };
    /** @type {{ name: string, at: string[] }[]} */
    const secrets = [];
    const copy = { ...request };
    for (const part of ["json", "form", "query", "headers"]) copy[part] = withoutSecrets(copy[part], [part], secrets);
    return { destination, request: copy, secrets };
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
      ask({ respond: response ?? null });
    },
  };
  return { outgoing, methods };
}
