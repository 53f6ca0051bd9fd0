// Law: through reloads, several tabs, changes of the user, ended sessions, a deploy and days without a browser, each stored
// write commits once and in its tab's order, or is reported. No page shows one twice, or shows it to another user.

import assert from 'node:assert/strict';
import { connect, type Document, type FailedWrite, type Writer } from '@vivarium-db/client';
import { until } from '../../../../server/tests/clients/src/server.js';
import { Browser, IN_TAB, type Tab } from '../browser.js';
import { dispatch } from '../posts.js';
import type { Context, Database, Law, Random } from './property.js';

const schemaWith = (note: string) => `
type User @collection @account(login: "email") @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!  email: Email! @unique
}
type Entry @collection @access(to: [CREATE, READ], role: "user", where: { owner: { id: { eq: "$user.id" } } }) {
  id: ID!  call: Int!  slot: Int @unique  ${note}
  owner: User @default(value: "$user.id") @readOnly
}`;

type Variables = { call: number; slot: number | null };
const addWith = (note: string): Document<unknown, Variables> =>
  `mutation ($call: Int!, $slot: Int) { createEntry(data: { call: $call, slot: $slot, ${note}: "" }) { entry { id } } }`;
const List: Document<{ entries: { nodes: { call: number }[] } }> =
  'subscription { entries(first: 1000) { nodes { call } } }';
const HISTORY =
  '{ entries(where: { call: { gte: 0 } }, first: 1000) { nodes { call owner { id } _meta { version } } } }';
const BLOCK = 'mutation ($slot: Int!) { createEntry(data: { call: -1, slot: $slot }) { entry { id } } }';
const UNBLOCK = 'mutation { deleteEntries(where: { call: { eq: -1 } }) { affectedCount } }';

const STEPS = 60;
const DAY_MS = 24 * 3_600_000;
const PASSWORD = 'correct horse';
const EMAILS = ['ada@example.com', 'bob@example.com'];

/** Holds each write until a step decides its fate. As days pass, the server forgets its idempotency keys. */
class Network {
  day = 0;
  isHolding = true;
  private outage = new AbortController();
  readonly held = new Set<(fate: string) => Promise<void>>();

  constructor(private readonly random: Random) {}

  readonly fetch: typeof fetch = async (url, init) => {
    const headers = new Headers(init?.headers);
    const key = String(url).endsWith('/graphql') && headers.get('idempotency-key');
    if (this.outage.signal.aborted) throw new TypeError('Failed to fetch');
    if (key) headers.set('idempotency-key', `${key}-${this.day}`);
    const signal = key ? null : AbortSignal.any([this.outage.signal, init?.signal as AbortSignal]);
    const send = () => fetch(url, { ...init, headers, signal });

    const response = await (key && this.isHolding ? this.hold(send) : send());
    const dated = new Headers(response.headers);
    dated.set('date', new Date(Date.now() + this.day * DAY_MS).toUTCString());
    return new Response(response.body, { status: response.status, headers: dated });
  };

  /** Ends one of the held requests. Returns how. */
  async release(): Promise<string> {
    // Both are always drawn, so that the later steps of a seed do not depend on timing.
    const fate = this.random.pick(['delivered', 'delivered', 'delivered', 'dropped', 'unanswered']);
    const index = this.random.below(2);
    const end = [...this.held][index % this.held.size];
    await end?.(fate);
    return end ? fate : 'nothing';
  }

  async releaseAll(): Promise<void> {
    const fate = this.random.pick(['dropped', 'unanswered', 'unanswered']);
    for (const end of [...this.held]) await end(fate);
  }

  setOnline(isOnline: boolean): void {
    if (!isOnline) this.outage.abort();
    else if (this.outage.signal.aborted) this.outage = new AbortController();
  }

  private hold(send: () => Promise<Response>): Promise<Response> {
    return new Promise((resolve, reject) => {
      const end = async (fate: string) => {
        this.held.delete(end);
        const response = fate === 'dropped' ? undefined : await send();
        if (response && fate === 'delivered') return resolve(response);
        await response?.text();
        reject(new TypeError('Failed to fetch'));
      };
      this.held.add(end);
    });
  }
}

interface Call {
  variables: Variables;
  user: string;
  /** Its tab, which stays the same through reloads. */
  window: number;
  /** What the app was told, unless its page ended first. */
  told?: 'stored' | 'not stored';
  /** The user has agreed to lose it. */
  isDiscarded?: boolean;
}

interface Page {
  tab: Tab;
  add: Writer<unknown, Variables>;
}

class World {
  readonly story: string[] = [];
  readonly calls: Call[] = [];
  /** What pages have shown that they must not. */
  readonly wrongs: string[] = [];
  private readonly pages = new Map<number, Page>();
  private readonly browser: Browser;
  private readonly network: Network;
  private readonly random: Random;
  private note = 'note';

