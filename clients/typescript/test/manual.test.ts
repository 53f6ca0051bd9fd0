// The examples of the README and of docs/guide/clients.md, compiled and run in a project that has installed the packed package.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type ApolloClient, gql, type TypedDocumentNode } from '@apollo/client';
import type { Client as UrqlClient } from '@urql/core';
import Relay from 'relay-runtime';
import { until, vivarium } from '../../../server/tests/clients/src/server.js';
import { direct, startServer, WebSocket } from './notes.js';
import { FaultyProxy } from './proxy.js';

const SHOP = '../../examples/shop';
const MANUAL = '../../docs/guide/clients.md';
// Below this package, so that the examples find its GraphQL libraries.
const project = resolve('build/project');
const { version } = JSON.parse(readFileSync('package.json', 'utf8'));

function run(command: string, args: string[], cwd = project, env = process.env): string {
  try {
    return execFileSync(command, args, { cwd, env, encoding: 'utf8', stdio: 'pipe', timeout: 120_000 });
  } catch (error) {
    assert.fail(`${error}\n${(error as { stdout: string }).stdout}`);
  }
}

function blocks(path: string, language: string): string {
  const found = [...readFileSync(path, 'utf8').matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))];
  assert.ok(found.length > 0);
  return found.map(match => match[1]).join('\n');
}

const write = (name: string, text: string) => writeFileSync(join(project, name), text);

rmSync(project, { recursive: true, force: true });
mkdirSync(join(project, 'src'), { recursive: true });
write('package.json', '{ "type": "module" }');
run('npm', ['pack', '--pack-destination', project], '.');
run('npm', ['install', '--offline', '--no-audit', '--no-fund', `./vivarium-db-client-${version}.tgz`]);
write('readme.ts', blocks('README.md', 'ts'));
write('manual.ts', blocks(MANUAL, 'ts'));
const compilerOptions = { strict: true, module: 'NodeNext', target: 'ES2022', skipLibCheck: true, types: ['node'] };
write('tsconfig.json', JSON.stringify({ compilerOptions, files: ['readme.ts', 'manual.ts'] }));
run(resolve('node_modules/.bin/tsc'), ['-p', '.']);

const server = await startServer(undefined, `${SHOP}/schema.graphql`);
after(() => server.stop());
vivarium('import', `${SHOP}/Category.jsonl`, `${SHOP}/Product.jsonl`, '--url', server.origin);

const ADD_STOCK = `mutation StockMutation {
  updateProduct(by: { sku: "POT-TER-14" }, increment: { stock: 1 }) { product { id stock price } }
}`;
const LIVE_STOCK = 'subscription { product(by: { sku: "POT-TER-14" }) { id stock } }';
const PAGE = `query ($after: String) {
  products(first: 2, after: $after, orderBy: { title: ASC }) {
    edges { cursor node { id parcel { grams } } }
    pageInfo { endCursor hasNextPage }
    aggregate { count }
  }
}`;

interface Manual {
  apollo: ApolloClient;
  urql: UrqlClient;
  relay: Relay.Environment;
}

interface Stock {
  product: { stock: number };
}

interface Page {
  products: { edges: unknown[]; pageInfo: { endCursor: string } };
}

async function stock(): Promise<number> {
  const query = '{ product(by: { sku: "POT-TER-14" }) { stock } }';
  return (await direct(server).request<{ product: { stock: number } }>(query)).product.stock;
}

function load(t: TestContext, url: string): Promise<Manual> {
  process.env.VIVARIUM_URL = url;
  return import(`${pathToFileURL(join(project, 'manual.js'))}?${t.name}`);
}

/** The manual's clients, behind a proxy that loses their first answer. */
async function clients(t: TestContext): Promise<Manual> {
  const proxy = await FaultyProxy.start(t, server);
  proxy.faults.push('lose');
  return load(t, proxy.url);
}

test('the package has the version of the server', () => {
  assert.equal(vivarium('--version').replace(/ \(test build.*\)$/, ''), `vivarium ${version}`);
  assert.ok(readFileSync('README.md', 'utf8').includes(`vivarium-db-client-${version}.tgz`));
});

test('the examples of the README run', async () => {
  const before = await stock();
  const printed = run(process.execPath, ['readme.js'], project, { ...process.env, VIVARIUM_URL: server.origin });
  assert.match(printed, new RegExp(`^${before + 5}\n.*breaks its check.*'UPDATED'.*stock: ${before} `, 'ms'));
});

