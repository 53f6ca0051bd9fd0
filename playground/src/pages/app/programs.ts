//! A request as a whole program that prints its result: with Vivarium's two clients, with urql and with Apollo.

import { type AppRequest, KEY_VARIABLE, type Snippet, unsentHeaders } from './request';
import { isRounded, JAVASCRIPT, literal, PYTHON } from './value';

/** The clients are in no registry, so they are installed from a checkout. */
const CLIENTS = '/path/to/vivarium/clients';
const BEARER = `{ authorization: \`Bearer \${process.env.${KEY_VARIABLE}}\` }`;

const hasVariables = ({ variables }: AppRequest) => Object.keys(variables).length > 0;
const isSubscription = ({ operation }: AppRequest) => operation.operation === 'subscription';

/** Paragraphs of lines. What is false is left out. */
const program = (...paragraphs: (string | false)[][]): string =>
  paragraphs.map(lines => lines.filter(line => line !== false).join('\n')).join('\n\n');

/** A block string loses the indentation that its lines share, so indenting changes no value. */
const indented = (text: string, indent: string) => text.replace(/^(?=.)/gm, indent);

function notesOf(request: AppRequest): string[] {
  const rounded = isRounded(request.variables) ? ['A number in a JSON variable has more digits than a double.'] : [];
  return [...unsentHeaders(request), ...rounded];
}

/** The constants `operation` and `variables`. */
function constants(request: AppRequest, tag: string): (string | false)[] {
  const text = indented(request.query, '  ').replace(/\\|`|\$\{/g, '\\$&');
  return [
    `const operation = ${tag}\`\n${text}\n\`;`,
    hasVariables(request) && `const variables = ${literal(request.variables, JAVASCRIPT)};`,
  ];
}

export function typescript(request: AppRequest): Snippet {
  const token = request.needsKey ? `, token: process.env.${KEY_VARIABLE}` : '';
  const given = hasVariables(request) ? 'operation, variables' : 'operation';
  return {
    setup: [
      `(cd ${CLIENTS}/typescript && npm ci && npm pack)`,
      `npm install ${CLIENTS}/typescript/vivarium-db-client-*.tgz`,
    ].join('\n'),
    code: program(
      ["import { connect } from '@vivarium-db/client';"],
      [`const db = connect({ url: ${JAVASCRIPT.string(request.url)}${token} });`],
      constants(request, '/* GraphQL */ '),
      isSubscription(request)
        ? [`for await (const { data } of db.subscribe(${given})) {`, '  console.log(JSON.stringify(data));', '}']
        : [`const data = await db.request(${given});`, 'console.log(JSON.stringify(data));'],
    ),
    notes: notesOf(request),
  };
}

export function python(request: AppRequest): Snippet {
  const key = request.needsKey ? `, key=os.environ["${KEY_VARIABLE}"]` : '';
  const given = hasVariables(request) ? 'operation, variables' : 'operation';
  const text = indented(request.query, '    ').replaceAll('\\', '\\\\').replaceAll('"""', '\\"\\"\\"');
  return {
    setup: `pip install ${CLIENTS}/python`,
    code: program(
      ['import json', request.needsKey && 'import os'],
      ['from vivarium_db import Vivarium'],
      [`operation = """\n${text}\n"""`, hasVariables(request) && `variables = ${literal(request.variables, PYTHON)}`],
      [
        `with Vivarium(${PYTHON.string(request.url)}${key}) as db:`,
        ...(isSubscription(request)
          ? [`    for message in db.subscribe(${given}):`, '        print(json.dumps(message.data), flush=True)']
          : [`    data = db.graphql(${given})`, '    print(json.dumps(data))']),
      ],
    ),
    notes: notesOf(request),
  };
}

export function urql(request: AppRequest): Snippet {
  const call = `client.${request.operation.operation}(operation, ${hasVariables(request) ? 'variables' : '{}'})`;
  const print = ['if (error) throw error;', 'console.log(JSON.stringify(data));'];
  return {
    setup: 'npm install @urql/core',
    code: program(
      ["import { Client, cacheExchange, fetchExchange, gql } from '@urql/core';"],
      [
        'const client = new Client({',
        `  url: ${JAVASCRIPT.string(`${request.url}/graphql`)},`,
        request.needsKey && `  fetchOptions: { headers: ${BEARER} },`,
        isSubscription(request) && '  fetchSubscriptions: true,',
        '  exchanges: [cacheExchange, fetchExchange],',
        '});',
      ],
      constants(request, 'gql'),
      isSubscription(request)
        ? [`${call}.subscribe(({ data, error }) => {`, ...print.map(line => `  ${line}`), '});']
        : [`const { data, error } = await ${call};`, ...print],
    ),
    notes: notesOf(request),
  };
}

export function apollo(request: AppRequest): Snippet {
  const variables = hasVariables(request) ? ', variables' : '';
  if (isSubscription(request)) return apolloSubscription(request, variables);
  const call = request.operation.operation === 'query' ? 'query({ query' : 'mutate({ mutation';
  return {
    setup: 'npm install @apollo/client graphql rxjs',
    code: program(
      ["import { ApolloClient, gql, HttpLink, InMemoryCache } from '@apollo/client';"],
      [
        'const link = new HttpLink({',
        `  uri: ${JAVASCRIPT.string(`${request.url}/graphql`)},`,
        request.needsKey && `  headers: ${BEARER},`,
        '});',
        'const client = new ApolloClient({ link, cache: new InMemoryCache() });',
      ],
      constants(request, 'gql'),
      [`const { data } = await client.${call}: operation${variables} });`, 'console.log(JSON.stringify(data));'],
    ),
    notes: notesOf(request),
  };
}

function apolloSubscription(request: AppRequest, variables: string): Snippet {
  return {
    setup: 'npm install @apollo/client graphql graphql-ws rxjs',
    code: program(
      [
        "import { ApolloClient, gql, InMemoryCache } from '@apollo/client';",
        "import { GraphQLWsLink } from '@apollo/client/link/subscriptions';",
        "import { createClient } from 'graphql-ws';",
      ],
      [
        'const socket = createClient({',
        `  url: ${JAVASCRIPT.string(`${request.url.replace(/^http/, 'ws')}/graphql`)},`,
        request.needsKey && `  connectionParams: ${BEARER},`,
        '});',
        'const client = new ApolloClient({ link: new GraphQLWsLink(socket), cache: new InMemoryCache() });',
      ],
      constants(request, 'gql'),
      [
        // A message of a change stream can hold several states of one record, which the cache would merge.
        `client.subscribe({ query: operation${variables}, fetchPolicy: 'no-cache' }).subscribe(({ data, error }) => {`,
        '  if (error) throw error;',
        '  console.log(JSON.stringify(data));',
        '});',
      ],
    ),
    notes: ['It needs the WebSocket of a browser or of Node.', ...notesOf(request)],
  };
}
