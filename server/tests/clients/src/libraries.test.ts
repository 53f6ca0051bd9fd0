// One scenario through every client library, against a server that requires a key.

import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { inspect } from 'node:util';
import { type Endpoint, libraries, type Send } from './libraries.js';
import type { Operation, Results, Variables } from './operations.js';
import { Server, until, vivarium } from './server.js';

const server = new Server('single', ['--schema', 'schema.graphql']);
let endpoint: Endpoint;

before(async () => {
  await server.start();
  const key = /vivk_\w+/.exec(vivarium('key', 'create', 'tests', '--role', 'admin', '--url', server.origin));
  endpoint = { url: `${server.origin}/graphql`, headers: { authorization: `Bearer ${key}` } };
});
after(() => server.stop());

/** Starts an operation for the rest of a test, and returns a function that waits for its next result. */
function start<O extends Operation>(context: TestContext, send: Send, operation: O, variables: Variables) {
  const received: { data?: unknown; failure?: unknown }[] = [];
  const cancel = send(operation, variables, {
    next: ({ data, errors, error }) => received.push({ data, failure: errors ?? error }),
    error: failure => received.push({ failure }),
    complete: () => received.push({ failure: 'the operation has completed' }),
  });
  context.after(() => cancel());
  return async () => {
    const { data, failure } = await until(`a result of ${operation}`, () => received.shift());
    if (failure) throw new Error(inspect(failure, { depth: 6 }));
    return data as Results[O];
  };
}

/** The changes of the next message that has any. */
async function changes(next: () => Promise<Results['NotesChangesSubscription']>): Promise<string> {
  return until('a change', async () =>
    (await next()).noteChanges.map(({ kind, note }) => `${kind} ${note.text}`).join(),
  );
}

for (const [owner, connect] of Object.entries(libraries)) {
  test(`${owner} follows a live query, resumes a stream and reports a refusal`, async context => {
    const send = await connect(endpoint);
    const live = start(context, send, 'NotesLiveSubscription', { owner });
    const stream = start(context, send, 'NotesChangesSubscription', { owner });
    const texts = async () => (await live()).notes.nodes.map(note => note.text);
    assert.deepEqual([await texts(), (await stream()).noteChanges], [[], []]);

    const { createNote } = await start(context, send, 'NotesCreateMutation', { owner, text: 'draft' })();
    assert.deepEqual([await texts(), await changes(stream)], [['draft'], 'CREATED draft']);

    // Line breaks and multi-byte characters must survive the framing.
    const text = 'größer\n\ndata: 🌱';
    await start(context, send, 'NotesUpdateMutation', { id: createNote.note.id, text })();
    assert.deepEqual([await texts(), await changes(stream)], [[text], `UPDATED ${text}`]);

    const resume = (after: string) => start(context, send, 'NotesChangesSubscription', { owner, after });
    assert.equal(await changes(resume(createNote.commit.version)), `UPDATED ${text}`);
    const beforeCreation = String(BigInt(createNote.commit.version) - 1n);
    assert.equal(await changes(resume(beforeCreation)), `CREATED draft,UPDATED ${text}`);
    await assert.rejects(resume('9000000000000000'), /INVALID_CURSOR/);
  });
}
