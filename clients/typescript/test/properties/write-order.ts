// Laws: under a failing network, ordered writes commit once and in the order of their calls, as the user who made them.

import assert from 'node:assert/strict';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { SharedStorage } from '../posts.js';
import type { Context, Database, Law, PlantedBug, Random } from './property.js';

const SCHEMA = `type Entry @collection @access(to: [CREATE, READ], role: "app") {
  id: ID!  list: Int!  call: Int!  isValid: Boolean! @check(expr: { eq: true })
}`;
const CREATE = 'mutation ($data: EntryCreate!) { createEntry(data: $data) { entry { id } } }';
const STORED = 'query ($list: Int!) { entries(where: { list: { eq: $list } }) { nodes { call _meta { version } } } }';
const CALLS = 8;
/** More attempts than the default of `retries`, each with its probe. */
const OUTAGE_REQUESTS = 24;

/**
 * Loses requests and responses, and delivers some requests long after their sender has given them up. No write fails
 * between two probes that pass, so none may use up a retry.
 */
class FailingNetwork {
  readonly steps: string[] = [];
  private readonly late: (() => Promise<unknown>)[] = [];
  private outage = 0;
  private hasProbePassed = false;

  constructor(
    private readonly random: Random,
    private readonly onSend: (call: number, credential: string | null) => void,
  ) {}

  readonly fetch: typeof fetch = async (url, init) => {
    const body = typeof init?.body === 'string' ? init.body : Buffer.from(init?.body as ArrayBuffer).toString();
    const { variables } = JSON.parse(body);
    if (!variables) {
      this.hasProbePassed = this.outage-- <= 0;
      if (!this.hasProbePassed) throw new TypeError('Failed to fetch');
      return fetch(url, init);
    }
    const { call } = variables.data;
    this.onSend(call, new Headers(init?.headers).get('authorization'));
    const fault = this.outage-- > 0 ? 'offline' : this.random.pick(['', '', '', 'outage', 'lost', 'late', 'gateway']);
    if (fault !== 'offline') this.steps.push(`${call} ${fault}`);
    const deliver = async () => (await fetch(url, { ...init, signal: null })).text();
    if (fault === 'outage') this.outage = this.random.pick([1, OUTAGE_REQUESTS]);
    if (fault && this.hasProbePassed) this.outage = Math.max(this.outage, 1);
    this.hasProbePassed = false;
    if (fault === 'late') this.late.push(deliver);
    if (fault === 'lost') await deliver();
    if (fault === 'gateway') return new Response('No backend', { status: this.random.pick([500, 502, 504]) });
    if (fault) throw new TypeError('Failed to fetch');
    if (this.random.percent(30)) await this.late.shift()?.();
    return fetch(url, init);
  };

  async drain(): Promise<void> {
    for (const deliver of this.late) await deliver();
  }
}

async function storedCalls({ admin }: Database, list: number): Promise<number[]> {
  type Stored = { entries: { nodes: { call: number; _meta: { version: string } }[] } };
  const { nodes } = (await admin.request<Stored>(STORED, { list })).entries;
  return nodes.sort((a, b) => Number(BigInt(a._meta.version) - BigInt(b._meta.version))).map(node => node.call);
}

async function checkOrder({ random, client }: Context, db: Database, [token]: string[], list: number) {
  const network = new FailingNetwork(random, () => {});
  const { request, fetch, graphql, session } = client.connect({
    url: db.admin.url,
    token,
    ordered: true,
    fetch: network.fetch,
  });
  const calls = random.list(CALLS, call => ({ list, call, isValid: random.percent(85) }));
  const outcomes = calls.map(async data => {
    if (random.percent(70)) return request(CREATE, { data }).then(Boolean, error => error.code ?? error.name);
    // As a library sends it. Such a body is read asynchronously.
    const body = JSON.stringify({ query: CREATE, variables: { data } });
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    const { errors } = await (await fetch(new Request(graphql, init))).json();
    return errors?.[0].extensions.code ?? true;
  });
  const expected = calls.map(call => call.isValid || 'CHECK_VIOLATION');
  assert.deepEqual(await Promise.all(outcomes), expected, `an outcome is wrong after ${network.steps}`);
  await network.drain();
  const valid = calls.filter(call => call.isValid).map(({ call }) => call);
  assert.deepEqual(await storedCalls(db, list), valid, `the order differs after ${network.steps}`);
  assert.equal(session.get().pendingWrites, 0);
}

