// Each client library, set up as its manual says, behind one interface.

import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { ApolloClient, gql, InMemoryCache } from '@apollo/client';
import { GraphQLWsLink } from '@apollo/client/link/subscriptions';
import { Client as UrqlClient, cacheExchange, fetchExchange, subscriptionExchange } from '@urql/core';
import { createClient as createSseClient } from 'graphql-sse';
import { createClient as createWsClient } from 'graphql-ws';
import Relay from 'relay-runtime';
import { type Operation, operations, type Variables } from './operations.js';
import { scratch } from './server.js';

interface Sink {
  next(result: { data?: unknown; errors?: unknown; error?: unknown }): void;
  error(error: unknown): void;
  complete(): void;
}

/** Starts an operation, and returns the function that cancels it. */
export type Send = (operation: Operation, variables: Variables, sink: Sink) => () => void;

export interface Endpoint {
  url: string;
  headers: { authorization: string };
}

/** A message of a stream can hold several states of one record, so it must bypass normalized caches. */
const isStream = (operation: Operation) => operation === 'NotesChangesSubscription';
const isMutation = (operation: Operation) => operation.endsWith('Mutation');

function socket({ url, headers }: Endpoint) {
  return createWsClient({
    url: url.replace('http', 'ws'),
    connectionParams: headers,
    retryAttempts: 0,
  });
}

function plain(client: { subscribe(request: { query: string; variables: Variables }, sink: Sink): () => void }): Send {
  return (operation, variables, sink) => client.subscribe({ query: operations[operation], variables }, sink);
}

function apollo(endpoint: Endpoint): Send {
  const client = new ApolloClient({ link: new GraphQLWsLink(socket(endpoint)), cache: new InMemoryCache() });
  return (operation, variables, sink) => {
    const document = gql(operations[operation]);
    if (isMutation(operation)) {
      client.mutate({ mutation: document, variables }).then(sink.next, sink.error);
      return () => {};
    }
    const fetchPolicy = isStream(operation) ? 'no-cache' : undefined;
    const subscription = client.subscribe({ query: document, variables, fetchPolicy }).subscribe(sink);
    return () => subscription.unsubscribe();
  };
}

function urql(endpoint: Endpoint, transport: 'socket' | 'fetch'): Send {
  const ws = socket(endpoint);
  const overSocket = subscriptionExchange({
    forwardSubscription: request => ({
      subscribe: sink => ({ unsubscribe: ws.subscribe({ ...request, query: request.query ?? '' }, sink) }),
    }),
  });
  const client = new UrqlClient({
    url: endpoint.url,
    fetchOptions: { headers: endpoint.headers },
    fetchSubscriptions: transport === 'fetch',
    exchanges: [cacheExchange, fetchExchange, overSocket],
  });
  return (operation, variables, sink) =>
    client[isMutation(operation) ? 'mutation' : 'subscription'](operations[operation], variables).subscribe(sink.next)
      .unsubscribe;
}

/** Runs the Relay compiler on documents and the served schema, and returns a loader of its artifacts. */
export async function compileForRelay(
  { url, headers }: { url: string; headers?: Endpoint['headers'] },
  documents: string[],
): Promise<(operation: string) => Relay.ConcreteRequest> {
  const project = mkdtempSync(join(scratch, 'relay-'));
  const config = { src: '.', schema: 'schema.graphql', language: 'javascript', eagerEsModules: false };
  const files = {
    'relay.config.json': JSON.stringify(config),
    'schema.graphql': await (await fetch(new URL('/schema.graphql', url), { headers })).text(),
    'Notes.js': documents.map(text => `graphql\`${text}\`;`).join('\n'),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  execFileSync(resolve('node_modules/.bin/relay-compiler'), ['--output', 'quiet-with-errors'], {
    cwd: project,
    stdio: ['ignore', 2, 2],
  });
  return operation => createRequire(import.meta.url)(join(project, '__generated__', `${operation}.graphql.js`));
}

async function relay(endpoint: Endpoint): Promise<Send> {
  const [artifact, ws] = [await compileForRelay(endpoint, Object.values(operations)), socket(endpoint)];
  const execute = ({ text, name }: Relay.RequestParameters, variables: Relay.Variables) =>
    Relay.Observable.create<Relay.GraphQLResponse>(sink =>
      ws.subscribe({ query: text ?? '', operationName: name, variables }, sink as Sink),
    );
  const network = Relay.Network.create(execute, execute);
  const store = () => new Relay.Store(new Relay.RecordSource());
  const normalized = new Relay.Environment({ network, store: store() });
  const forStreams = new Relay.Environment({ network, store: store(), getDataID: () => undefined });
  return (operation, variables, sink) => {
    const environment = isStream(operation) ? forStreams : normalized;
    const [request, onData] = [artifact(operation), (data: unknown) => sink.next({ data })];
    const started = isMutation(operation)
      ? Relay.commitMutation(environment, { mutation: request, variables, onCompleted: onData, onError: sink.error })
      : Relay.requestSubscription(environment, {
          subscription: request,
          variables,
          onNext: onData,
          onError: sink.error,
        });
    return started.dispose;
  };
}

function curl({ url, headers }: Endpoint): Send {
  return (operation, variables, sink) => {
    const body = JSON.stringify({ query: operations[operation], variables });
    const sent = ['-H', 'content-type: application/json', '-H', `authorization: ${headers.authorization}`, '-d', body];
    const child = spawn('curl', ['-sN', '--noproxy', '*', ...sent, url]).on('error', sink.error);
    createInterface(child.stdout).on('line', line => line && sink.next(JSON.parse(line)));
    return () => child.kill();
  };
}

export const libraries: Record<string, (endpoint: Endpoint) => Send | Promise<Send>> = {
  'graphql-ws': endpoint => plain(socket(endpoint)),
  'graphql-sse': endpoint => plain(createSseClient({ ...endpoint, retryAttempts: 0 })),
  'Apollo Client': apollo,
  'urql over graphql-ws': endpoint => urql(endpoint, 'socket'),
  'urql over fetch': endpoint => urql(endpoint, 'fetch'),
  Relay: relay,
  curl,
};
