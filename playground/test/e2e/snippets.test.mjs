//! Every kind of snippet, run against a real server. Those that need an installation run with `LONG_TESTS`.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runnerImport } from 'vite';
import { compile, psql, python, shell, start } from './runners.mjs';
import { IS_LONG, Server, startDemo } from './stage.mjs';
import { READS, writesOf } from './translations.mjs';

const load = async () => (await runnerImport(fileURLToPath(new URL('generators.ts', import.meta.url)))).module;

/** Whether `whole` has all of `part`. */
function covers(whole, part, message) {
  if (typeof part !== 'object' || part === null) return assert.equal(whole, part, message);
  if (Array.isArray(part)) assert.equal(whole.length, part.length, message);
  for (const name of Object.keys(part)) covers(whole[name], part[name], message);
}

const leaves = value => (typeof value === 'object' && value ? Object.values(value).flatMap(leaves) : [value ?? '']);

/** A root field's result as psql prints it. */
function rowsOf(result) {
  const { pageInfo: _, ...parts } = result;
  const rows = result.nodes ? Object.values(parts).flat() : [result];
  return rows.map(row => `${leaves(row).join('|')}\n`).join('');
}

describe('REST and SQL snippets', () => {
  let server;
  let write;
  let connect;
  before(async () => {
    server = await startDemo();
    const page = await load();
    const schema = page.buildSchema(page.parseSdl(await (await fetch(`${server.url}/schema.graphql`)).text()));
    const { address, tables } = await (await fetch(`${server.url}/admin/sql`)).json();
    const inverses = page.inversesOf((await server.admin('{ schema { sdl } }')).schema.sdl);
    const api = { schema, collections: page.collectionsOf(schema), tables, inverses };
    const request = query => page.requestOf({ url: server.url, query, variables: '', headers: {}, schema });
    write = { REST: query => page.rest(request(query), api).code, SQL: query => page.sql(request(query), api).code };
    connect = `psql postgresql://${address}/main`;
  });
  after(() => server?.remove());

  /** The snippet, or nothing after checking why there is none. */
  const snippet = (language, [query, reasons = {}]) =>
    reasons[language] ? assert.throws(() => write[language](query), reasons[language], query) : write[language](query);

  test('read what the operation reads, or say why they cannot', async () => {
    for (const read of READS) {
      const [rest, sql] = [snippet('REST', read), snippet('SQL', read)];
      if (!rest && !sql) continue;
      const [result] = Object.values(await server.data(read[0]));
      assert.notEqual(rowsOf(result), '', `${read[0]} finds nothing, and so proves little`);
      const body = rest && JSON.parse(await shell(rest));
      if (rest) covers(read[0].includes('(by:') ? body.nodes[0] : body, result, `${rest}\n${JSON.stringify(body)}`);
      if (sql) assert.equal(await psql(connect, sql), rowsOf(result), sql);
    }
  });

  test('write what the operation writes, or say why they cannot', async () => {
    const read =
      'query ($email: Email!) { customer(by: { email: $email }) { id name tags birthday status loyaltyPoints preferences } }';
    const runners = { GraphQL: query => server.data(query), REST: shell, SQL: code => psql(connect, code) };
    const states = {};
    for (const [language, run] of Object.entries(runners)) {
      const email = `${language.toLowerCase()}@example.com`;
      let id;
      states[language] = [];
      for (const [text, reasons] of writesOf(email)) {
        const query = text.replace('"ID"', `"${id}"`);
        const code = language !== 'GraphQL' && snippet(language, [query, reasons]);
        await (code ? run(code) : server.data(query));
        const { customer } = await server.data(read, { email });
        id = customer?.id;
        states[language].push({ ...customer, id: undefined });
      }
    }
    assert.deepEqual(states.REST, states.GraphQL);
    assert.deepEqual(states.SQL, states.GraphQL);
  });
});

describe('GraphQL snippets', () => {
  /** What each language must escape. */
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it must not become a placeholder in a snippet.
  const TEXT = 'it\'s "é" \\n `${a}` $HOME """';
  const literal = JSON.stringify(TEXT);
  const WHERE = `where: { text: { eq: ${literal} }, tag: { eq: $tag } }`;
  const OPERATIONS = {
    subscription: `subscription ($tag: String) {\n  # A comment.\n  notes(${WHERE}) { totalCount }\n}`,
    mutation: `mutation ($tag: String) {\n  createNote(data: { text: ${literal}, tag: $tag }) { note { text } }\n}`,
    query: `query ($tag: String) {\n  notes(${WHERE}) { nodes { ...F } }\n}\nfragment F on Note { text tag }`,
  };
  let server;
  let page;
  before(async () => {
    server = await new Server().start();
    page = await load();
    await server.createKey('root', 'admin');
    await server.send('/db', { name: 'blog' }, server.key);
    const fields = { text: 'String!', tag: 'String' };
    assert.equal((await server.send('/db/blog/collections', { name: 'Note', fields }, server.key)).status, 201);
  });
  after(() => server?.remove());

  const tagOf = language => `${language} ${TEXT}\n`;
  const codeOf = (language, kind) =>
    page[language](
      page.requestOf({
        url: `${server.url}/db/blog`,
        query: OPERATIONS[kind],
        variables: JSON.stringify({ tag: tagOf(language) }),
        headers: { authorization: `Bearer ${server.key}` },
      }),
    ).code;

  /** Subscribes, writes and reads, in a database that needs the key. */
  async function check(language, commandOf) {
    const programs = [];
    const run = kind => {
      const program = start(commandOf(kind), { VIVARIUM_KEY: server.key });
      programs.push(program);
      return async () => {
        const printed = JSON.parse(await program.next());
        return language === 'curl' ? printed.data : printed;
      };
    };
    try {
      const live = run('subscription');
      covers(await live(), { notes: { totalCount: 0 } }, language);
      covers(await run('mutation')(), { createNote: { note: { text: TEXT } } }, language);
      covers(await live(), { notes: { totalCount: 1 } }, language);
      covers(await run('query')(), { notes: { nodes: [{ text: TEXT, tag: tagOf(language) }] } }, language);
    } finally {
      for (const program of programs) program.stop();
    }
  }

  test('run with curl', () => check('curl', kind => ['sh', '-c', codeOf('curl', kind)]));

  if (IS_LONG) {
    test('long: compile and run with the TypeScript client, urql and Apollo', async () => {
      const languages = ['typescript', 'urql', 'apollo'];
      const programs = languages.flatMap(one =>
        Object.keys(OPERATIONS).map(kind => [`${one}-${kind}`, codeOf(one, kind)]),
      );
      const commandOf = compile(server.folder, Object.fromEntries(programs));
      for (const language of languages) await check(language, kind => commandOf(`${language}-${kind}`));
    });

    test('long: run with Python', async () => {
      const commandOf = python(server.folder);
      await check('python', kind => commandOf(codeOf('python', kind)));
    });
  }
});
