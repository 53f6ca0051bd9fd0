// graphql-ws with its default options, at a node that has no room for it.

import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { createClient } from 'graphql-ws';
import { NO_SOCKET, NO_SUBSCRIPTION, startSmallServer } from './full-node.js';
import { type Server, until } from './server.js';

/** Follows the number of notes on a socket of its own. */
async function follow(context: TestContext, server: Server) {
  const client = createClient({ url: `${server.origin.replace('http', 'ws')}/graphql` });
  const seen: { count?: number; closeCode?: number; failure?: unknown } = {};
  client.on('closed', event => Object.assign(seen, { closeCode: (event as { code: number }).code }));
  const leave = client.subscribe<{ notes: { totalCount: number } }>(
    { query: 'subscription { notes { totalCount } }' },
    {
      next: ({ data }) => Object.assign(seen, { count: data?.notes.totalCount }),
      error: failure => Object.assign(seen, { failure }),
      complete() {},
    },
  );
  context.after(leave);
  await until('a result or a close', () => Object.keys(seen).length);
  return { seen, leave };
}

describe('graphql-ws comes back to a full node, which serves the others meanwhile', { concurrency: true }, () => {
  for (const setting of [NO_SOCKET, NO_SUBSCRIPTION]) {
    test(setting, async context => {
      const server = await startSmallServer(context, 'schema.graphql', setting);
      const served: Awaited<ReturnType<typeof follow>>[] = [];
      let newcomer = await follow(context, server);
      while (newcomer.seen.count === 0) {
        assert.ok(served.push(newcomer) < 20, 'the node fills up');
        newcomer = await follow(context, server);
      }
      assert.deepEqual({ ...newcomer.seen }, { closeCode: 1013 });

      const query = 'mutation { createNote(data: { owner: "a", text: "a" }) { __typename } }';
      await server.post('/graphql', { query });
      await until('the next result of the others', () => served.every(({ seen }) => seen.count === 1));
      for (const { leave } of served) leave();
      await until('the first result', () => newcomer.seen.count ?? newcomer.seen.failure);
      assert.deepEqual({ ...newcomer.seen }, { closeCode: 1013, count: 1 });
    });
  }
});