/** Another tab changes the user, and its event has not arrived. */
async function checkCaller({ random, client }: Context, db: Database, keys: string[], list: number) {
  const storage = new SharedStorage();
  const name = `vivarium:${db.admin.url}`;
  let token: string | undefined;
  const change = () => {
    token = random.pick([...keys, undefined]);
    if (token) storage.setItem(name, JSON.stringify({ token, user: { id: `${keys.indexOf(token)}` } }));
    else storage.removeItem(name);
  };
  const callers: (string | null)[] = [];
  const strangers: number[] = [];
  const network = new FailingNetwork(random, (call, credential) => {
    if (credential !== callers[call]) strangers.push(call);
    if (random.percent(10)) change();
  });
  const ordered = random.percent(75);
  const { request } = client.connect({ url: db.admin.url, session: storage, ordered, fetch: network.fetch });
  const outcomes: Promise<string>[] = [];
  for (let call = 0; call < CALLS; call++) {
    if (call === 0 || random.percent(20)) change();
    callers.push(token ? `Bearer ${token}` : null);
    const write = request(CREATE, { data: { list, call, isValid: true } });
    outcomes.push(write.then(() => 'committed').catch(error => error.name));
    if (random.percent(50)) await setImmediate();
  }
  const ended = await Promise.all(outcomes);
  assert.deepEqual(strangers, [], `a write was sent for another user after ${network.steps}`);
  await network.drain();
  const stored = await storedCalls(db, list);
  for (const [call, outcome] of ended.entries()) {
    const count = stored.filter(one => one === call).length;
    assert.ok(outcome === 'OutcomeUnknownError' ? count <= 1 : count === Number(outcome === 'committed'), outcome);
  }
}

/** Some calls of `token` are slow, and the others wait for them. Some await a write, while the others return at once. */
async function checkToken({ random, client }: Context, db: Database, [key]: string[], list: number) {
  const network = new FailingNetwork(random, () => {});
  let slow = Promise.resolve();
  let isRenewing = false;
  let renewals = random.below(3);
  const isSlow = renewals === 0;
  const token = async () => {
    if (isSlow) {
      slow = slow.then(() => setTimeout(random.pick([0, 5])));
      await slow;
    } else if (!isRenewing && renewals > 0 && random.percent(30)) {
      renewals--;
      isRenewing = true;
      if (random.percent(70)) await random.pick([() => null, setImmediate])();
      await request(CREATE, { data: { list: -1, call: -1, isValid: true } });
      isRenewing = false;
    }
    return key;
  };
  const { request } = client.connect({ url: db.admin.url, token, ordered: true, fetch: network.fetch });
  const calls = random.list(CALLS, call => call);
  const outcomes: Promise<unknown>[] = [];
  for (const call of calls) {
    outcomes.push(request(CREATE, { data: { list, call, isValid: true } }));
    if (isSlow && random.percent(50)) await setImmediate();
  }
  await Promise.all(outcomes);
  await network.drain();
  assert.deepEqual(await storedCalls(db, list), calls, `the order differs after ${network.steps}`);
}

function lawOf(name: string, check: typeof checkOrder, plantedBug: PlantedBug): Law {
  return {
    name,
    quickSeeds: 1,
    casesPerSeed: 5,
    plantedBugs: [plantedBug],
    async run(context) {
      const db = await context.database(SCHEMA);
      const keys = [await db.key('ada', 'app'), await db.key('bob', 'app')];
      for (let list = 0; list < this.casesPerSeed; list++) await check(context, db, keys, list);
    },
  };
}

export const writeOrder = lawOf('ordered writes commit once, in the order of their calls', checkOrder, {
  name: 'a write waits for no earlier one',
  edit: ['pending-write.js', 'if (place && account.', 'if (false && account.'],
  failure: /the order differs/,
});

export const writeCaller = lawOf('a write is sent only for the user who made it', checkCaller, {
  name: 'a change of the user goes unnoticed',
  edit: ['account.js', '++', ''],
  failure: /sent for another user/,
});

export const writeToken = lawOf('writes keep their order whatever the function `token` awaits', checkToken, {
  name: 'writes that were called together with the first pass it',
  edit: ['write-queue.js', 'causes = during.filter(', 'causes = during; during.filter('],
  failure: /the order differs/,
});
