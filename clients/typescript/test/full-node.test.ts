import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type Document, VivariumError } from '@vivarium-db/client';
import { NO_SOCKET, NO_SUBSCRIPTION, startSmallServer } from '../../../server/tests/clients/src/full-node.js';
import { until } from '../../../server/tests/clients/src/server.js';
import { Create, direct, WebSocket } from './notes.js';
import { record } from './posts.js';

const Notes: Document<{ notes: { totalCount: number } }> = 'subscription { notes { totalCount } }';

for (const setting of [NO_SOCKET, NO_SUBSCRIPTION]) {
  test(`a live query comes back to a node that was full under ${setting}`, async t => {
    const server = await startSmallServer(t, 'test/schema.graphql', setting);
    const refusals: Error[] = [];
    const follow = async () => {
      const db = connect({ url: server.origin, WebSocket, onRetry: error => refusals.push(error) });
      const follower = record(t, db.live(Notes));
      await follower.reaches(state => state.data ?? refusals.length);
      return follower;
    };
    const served = [];
    let newcomer = await follow();
    while (refusals.length === 0) {
      assert.ok(served.push(newcomer) < 20, 'the node fills up');
      newcomer = await follow();
    }

    await direct(server).request(Create, { text: 'a' });
    for (const other of served) await other.reaches(state => state.data?.notes.totalCount === 1);
    await until('a second refusal', () => refusals.length > 1);
    assert.ok(refusals.every(error => error instanceof VivariumError && error.code === 'UNAVAILABLE'));
    for (const other of served) other.stop();
    await newcomer.reaches(state => state.data?.notes.totalCount === 1);
  });
}
