import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect, VivariumError } from '@vivarium-db/client';
import { Server, scratch, until, vivarium } from '../../../server/tests/clients/src/server.js';
import { Browser, IN_TAB } from './browser.js';
import { NO_BACKOFF, patchedPackage } from './patched.js';

const SCHEMA = `type Note @collection { id: ID! text: String }
type Mutation { ask: String! @action(role: "admin") }`;
const MODULE = `export async function ask(_, ctx) {
  const response = await ctx.fetch("model");
  return response.ok ? response.text() : [..."x".repeat(200)].map(() => ctx.fetch("model"));
}`;

const asked: ServerResponse[] = [];
const model = createServer((_, response) => asked.push(response)).listen(0, '127.0.0.1');
await once(model, 'listening');

function saved(name: string, text: string): string {
  writeFileSync(join(scratch, name), text);
  return join(scratch, name);
}

const config = `[functions.destinations.model]\nurl = "http://127.0.0.1:${(model.address() as AddressInfo).port}"`;
const server = new Server('actions', [
  `--schema=${saved('actions.graphql', SCHEMA)}`,
  `--functions=${saved('actions.js', MODULE)}`,
  `--config=${saved('actions.toml', config)}`,
  '--dev-access',
]);
await server.start();
after(async () => {
  await server.stop();
  model.close();
});

/** Begins an action, and returns once a later ordered write has passed it. */
async function overtaken() {
  const db = connect({ url: server.origin, ordered: true });
  const outcome = db.request('mutation { ask }').catch((error: unknown) => error);
  await db.request('mutation { createNote(data: {}) { note { id } } }');
  return { outcome, response: await until('the request to the model', () => asked.pop()) };
}

test('ordered writes pass a slow action, which runs once', async () => {
  const { outcome, response } = await overtaken();
  response.end('an answer');
  assert.deepEqual(await outcome, { ask: 'an answer' });
  assert.equal(asked.length, 0);
});

test('a slow action that fails has its own error, and no unknown outcome', async () => {
  const { outcome, response } = await overtaken();
  response.writeHead(503).end();
  const error = await outcome;
  assert.ok(error instanceof VivariumError);
  assert.equal(error.code, 'QUERY_TOO_COMPLEX');
  assert.equal(asked.length, 0);
});

test('a stored action whose node went down has an unknown outcome, and the later writes go on', async t => {
  const browser = new Browser(await patchedPackage([NO_BACKOFF], IN_TAB));
  t.after(() => browser.kill());
  const { db } = await browser.open({ url: server.origin });
  await db.write('ask', 'mutation { ask }')({});
  const later = await db.write('note', 'mutation { createNote(data: {}) { note { id } } }')({});
  await until('the request to the model', () => asked.pop());

  const { host } = new URL(server.origin);
  await server.stop();
  await server.start(host);
  await until('the end of both writes', () => db.outbox.get().waiting.length === 0);
  await later.result();
  const failures = db.outbox.get().failed.map(({ name, error }) => [name, error.name]);
  assert.deepEqual(failures, [['ask', 'OutcomeUnknownError']]);
  assert.equal(asked.length, 0);
});

test('a stored action fails with the reason while jobs stay paused, and the later writes go on', async t => {
  vivarium('jobs', 'pause', '--url', server.origin);
  t.after(() => vivarium('jobs', 'resume', '--url', server.origin));
  const browser = new Browser(await patchedPackage([NO_BACKOFF], IN_TAB));
  t.after(() => browser.kill());
  let refusals = 0;
  const { db } = await browser.open({ url: server.origin, onRetry: () => refusals++ });
  const action = await db.write('ask', 'mutation { ask }')({});
  const later = await db.write('note', 'mutation { createNote(data: {}) { note { id } } }')({});

  await until('the end of the action', () => refusals > 30 || db.outbox.get().failed.length > 0);
  assert.ok(refusals > 1 && refusals <= 30, `${refusals} refusals`);
  await assert.rejects(action.result(), { name: 'VivariumError', message: /jobs of this database are paused/ });
  await later.result();
  assert.equal(asked.length, 0);
});
