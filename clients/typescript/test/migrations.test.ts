// `testDatabase({ before })`.

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { testDatabase } from '@vivarium-db/client/testing';
import { scratch } from '../../../server/tests/clients/src/server.js';

const FILES = {
  'schema.graphql': `type Note @collection { id: ID! size: Int! }
    type Query { answer: Int @function(role: "public") }
    extend schema @migrated(to: "0001-sizes")`,
  'functions.js': 'export const answer = () => 42;',
  'seed/Note.jsonl': '{"size":7}',
  'migrations/0001-sizes/schema.graphql': 'type Note @collection { id: ID! text: String! size: Int }',
  'migrations/0001-sizes/migrate.js': `export const Note = async ({ id, text }, tx) => {
    if (!text) throw new Error('an empty note');
    const update = 'mutation ($id: ID!, $size: Int) { updateNote(by: { id: $id }, data: { size: $size }) { __typename } }';
    await tx.admin(update, { id, size: text.length });
  };`,
};

const root = join(scratch, 'migrating-project');
for (const [name, text] of Object.entries(FILES)) {
  const path = join(root, 'vivarium', name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}
const options = { root, binary: process.env.SERVER_BINARY };

test('a test creates old records before a migration, and runs it', async () => {
  await using app = await testDatabase({ ...options, before: 'sizes' });
  await app.admin.request('mutation { createNotes(data: [{ text: "fern" }, { text: "" }]) { __typename } }');
  await assert.rejects(app.migrate(), /0001-sizes failed at Note .*an empty note/);

  await app.admin.request('mutation { deleteNotes(where: { text: { eq: "" } }) { __typename } }');
  await app.migrate();
  assert.deepEqual(await app.admin.request('{ answer notes { nodes { size } } }'), {
    answer: 42,
    notes: { nodes: [{ size: 4 }] },
  });
});

test('an unknown migration is an error that lists the known ones', async () => {
  await assert.rejects(testDatabase({ ...options, before: 'size' }), /no migration size\. .* 0001-sizes/);
});