  constructor(
    { random, client }: Context,
    private readonly db: Database,
  ) {
    this.random = random;
    this.browser = new Browser(client);
    this.network = new Network(random);
  }

  async step(): Promise<void> {
    const { random, network } = this;
    const window = random.below(2);
    const page = this.pages.get(window) ?? (await this.load(window));
    const steps: [weight: number, name: string, run: () => unknown][] = [
      [24, 'write', () => this.write(window, page)],
      [30, 'release', () => this.release()],
      [8, 'reload', () => this.close(window).then(() => this.load(window).then(() => {}))],
      [3, 'offline', () => network.setOnline(false)],
      [8, 'online', () => network.setOnline(true)],
      [8, 'unblock', () => this.db.admin.request(UNBLOCK).then(() => {})],
      [4, 'storage event', () => void dispatch('storage')],
      [this.session ? 2 : 40, 'sign in', () => this.signIn(random.pick(EMAILS))],
      [1, 'sign out', () => this.signOut(page)],
      [1, 'end the session', () => this.endSession()],
      [1, 'deploy', () => this.deploy()],
      [2, 'a day passes', () => this.passDay()],
    ];
    const [, name, run] = random.pick(steps.flatMap(step => Array<typeof step>(step[0]).fill(step)));
    this.story.push(`${window}: ${name} ${(await run()) ?? ''}`);
    for (let round = random.below(4); round > 0; round--) await this.letTabsRun();
  }

  async signIn(email: string): Promise<string> {
    const signedIn = await connect({ url: this.db.admin.url }).auth.signIn({ email, password: PASSWORD });
    this.browser.storage.setItem(`vivarium:${this.db.admin.url}`, JSON.stringify(signedIn));
    return email;
  }

  /** Lets each user's writes end in a new page, and returns those that it reports. */
  async finish(): Promise<FailedWrite[]> {
    this.network.isHolding = false;
    this.network.setOnline(true);
    const failed: FailedWrite[] = [];
    for (const email of EMAILS) {
      await this.closeAll();
      await this.signIn(email);
      const { outbox } = (await this.load(0)).tab.db;
      await until('the waiting writes', () => outbox.get().waiting.length === 0);
      failed.push(...outbox.get().failed);
    }
    return failed;
  }

  async closeAll(): Promise<void> {
    this.browser.kill();
    this.pages.clear();
    await this.network.releaseAll();
  }

  private get session(): { token: string; user: { id: string } } | null {
    return JSON.parse(this.browser.storage.getItem(`vivarium:${this.db.admin.url}`) ?? 'null');
  }

  /** The tabs go on for as long as a request takes. */
  private letTabsRun(): Promise<unknown> {
    return this.db.admin.request('{ __typename }');
  }

  private async release(): Promise<string> {
    for (let round = 0; round < 8 && this.network.held.size === 0; round++) await this.letTabsRun();
    return this.network.release();
  }

  private async load(window: number): Promise<Page> {
    const tab = await this.browser.open({ url: this.db.admin.url, fetch: this.network.fetch });
    const { db } = tab;
    const check = (what: string, calls: number[]) => {
      const user = db.session.get().user?.id;
      if (!tab.isOpen) return;
      if (new Set(calls).size < calls.length) this.wrongs.push(`${what} shows a write twice: ${calls}`);
      if (calls.some(call => this.calls[call]?.user !== user)) this.wrongs.push(`${what} shows another user's write`);
    };
    const define = () =>
      db.write(this.note, addWith(this.note), ({ call }, { change }) => {
        change(List, ({ entries }) => ({ entries: { nodes: [...entries.nodes, { call }] } }));
      });
    // A page may load the code of a write later than that of a list.
    let add = this.random.percent(70) ? define() : undefined;
    db.live(List).subscribe(({ data }) => check('the list', data?.entries.nodes.map(({ call }) => call) ?? []));
    db.outbox.subscribe(({ waiting, failed }) =>
      check(
        'the outbox',
        [...waiting, ...failed].map(({ variables }) => variables.call as number),
      ),
    );
    const page: Page = {
      tab,
      add(variables) {
        add ??= define();
        return add(variables);
      },
    };
    this.pages.set(window, page);
    return page;
  }

  /** Its request arrives, or is lost, before the next step. */
  private async close(window: number): Promise<void> {
    this.pages.get(window)?.tab.kill();
    await this.network.releaseAll();
  }

  /** Some writes are refused until the step `unblock`. */
  private async write(window: number, { tab, add }: Page): Promise<number | undefined> {
    const number = this.calls.length;
    const slot = this.random.percent(35) ? this.story.length : null;
    if (slot !== null) await this.db.admin.request(BLOCK, { slot });
    if (!this.session) return undefined;
    const call: Call = { variables: { call: number, slot }, user: this.session.user.id, window };
    this.calls.push(call);
    const tell = (told: 'stored' | 'not stored') => {
      if (tab.isOpen) call.told = told;
    };
    add(call.variables).then(
      () => tell('stored'),
      () => tell('not stored'),
    );
    return number;
  }

