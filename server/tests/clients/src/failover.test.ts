// Change streams on three real nodes, which are stopped one after the other under writes. The client libraries reconnect
// by themselves; the application only saves the token.

import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { createClient as createSseClient } from 'graphql-sse';
import { createClient as createWsClient } from 'graphql-ws';
import { operations, type Results, type Variables } from './operations.js';
import { freeAddress, Server, until, vivarium } from './server.js';

const owner = 'failover';
const WRITERS = 3;
/** Acknowledged writes between two events. */
const STEP = 20;

const nodes: Server[] = [];
after(() => Promise.all(nodes.map(node => node.stop())));

async function clusterView(node: Server) {
  type View = { cluster: { node: string; leader: string | null; members: { part: string }[] } };
  const body = { query: '{ cluster { node leader members { part } } }' };
  return (await node.post<View>('/admin/graphql', body).catch(() => undefined))?.cluster;
}

async function startCluster(): Promise<void> {
  let invitation: string[] | undefined;
  for (const size of [1, 2, 3]) {
    const address = await freeAddress();
    const node = new Server(`node-${size}`, ['--cluster-listen', address]);
    nodes.push(node);
    if (invitation) vivarium('cluster', 'join', '--data', node.data, ...node.options, ...invitation);
    invitation ??= ['--member', address, '--token', vivarium('cluster', 'init', '--data', node.data)];
    await node.start();
    const voters = async () => (await clusterView(node))?.members.filter(member => member.part === 'VOTER');
    await until(`${size} voters`, async () => (await voters())?.length === size);
    if (size === 1) vivarium('schema', 'apply', 'schema.graphql', '--url', node.origin);
  }
}

function findNode(role: 'leader' | 'follower'): Promise<Server> {
  return until(`a ${role}`, async () => {
    const views = await Promise.all(nodes.map(clusterView));
    return nodes[views.findIndex(view => view?.leader && (view.leader === view.node) === (role === 'leader'))];
  });
}

/** The node at `position`, or the next one that runs. */
function runningNode(position: number): Server {
  return (
    [...nodes, ...nodes].slice(position % nodes.length).find(node => node.isRunning) ?? assert.fail('no node runs')
  );
}

/** Subscribes at the node `home`, and at the following ones after each disconnect. */
function subscribe(context: TestContext, home: number, transport: 'ws' | 'sse', resume: () => Promise<void>) {
  const variables: Variables = { owner };
  const state = { transport, variables, texts: [] as string[], failures: [] as unknown[], connections: 0 };
  const url = () => `${runningNode(home + state.connections++).origin}/graphql`;
  const client =
    transport === 'ws'
      ? createWsClient({
          url: () => url().replace('http', 'ws'),
          retryWait: resume,
          shouldRetry: () => true,
        })
      : createSseClient({ url, retry: resume });
  const cancel = client.subscribe(
    { query: operations.NotesChangesSubscription, variables },
    {
      next(message: { data?: unknown; errors?: unknown; extensions?: unknown }) {
        if (message.errors) return void state.failures.push(message.errors);
        const { noteChanges } = message.data as Results['NotesChangesSubscription'];
        state.texts.push(...noteChanges.map(change => change.note.text));
        variables.after = (message.extensions as { version: string }).version;
      },
      error: error => state.failures.push(error),
      complete: () => state.failures.push('the stream has completed'),
    },
  );
  context.after(() => cancel());
  return state;
}

/** Creates a note exactly once, at any node that answers. */
async function create(position: number, text: string) {
  const body = { query: operations.NotesCreateMutation, variables: { owner, text } };
  const { createNote } = await until(`the commit of ${text}`, () =>
    runningNode(position)
      .post<Results['NotesCreateMutation']>('/graphql', body, { 'idempotency-key': text })
      .catch(() => undefined),
  );
  return { text, version: BigInt(createNote.commit.version) };
}

test('streams that resume at other nodes lose and repeat nothing', async context => {
  await startCluster();
  const commits: { text: string; version: bigint }[] = [];
  let isWriting = true;
  const moreWrites = async () => {
    const target = commits.length + STEP;
    await until('more writes', () => commits.length >= target || !isWriting);
  };
  // A subscriber reconnects only after further commits, so that it always has some to catch up on.
  const subscribers = (['ws', 'sse'] as const).flatMap(transport =>
    nodes.map((_, home) => subscribe(context, home, transport, moreWrites)),
  );
  const untilAll = (what: string, holds: (subscriber: (typeof subscribers)[number]) => unknown) =>
    until(what, () => {
      assert.deepEqual(
        subscribers.flatMap(subscriber => subscriber.failures),
        [],
      );
      return subscribers.every(holds);
    });
  await untilAll('the first tokens', subscriber => subscriber.variables.after);

  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (let nth = 0; isWriting; nth++) commits.push(await create(writer + nth, `${writer}-${nth}`));
  });
  try {
    for (const [role, signal] of [
      ['leader', 'SIGKILL'],
      ['follower', 'SIGKILL'],
      ['leader', 'SIGTERM'],
    ] as const) {
      await moreWrites();
      const victim = await findNode(role);
      const stoppedAt = Date.now();
      await victim.stop(signal);
      await moreWrites();
      context.diagnostic(`${signal} of a ${role}: ${STEP} more commits after ${Date.now() - stoppedAt} ms`);
      await victim.start();
    }
  } finally {
    isWriting = false;
    await Promise.all(writers);
  }
  commits.push(await create(0, 'last'));
  await untilAll('the last change', subscriber => subscriber.texts.includes('last'));

  const expected = commits.sort((a, b) => Number(a.version - b.version)).map(commit => commit.text);
  for (const { transport, texts } of subscribers) assert.deepEqual(texts, expected, transport);
  const resumed = subscribers.filter(subscriber => subscriber.connections > 1);
  assert.equal(new Set(resumed.map(subscriber => subscriber.transport)).size, 2, 'both transports have resumed');
  context.diagnostic(
    `${expected.length} commits; connections: ${subscribers.map(subscriber => subscriber.connections)}`,
  );
});
