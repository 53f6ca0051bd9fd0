import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@vivarium-db/client';
import { until } from '../../../server/tests/clients/src/server.js';

/** A client whose nodes answer probes after these times, on a clock that only they advance. */
function clientOf(t: TestContext, distancesMs: Record<string, number>) {
  const world = { nowMs: 0, probes: 0, down: [] as string[], leader: '', served: '' };
  const waiting: { dueMs: number; wake: () => void }[] = [];
  t.mock.method(performance, 'now', () => world.nowMs);
  const wakeNext = () => {
    const { dueMs, wake } = waiting.sort((a, b) => a.dueMs - b.dueMs).shift() ?? assert.fail();
    world.nowMs = dueMs;
    world.probes++;
    wake();
  };
  const db = connect({
    url: Object.keys(distancesMs).map(name => `http://${name}.test/db/shop`),
    token: 'secret',
    fetch: async (url, init) => {
      const { host, pathname } = new URL(String(url));
      const name = host.replace('.test', '');
      if (pathname === '/health/live') {
        assert.equal(init?.headers, undefined);
        setImmediate(wakeNext);
        await new Promise<void>(wake => waiting.push({ dueMs: world.nowMs + (distancesMs[name] ?? 0), wake }));
        return { ok: true, text: async () => '' } as Response;
      }
      if (world.down.includes(name)) throw new TypeError('down');
      world.served = name;
      return Response.json({ data: {} }, { headers: name === world.leader ? { 'vivarium-avoid': 'leader' } : {} });
    },
  });
  const served = async () => {
    await db.request('{ __typename }');
    return world.served;
  };
  const surveyed = async () => {
    world.probes = 0;
    await served();
    await until('all probes are answered', () => world.probes === 3 * Object.keys(distancesMs).length);
  };
  return { world, served, surveyed };
}

test('the nearest node is used, then the next nearest, and the nearest again after five minutes', async t => {
  const { world, served, surveyed } = clientOf(t, { far: 300, farthest: 600, near: 4, next: 60 });
  await surveyed();
  assert.equal(await served(), 'near');
  world.down = ['near'];
  assert.equal(await served(), 'next');
  world.down = ['near', 'next'];
  assert.equal(await served(), 'far');
  world.down = [];
  assert.equal(await served(), 'far');
  world.nowMs += 300_000;
  await surveyed();
  assert.equal(await served(), 'near');
});

test('the leader is spared only for a node that is as near', async t => {
  const { world, served, surveyed } = clientOf(t, { a: 6, far: 300, b: 4, farthest: 600 });
  await surveyed();
  world.leader = 'a';
  assert.deepEqual([await served(), await served()], ['a', 'b']);
  world.down = ['b'];
  world.leader = 'far';
  assert.equal(await served(), 'far');
  world.nowMs += 61_000;
  assert.deepEqual([await served(), await served()], ['far', 'far']);
});

test('clients with the same nodes and the same fetch share a survey, and 64 surveys are kept', async () => {
  let probes = 0;
  const counting = (): typeof fetch => async url => {
    if (String(url).endsWith('/health/live')) probes++;
    return Response.json({ data: {} });
  };
  const shared = counting();
  const probesOf = async (name: string, fetch = shared, database = 'shop') => {
    probes = 0;
    const db = connect({ url: ['http://first.test', `http://${name}.test`], database, fetch });
    await db.request('{ __typename }');
    await sleep(5);
    return probes;
  };
  await probesOf('loads-the-part');
  await until('the part is loaded', () => probes === 6);
  assert.deepEqual([await probesOf('a'), await probesOf('a'), await probesOf('a', shared, 'other')], [6, 0, 0]);
  assert.equal(await probesOf('a', counting()), 6);
  for (let nth = 0; nth < 63; nth++) assert.equal(await probesOf(`n${nth}`), 6);
  assert.deepEqual([await probesOf('a'), await probesOf('last'), await probesOf('a')], [0, 6, 6]);
});