test('Apollo Client commits once and joins pages', async t => {
  const [{ apollo }, before] = [await clients(t), await stock()];
  await apollo.mutate({ mutation: gql(ADD_STOCK) });
  assert.equal(await stock(), before + 1);

  const query: TypedDocumentNode<Page, { after?: string | undefined }> = gql(PAGE);
  const { data } = await apollo.query({ query });
  await apollo.query({ query, variables: { after: data?.products.pageInfo.endCursor }, fetchPolicy: 'network-only' });
  await apollo.query({
    query: gql('{ products(first: 1, orderBy: [{ title: ASC }]) { nodes { id parcel { alive } } } }'),
  });
  assert.equal(apollo.readQuery({ query })?.products.edges.length, 4);
});

test('urql commits once and joins pages without a warning', async t => {
  const warn = t.mock.method(console, 'warn');
  const [{ urql }, before] = [await clients(t), await stock()];
  assert.equal((await urql.mutation(ADD_STOCK, {})).error, undefined);
  assert.equal(await stock(), before + 1);

  const first = await urql.query<Page>(PAGE, {});
  const both = await urql.query<Page>(PAGE, { after: first.data?.products.pageInfo.endCursor });
  assert.equal(both.data?.products.edges.length, 4);
  assert.equal(warn.mock.callCount(), 0);
});

test('Relay compiles with the types of scalars, commits once, and subscribes', async t => {
  write('relay.config.json', blocks(MANUAL, 'json'));
  mkdirSync(join(project, 'vivarium'));
  write('vivarium/api.graphql', await (await fetch(`${server.origin}/schema.graphql`)).text());
  write('src/Stock.ts', `graphql\`${ADD_STOCK}\`;`);
  write('src/Live.ts', `graphql\`${LIVE_STOCK.replace('subscription', 'subscription LiveSubscription')}\`;`);
  run(resolve('node_modules/.bin/relay-compiler'), ['--noWatchman']);
  const artifact = join(project, 'src/__generated__/StockMutation.graphql');
  assert.match(readFileSync(`${artifact}.ts`, 'utf8'), /readonly price: string;/);
  const live = join(project, 'src/__generated__/LiveSubscription.graphql');
  const sources = [`${artifact}.ts`, `${live}.ts`];
  run(resolve('node_modules/.bin/tsc'), ['--ignoreConfig', '--noCheck', '--module', 'NodeNext', ...sources]);
  const { default: subscription } = await import(pathToFileURL(`${live}.js`).href);
  const { default: mutation } = await import(pathToFileURL(`${artifact}.js`).href);

  const [{ relay }, before] = [await clients(t), await stock()];
  await new Promise((onCompleted, onError) =>
    Relay.commitMutation(relay, { mutation, variables: {}, onCompleted, onError }),
  );
  assert.equal(await stock(), before + 1);

  const shown = await new Promise<unknown>((onNext, onError) => {
    const running = Relay.requestSubscription(relay, { subscription, variables: {}, onNext, onError });
    t.after(() => running.dispose());
  });
  assert.equal((shown as Stock).product.stock, before + 1);
});

test('Apollo Client and urql share a socket, and their operations outlast a restart', async t => {
  const sends = t.mock.method(WebSocket.prototype, 'send');
  Object.assign(globalThis, { WebSocket });
  t.after(() => Reflect.deleteProperty(globalThis, 'WebSocket'));
  const { apollo, urql } = await load(t, server.origin);
  const before = await stock();
  const live: unknown[] = [];
  const follow = (index: number) => (result: { data?: Stock | undefined; error?: unknown }) => {
    live[index] = result.error ?? result.data?.product.stock;
  };
  for (const subscription of [
    apollo.subscribe<Stock>({ query: gql(LIVE_STOCK) }).subscribe(follow(0)),
    urql.subscription<Stock>(LIVE_STOCK, {}).subscribe(follow(1)),
  ]) {
    t.after(() => subscription.unsubscribe());
  }
  const bothShow = (value: number) => until(`a stock of ${value}`, () => live[0] === value && live[1] === value);
  await bothShow(before);
  assert.equal(new Set(sends.mock.calls.map(call => call.this)).size, 1);

  const { host } = new URL(server.origin);
  await server.stop();
  const results = Promise.all([
    apollo.query({ query: gql(PAGE) }),
    apollo.mutate({ mutation: gql(ADD_STOCK) }),
    urql.query(PAGE, {}).toPromise(),
    urql.mutation(ADD_STOCK, {}).toPromise(),
  ]);
  await server.start(host);
  for (const { data, error } of await results) assert.ok(data, String(error));
  await bothShow(before + 2);
  assert.equal(await stock(), before + 2);
});
