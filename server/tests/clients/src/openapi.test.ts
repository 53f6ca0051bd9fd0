// The OpenAPI document through a validator, and through a generator whose client then calls the server.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { Validator } from '@seriousme/openapi-schema-validator';
import { Server, vivarium } from './server.js';

function run(command: string, ...args: string[]): void {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: 'openapi', encoding: 'utf8', timeout: 120_000 });
  assert.equal(status, 0, stdout + stderr);
}

async function validate(server: Server, headers: Record<string, string> = {}): Promise<void> {
  const response = await fetch(`${server.origin}/openapi.json`, { headers });
  const validator = new Validator();
  assert.deepEqual(await validator.validate((await response.json()) as Record<string, unknown>), { valid: true });
  assert.equal(validator.version, '3.1');
}

test('a client generated from the document reads and writes', async context => {
  const server = new Server('shop', ['--schema', '../it/rest/shop.graphql']);
  await server.start();
  context.after(() => server.stop());
  await validate(server);
  run('npx', '--no', '--', 'openapi-typescript', `${server.origin}/openapi.json`, '--output', 'api.d.ts');
  run('npx', '--no', '--', 'tsc', '--project', '.');
  run('node', '--enable-source-maps', 'build/scenario.js', server.origin);
});

test('the documents of roles are valid', async context => {
  const server = new Server('teams', ['--schema', '../../../examples/teams/schema.graphql']);
  await server.start();
  context.after(() => server.stop());
  const key = /vivk_\w+/.exec(vivarium('key', 'create', 'tests', '--role', 'admin', '--url', server.origin));
  for (const role of ['admin', 'user', 'public']) {
    await validate(server, { authorization: `Bearer ${key}`, 'vivarium-as': `role=${role}` });
  }
});
