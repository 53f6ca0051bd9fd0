//! A caller of the API, honest or not. Every refusal that a test expects is a specific one, so a typo cannot pass.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';

/** Generous, because other tests share the machine. */
export const WAIT_MS_MAX = 60_000;

/** An operation that the API of the caller lacks, or that a rule refuses. */
const CLOSED = ['GRAPHQL_VALIDATION_FAILED', 'FORBIDDEN', 'NOT_FOUND'];

export class Client {
  constructor({ url, token, admin, id, email }) {
    Object.assign(this, { url, token, admin, id, email });
  }

  async http(method, path, body, headers) {
    const response = await this.#fetch(method, path, body, headers);
    const text = await response.text();
    return { status: response.status, json: text && JSON.parse(text) };
  }

  /** The value of the only root field. An error is thrown with the `reason` of a tx.fail, or else its `code`. */
  async run(query, variables, headers) {
    const { json } = await this.http('POST', '/graphql', { query, variables }, headers);
    if (!json.errors) return Object.values(json.data)[0];
    const [{ message, path, extensions }] = json.errors;
    const code = extensions.code === 'REJECTED' ? extensions.reason : extensions.code;
    throw Object.assign(new Error(message), { code, path, query, stackOfFunction: extensions.stack });
  }

  async nodes(connection, selection) {
    return (await this.run(`{ ${connection} { nodes { ${selection} } } }`)).nodes;
  }

  /** The values of one field of a list. */
  async list(connection, field) {
    return (await this.nodes(connection, field)).map(node => node[field]);
  }

  write(field, selection = '__typename') {
    return this.run(`mutation { ${field} { ${selection} } }`);
  }

  /** Asserts that each write is closed to this caller, and that it works for an admin, whose attempt is rolled back. */
  async cannot(...fields) {
    for (const field of fields) {
      await assert.rejects(this.write(field), ({ code }) => CLOSED.includes(code), field);
      const rollBack = 'rollBack: deleteUser(by: { email: "nobody@example.com" }) { deletedId }';
      await assert.rejects(this.admin.run(`mutation { ${field} { __typename } ${rollBack} }`), error => {
        assert.deepEqual(error.path, ['rollBack'], `${field}: ${error.message}`);
        return true;
      });
    }
  }

  /** Asserts that the query is not in the API of this caller, and is in an admin's. */
  async cannotAsk(query) {
    await refused('GRAPHQL_VALIDATION_FAILED', this.run(query));
    await this.admin.run(query);
  }

  /** Subscribes until the test ends. Returns a function that waits for the next result. */
  async watch(t, query) {
    const response = await this.#fetch('POST', '/graphql', { query }, { accept: 'application/x-ndjson' });
    const input = Readable.fromWeb(response.body);
    const lines = createInterface({ input })[Symbol.asyncIterator]();
    t.after(() => input.destroy());
    return async () => {
      let line = '';
      while (line === '') line = (await lines.next()).value;
      const { data, errors } = JSON.parse(line);
      assert.ifError(errors);
      return Object.values(data)[0];
    };
  }

  #fetch(method, path, body, headers) {
    const authorization = this.token && { authorization: `Bearer ${this.token}` };
    return fetch(this.url + path, {
      method,
      headers: { 'content-type': 'application/json', ...authorization, ...headers },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(WAIT_MS_MAX),
    });
  }
}

export function refused(code, request) {
  return assert.rejects(request, error => {
    assert.equal(error.code, code, `${error.code}, not ${code}: ${error.message}\n${error.query}`);
    return true;
  });
}

/** How concurrent requests ended, sorted: "OK", or the code of the error. */
export async function outcomes(requests) {
  return (await Promise.allSettled(requests)).map(({ reason }) => (reason ? reason.code : 'OK')).sort();
}

/** GraphQL for the key of a record, and for a reference to it. */
export const by = ({ id }) => `by: { id: "${id}" }`;
export const connect = ({ id }) => `{ connect: { id: "${id}" } }`;