  private async signOut({ tab }: Page): Promise<string> {
    const discard = this.random.percent(50);
    for (const call of this.calls) call.isDiscarded ||= discard && call.user === this.session?.user.id;
    return tab.db.auth.signOut({ discard }).then(
      () => `${discard}`,
      error => `${discard} ${error.name}`,
    );
  }

  /** The pages are not told. */
  private async endSession(): Promise<void> {
    if (this.session) await connect({ url: this.db.admin.url, token: this.session.token }).auth.signOut();
  }

  /** The writes of earlier pages become invalid. */
  private async deploy(): Promise<void> {
    if (this.note !== 'note') return;
    this.note = 'remark';
    const apply = 'mutation ($sdl: String!) { applySchema(sdl: $sdl, force: true) { __typename } }';
    const applied = await this.db.control(apply, { sdl: schemaWith('remark: String @rename(from: "note")') });
    assert.deepEqual(applied, { applySchema: { __typename: 'AppliedSchema' } });
  }

  private async passDay(): Promise<void> {
    await this.closeAll();
    this.network.day++;
  }
}

/** The oracle is the server's history. */
async function checkHistory({ admin }: Database, calls: Call[], failed: FailedWrite[]): Promise<void> {
  type Entry = { call: number; owner: { id: string }; _meta: { version: string } };
  const { nodes } = (await admin.request<{ entries: { nodes: Entry[] } }>(HISTORY)).entries;
  const history = nodes.sort((a, b) => Number(BigInt(a._meta.version) - BigInt(b._meta.version)));

  for (const [number, { variables, user, told, isDiscarded }] of calls.entries()) {
    const commits = history.filter(entry => entry.call === number);
    const report = failed.find(write => write.variables.call === number);
    assert.ok(commits.length <= 1, `write ${number} has committed twice`);
    if (commits[0]) assert.equal(commits[0].owner.id, user, `write ${number} has committed for another user`);
    if (report) assert.deepEqual(report.variables, variables);
    const isDenied = told === 'not stored' || (report && report.error.name !== 'OutcomeUnknownError');
    if (isDenied) assert.equal(commits.length, 0, `write ${number} has committed, although the app was told otherwise`);
    if (told === 'stored' && !isDiscarded) assert.ok(commits[0] || report, `write ${number} is lost`);
  }

  const queueOf = ({ call }: Entry) => `${calls[call]?.window} ${calls[call]?.user}`;
  for (const queue of new Set(history.map(queueOf))) {
    const order = history.filter(entry => queueOf(entry) === queue).map(entry => entry.call);
    const sorted = order.toSorted((a, b) => a - b);
    assert.deepEqual(order, sorted, `the order differs: ${order}`);
  }
}

export const storedWrites: Law = {
  name: 'a stored write commits once and in order, or is reported',
  quickSeeds: 3,
  // A seed is one story, which takes as long as several cases of another law.
  casesPerSeed: 5,
  prelude: IN_TAB,
  plantedBugs: [
    {
      name: 'a write is sent before it is stored',
      edit: [
        'outbox.js',
        'const position = await this.store.add(unplaced, this.context.tabs);',
        'this.sender.send(unplaced); const position = await this.store.add(unplaced, this.context.tabs);',
      ],
      failure: /the order differs|has committed|twice/,
    },
    {
      name: 'two tabs send one queue',
      edit: ['sender.js', 'lock(this.store.owner,', 'lock(String(Math.random()),'],
      failure: /told otherwise|the order differs/,
    },
    {
      name: 'a write is sent again after the server has forgotten its key',
      edit: ['sender.js', 'ageMs > KEY_LIFE_MS', 'false'],
      failure: /has committed twice/,
    },
    {
      name: 'a result is stored while a write is in doubt',
      edit: ['stored-results.js', 'this.outbox.hasDoubt', 'false'],
      failure: /shows a write twice/,
    },
    {
      name: 'users share their writes',
      edit: ['device.js', 'user ?? ""', '""'],
      failure: /another user/,
    },
  ],
  async run(context) {
    const db = await context.database(schemaWith('note: String'));
    for (const email of EMAILS) await connect({ url: db.admin.url }).auth.signUp({ email, password: PASSWORD });
    const world = new World(context, db);
    try {
      await world.signIn(context.random.pick(EMAILS));
      for (let step = 0; step < STEPS; step++) await world.step();
      await checkHistory(db, world.calls, await world.finish());
      assert.deepEqual(world.wrongs, []);
    } catch (cause) {
      throw new Error(`${cause}\nafter ${world.story.join('; ')}`, { cause });
    } finally {
      await world.closeAll();
    }
  },
};
