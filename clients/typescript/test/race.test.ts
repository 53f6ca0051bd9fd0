import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { type Client, connect } from '@vivarium-db/client';
import { type Race, type RaceOptions, race, type TestApp, testDatabase } from '@vivarium-db/client/testing';
import {
  count,
  createInTwoRequests,
  lastOwners,
  mugOf,
  PROJECT,
  payment,
  staleForm,
  stock,
  twoUsers,
  updateMug,
} from './races/flows.js';

const IS_LONG = Boolean(process.env.LONG_TESTS);
const NO_FAULTS = { ...PROJECT, faults: false };
const append = (db: Client, text: string) =>
  db
    .request<{ append: string }>('mutation ($text: String!) { append(text: $text) }', { text })
    .then(data => data.append);
const logOf = (db: Client) =>
  db.request<{ log: { text: string } }>('{ log(by: { name: "log" }) { text } }').then(data => data.log.text);

/** A capital letter reads the log, and any other appends itself. Returns what the flow has read. */
async function play(db: Client, letters: string): Promise<string[]> {
  const read = [];
  for (const letter of letters) {
    if (/[A-Z]/.test(letter)) read.push(await logOf(db));
    else await append(db, letter);
  }
  return read;
}

/** Races flows of letters, and returns the final log of each run, with what the flows have read. */
async function statesOf(scripts: string[], options: RaceOptions = NO_FAULTS) {
  const states: string[] = [];
  const result = await race(
    app => ({
      flows: Object.fromEntries(scripts.map((letters, index) => [`flow${index}`, () => play(app.admin, letters)])),
      async check(outcomes) {
        const read = scripts.map((_, index) => Reflect.get(outcomes[`flow${index}`] ?? {}, 'value'));
        states.push(JSON.stringify([await logOf(app.admin), ...read]));
      },
    }),
    options,
  );
  return { ...result, states };
}

const CASES = { stock, payment, ...(IS_LONG && { lastOwners, staleForm, createInTwoRequests }) };
/** The failing order of each case that has the fewest switches. */
const ORDERS = {
  stock: /^(ann bob bob ann|bob ann ann bob)$/,
  payment: /^(ann:unknown ann bob|ann bob:unknown bob|bob:unknown bob ann|bob ann:unknown ann)$/,
  lastOwners: /^(ann bob bob ann|bob ann ann bob)$/,
  staleForm: /^(ann bob bob ann|bob ann ann bob)$/,
  createInTwoRequests: /^((ann\S* )+bob\S*( bob\S*)?|(bob\S* )+ann\S*( ann\S*)?)$/,
};

for (const [name, { buggy, fixed, check }] of Object.entries(CASES)) {
  test(`${name}: the bug fails in a simplest order, which can be repeated, and the fix passes`, async () => {
    const { message } = await race(twoUsers(buggy, check), PROJECT).then(
      () => assert.fail('It has passed.'),
      error => error,
    );
    const only = /\nRepeat it with \{ only: "(.*)" \}\.$/.exec(message)?.[1] ?? assert.fail(message);
    assert.match(only, ORDERS[name as keyof typeof CASES]);
    await assert.rejects(race(twoUsers(buggy, check), { ...PROJECT, only }), { message: /^Run 1 fails/ });

    const faults = IS_LONG || only.includes(':');
    assert.ok((await race(twoUsers(fixed, check), { ...PROJECT, faults })).isComplete);
  });
}

test('a report has each request with its result', async () => {
  const { buggy, check } = stock;
  const report =
    /^Run 1 fails: .*2 !== 1.*\n {2}ann {2}Mug {2}\{"product":\{"stock":1,.*\n {2}bob {2}Buy {2}commits\n/s;
  await assert.rejects(race(twoUsers(buggy, check), { ...PROJECT, only: 'ann bob bob ann' }), { message: report });
});

test('flows of m and n mutations run in as many orders as the binomial coefficient says, each once', async () => {
  const sizes: [string[], number][] = [
    [['a', 'x'], 2],
    [['abc', 'xy'], 10],
  ];
  if (IS_LONG) sizes.push([['abcd', 'wxyz'], 70], [['ab', 'k', 'xy'], 30]);
  for (const [scripts, expected] of sizes) {
    const { orders, states, isComplete } = await statesOf(scripts);
    assert.deepEqual([orders, new Set(states).size, isComplete], [expected, expected, true]);
  }
});

/** The states of all orders of two flows, by a model of the log and without any reduction. */
function modelled(scripts: string[], log = '', read: string[][] = scripts.map(() => [])): string[] {
  if (scripts.every(letters => letters === '')) return [JSON.stringify([log, ...read])];
  return scripts.flatMap(([letter], index) => {
    if (!letter) return [];
    const rest = scripts.with(index, scripts[index]?.slice(1) ?? '');
    if (/[A-Z]/.test(letter)) return modelled(rest, log, read.with(index, [...(read[index] ?? []), log]));
    return modelled(rest, log + letter, read);
  });
}

test('random flows reach exactly the states of a full search, and real concurrency reaches no other', async () => {
  for (let seed = 1; seed <= (IS_LONG ? 20 : 1); seed++) {
    let state = seed * 7919;
    const isRead = () => {
      state = (state * 48_271) % 2_147_483_647;
      return state % 2 === 0;
    };
    const letters = seed % 4 === 0 ? ['ab', 'kl', 'xy'] : ['abc', 'xyz'];
    const scripts = letters.map(own => `R${own.slice(1).replace(/./g, letter => (isRead() ? 'R' : letter))}`);
    if (!/[a-z]/.test(scripts.join(''))) continue;
    const { states, orders } = await statesOf(scripts);
    assert.deepEqual(new Set(states), new Set(modelled(scripts)), `${scripts}`);
    assert.ok(orders < modelled(scripts).length, 'The first reads commute.');

    for (let round = 0; round < 3; round++) {
      await using app = await testDatabase(PROJECT);
      const read = await Promise.all(scripts.map(letters => play(app.admin, letters)));
      assert.ok(states.includes(JSON.stringify([await logOf(app.admin), ...read])), `${scripts}`);
    }
  }
});

test('the open requests of one flow are choices of their own, but ordered writes wait inside the client', async () => {
  const logsOf = async (ordered: boolean) => {
    const logs: string[] = [];
    const setup = ({ admin }: TestApp): Race => ({
      flows: { page: () => Promise.all([...'abc'].map(letter => append(admin, letter))) },
      check: async () => logs.push(await logOf(admin)),
    });
    await race(setup, { ...NO_FAULTS, ordered });
    return logs.sort();
  };
  assert.deepEqual(await logsOf(true), ['abc']);
  assert.deepEqual(await logsOf(false), ['abc', 'acb', 'bac', 'bca', 'cab', 'cba']);
});

test('a write meets each fault, its retry can be overtaken, and a closed page does not go on', async () => {
  const seen: string[] = [];
  const result = await race(app => {
    const events: string[] = [];
    const page = () =>
      append(app.admin, 'a')
        .then(String, error => error.name)
        .finally(() => events.push('finally'));
    return {
      flows: { page },
      async check({ page }) {
        seen.push([await logOf(app.admin), page?.status === 'fulfilled' ? page.value : page?.status, ...events].join());
      },
    };
  }, PROJECT);
  assert.deepEqual(seen.sort(), [
    ',OutcomeUnknownError,finally',
    ',closed',
    'a,OutcomeUnknownError,finally',
    'a,a,finally',
    'a,a,finally',
  ]);
  assert.deepEqual(result, { orders: 1, faults: 4, isComplete: true });

  const { states } = await statesOf(['a', 'x'], { ...PROJECT, only: 'flow0:lost flow1 flow0' });
  assert.deepEqual(states, ['["ax",[],[]]']);
});

/** A race of one flow, with a check that passes. */
const alone =
  (flow: (app: TestApp) => unknown) =>
  (app: TestApp): Race => ({ flows: { page: () => flow(app) }, check() {} });

/** Two flows append their names, and the later one then does more. */
const inSecondPlace = (more: (db: Client) => Promise<unknown>) =>
  twoUsers(
    async (db, name) => (await append(db, name)) === name || more(db),
    async () => {},
  );

let runs = 0;
const LIVE = 'subscription { logs(first: 1) { totalCount } }';
const STALE = 'query @consistency(level: STALE) { logs { totalCount } }';

/** Each would pass without having looked. */
const TRAPS: Record<string, [(app: TestApp) => Race | Promise<Race>, RegExp, RaceOptions?]> = {
  'a flow without a request': [alone(() => {}), /flow page sent no request/],
  'a global client beside the given one': [
    alone(async app => {
      await logOf(app.admin);
      await connect({ url: app.url }).request('{ __typename }');
    }),
    /flow page sent a request that race cannot hold/,
  ],
  'a shared client': [
    ({ admin }) => ({ flows: { ann: () => logOf(admin), bob: () => logOf(admin) }, check() {} }),
    /flows ann and bob share a client/,
  ],
  'other operations in a replay': [
    twoUsers(
      db => db.request(`mutation { append(text: "${runs++}") }`),
      async () => {},
    ),
    /At the start, the flows sent other operations/,
  ],
  'more orders than the limit': [
    twoUsers(
      db => play(db, 'abc'),
      async () => {},
    ),
    /limit of 2 orders, and about 18 remain/,
    { ordersMax: 2 },
  ],
  'a flow that always throws': [
    alone(app => app.admin.request(`mutation { ${updateMug('data: { stock: 0 }, if: { stock: { eq: 9 } }')} }`)),
    /flow page threw in every run.*VivariumError/s,
  ],
  'an invalid operation in only some orders': [
    inSecondPlace(db => db.request('mutation { typo }')),
    /^Run 1 fails.*typo/,
  ],
  'a function that crashes in only some orders, although the flow catches that': [
    inSecondPlace(db => db.request('mutation { broken }').catch(() => {})),
    /^Run 1 fails: broken fails with FUNCTION_FAILED.*dry/,
  ],
  "a failed expectation of Playwright's kind": [
    inSecondPlace(() => Promise.reject(Object.assign(new Error('expect failed'), { matcherResult: {} }))),
    /^Run 1 fails: expect failed/,
  ],
  'a flow that catches the errors of all its writes': [
    twoUsers(
      (db, name) => (name === 'ann' ? append(db, name) : Promise.allSettled([db.request('mutation { nothing }')])),
      async () => {},
    ),
    /rejected every write of the flow bob.*mayFail.*nothing/s,
  ],
  'a flow that catches the errors of all its reads': [
    alone(app => app.admin.request('{ nothing }').catch(() => {})),
    /rejected every request of the flow page/,
  ],
  'flows that never get as far as a write': [twoUsers(logOf, async () => {}), /No write committed.*\n {2}ann {2}log/],
  'a double click that never gets as far as a write': [
    alone(({ admin }) => Promise.all([logOf(admin), logOf(admin)])),
    /No write committed/,
  ],
  'a subscription that the setup leaves open': [
    async app => {
      const store = app.admin.live(LIVE);
      store.subscribe(() => {});
      await store.first();
      return alone(({ admin }) => append(admin, 'a'))(app);
    },
    /setup leaves a subscription open/,
  ],
  "a check that writes with a closed page's client": [
    ({ admin }) => ({ flows: { page: () => append(admin, 'a') }, check: () => append(admin, 'b') }),
    /client of a closed page/,
    { only: 'page:closed', timeoutMs: 200 },
  ],
  'a mistake in a flow, in only some orders': [
    twoUsers(
      async (db, name) => assert.equal(await append(db, name), name),
      async () => {},
    ),
    /^Run 1 fails.* bob threw AssertionError/s,
  ],
  'no check': [app => ({ flows: { page: () => logOf(app.admin) } }) as never, /no `check`/],
  'a check that returns false': [
    app => ({ flows: { page: () => logOf(app.admin) }, check: async () => (await count(app.admin, 'logs')) === 0 }),
    /`check` returned false/,
  ],
  'an action': [alone(app => app.admin.request('{ look }')), /flow page uses the action look/],
  'an action in a fragment': [
    alone(app => app.admin.request('{ ...Root } fragment Root on Query { ... { seen: look } }')),
    /flow page uses the action look/,
  ],
  'a stale read': [alone(app => app.admin.request(STALE)), /flow page uses a stale read/],
  'a subscription': [alone(app => app.admin.live(LIVE).first()), /flow page uses a subscription/],
  'a flow that waits for ever': [
    alone(() => new Promise(() => {})),
    /flow page has neither finished/,
    { timeoutMs: 50 },
  ],
  'a timer that runs beside a request': [
    alone(({ admin }) => Promise.all([logOf(admin), setTimeout(200).then(() => mugOf(admin))])),
    /flow page sent Mug after a timer/,
  ],
  'a timer that sends a request after the last run': [
    alone(({ admin }) => logOf(admin).then(() => void setTimeout(500).then(() => mugOf(admin)))),
    /flow page sent Mug after a timer/,
  ],
  'a queue that sends for a flow': [
    ({ admin }) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      const queued = promise.then(() => append(admin, 'a'));
      return { flows: { page: () => logOf(admin).then(() => Promise.all([resolve(), queued])) }, check() {} };
    },
    /client of the flow page sent a request from outside/,
  ],
  'an order that does not fit': [
    alone(app => logOf(app.admin)),
    /does not fit the flows at step 2/,
    { only: 'page page' },
  ],
};

for (const [name, [setup, message, options]] of Object.entries(TRAPS)) {
  test(`it fails for ${name}`, () => assert.rejects(race(setup, { ...NO_FAULTS, ...options }), { message }));
}

test('a flow in `mayFail` may always fail, and the setup may read through a subscription', async () => {
  const flow = (db: Client, name: string) => (name === 'ann' ? append(db, name) : db.request('mutation { nothing }'));
  const setup = async (app: TestApp) => {
    await app.admin.live(LIVE).first();
    return twoUsers(flow, async () => {})(app);
  };
  assert.equal((await race(setup, { ...NO_FAULTS, mayFail: ['bob'] })).orders, 2);

  const reader = alone(({ admin }) => logOf(admin));
  assert.equal((await race(reader, { ...NO_FAULTS, mayFail: ['page'] })).orders, 1);
});

test('a late response can overwrite a newer one', async () => {
  const setup = ({ admin }: TestApp): Race => {
    let shown = '';
    const load = async () => {
      shown = await logOf(admin);
    };
    return {
      flows: { page: () => Promise.all([load(), append(admin, 'a').then(load)]) },
      check: ({ page }) => page?.status !== 'fulfilled' || assert.equal(shown, 'a'),
    };
  };
  const message =
    /the response is late\n.*gets its late response\nRepeat it with \{ only: "page:late page#2 page#2 page" \}/s;
  await assert.rejects(race(setup, PROJECT), { message });
});

test('it fails for a timer that never ends', async t => {
  const flow = async ({ admin }: TestApp) => {
    await logOf(admin);
    const timer = setInterval(() => {}, 100);
    t.after(() => clearInterval(timer));
  };
  await assert.rejects(race(alone(flow), { ...NO_FAULTS, timeoutMs: 3000 }), /flow page finished with a running timer/);
});

test('a flow may sleep between its requests, guard them with timers, and read a field that has the name of an action', async () => {
  const flow = async (db: Client, name: string) => {
    const controller = new AbortController();
    const guard = globalThis.setTimeout(() => controller.abort(), 60_000);
    const signal = AbortSignal.any([controller.signal, AbortSignal.timeout(60_000)]);
    await db.request('mutation { createSale(data: {}) { sale { look } } }', {}, { signal });
    clearTimeout(guard);

    await setTimeout(5);
    await append(db, name);
    void setTimeout(20);
  };
  const result = await race(
    twoUsers(flow, async () => {}),
    NO_FAULTS,
  );
  assert.deepEqual(result, { orders: 6, faults: 0, isComplete: true });
});

test("a write's jobs end before the next request, and their errors fail the order", async () => {
  const queue = (db: Client, run: string) => db.request('mutation ($run: String!) { queue(run: $run) }', { run });
  const logs: string[] = [];
  await race(
    app => ({
      flows: { ann: () => queue(app.admin, 'append'), bob: () => append(app.admin, 'b') },
      check: async () => logs.push(await logOf(app.admin)),
    }),
    NO_FAULTS,
  );
  assert.deepEqual(logs.sort(), ['bj', 'jb']);

  const broken = alone(app => queue(app.admin, 'broken'));
  await assert.rejects(race(broken, NO_FAULTS), { message: /^Run 1 fails: The job broken failed.*dry.*only: "page"/s });
});

test('a sample, and what has no place in an order, run on request and are not called complete', async () => {
  const { orders, isComplete } = await statesOf(['abcdefg', 'tuvwxyz'], { ...NO_FAULTS, sample: 2 });
  assert.deepEqual([orders, isComplete], [2, false]);

  const irregular = alone(async ({ admin }) => {
    await admin.live(LIVE).first();
    await admin.request(STALE);
    await admin.request('{ look }');
  });
  assert.deepEqual(await race(irregular, { ...NO_FAULTS, incomplete: true }), {
    orders: 1,
    faults: 0,
    isComplete: false,
  });
});
