// A browser for the option `offline`: tabs that share IndexedDB, Web Locks and `localStorage`, and can be killed.

import type { Client, Options } from '@vivarium-db/client';
import { IDBFactory, IDBKeyRange } from 'fake-indexeddb';
import { until } from '../../../server/tests/clients/src/server.js';
import type { ClientPackage } from './patched.js';
import { SharedStorage } from './posts.js';

/** The prelude of a package that runs in a tab. The timers of a killed tab must not keep the test's process alive. */
export const IN_TAB = `const location = { href: 'http://app.test/' };
  const setTimeout = (callback, ms) => globalThis.setTimeout(callback, ms).unref();`;

const never = () => new Promise<never>(() => {});

type Message = { kind: string };
type Table = 'writes' | 'contents' | 'responses' | 'reserves' | 'results' | 'sizes';

interface LockRequest {
  tab: Tab;
  name: string;
  isHeld?: boolean;
  grant(): void;
  reject(reason: unknown): void;
}

/** The exclusive locks of the Web Locks API. */
class Locks {
  private requests: LockRequest[] = [];

  request(tab: Tab, name: string, { signal, steal }: LockOptions, hold: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const grant = async () => {
        await hold();
        this.drop(other => other === request);
        resolve();
      };
      const request: LockRequest = { tab, name, grant, reject };
      signal?.addEventListener('abort', () => request.isHeld || this.drop(other => other === request));
      if (steal) this.requests.unshift(request);
      else this.requests.push(request);
      this.drop(other => Boolean(steal && other.isHeld && other.name === name));
    });
  }

  /** Ends requests, and grants the first of each name. */
  drop(isDropped: (request: LockRequest) => boolean): void {
    const dropped = this.requests.filter(isDropped);
    this.requests = this.requests.filter(request => !dropped.includes(request));
    for (const request of dropped) setImmediate(() => request.reject(new DOMException('', 'AbortError')));
    for (const request of this.requests) {
      if (request.isHeld || this.requests.find(other => other.name === request.name) !== request) continue;
      request.isHeld = true;
      setImmediate(request.grant);
    }
  }
}

export class Browser {
  readonly storage = new SharedStorage();
  readonly indexedDB = new IDBFactory();
  readonly locks = new Locks();
  readonly tabs = new Set<Tab>();
  /** How often a tab has asked the others about a claim. */
  questions = 0;

  /** `client` must have the prelude `IN_TAB`. */
  constructor(private readonly client: ClientPackage) {}

  /** `script` runs at once after `connect`. Only one tab may be opening at a time. */
  async open(options: Options, script?: (db: Client) => void): Promise<Tab> {
    const tab = new Tab(this, this.client, options);
    script?.(tab.db);
    await until('the stored writes', () => !tab.db.outbox.get().loading);
    return tab;
  }

  kill(): void {
    for (const tab of this.tabs) tab.kill();
  }

  /** The rows of a table. */
  table(name: Table): Promise<Record<string, unknown>[]> {
    return this.request(name, table => table.getAll());
  }

  /** Runs a request on a table, past the client. */
  async request<Result>(name: Table, make: (table: IDBObjectStore) => IDBRequest<Result>): Promise<Result> {
    const settled = <T>(request: IDBRequest<T>) =>
      new Promise<T>(resolve => request.addEventListener('success', () => resolve(request.result)));
    const database = await settled(this.indexedDB.open('vivarium'));
    return settled(make(database.transaction(name, 'readwrite').objectStore(name))).finally(() => database.close());
  }
}

export class Tab {
  readonly db: Client;
  /** If set, the tab ends when its next durable transaction has committed, before its code learns of that. */
  endsAtCommit = false;
  private readonly life = new AbortController();
  private readonly transactions = new Set<IDBTransaction>();
  private readonly channel: { onmessage?: (event: { data: Message }) => void; postMessage(data: Message): void };

  constructor(
    private readonly browser: Browser,
    client: ClientPackage,
    options: Options,
  ) {
    const { storage, locks, tabs } = browser;
    tabs.add(this);
    const postMessage = (data: Message) => {
      if (data.kind === 'question') browser.questions++;
      for (const other of tabs) {
        if (other !== this && this.isOpen) setImmediate(() => other.channel.onmessage?.({ data }));
      }
    };
    const channel = { postMessage };
    this.channel = channel;
    const request = (name: string, given: LockOptions, hold: () => Promise<void>) =>
      this.isOpen ? locks.request(this, name, given, hold) : never();
    // The client reads these when its part for `offline` has loaded.
    const globals = {
      IDBKeyRange,
      indexedDB: { open: (name: string, version: number) => this.openDatabase(name, version) },
      navigator: { locks: { request } },
      BroadcastChannel: new Proxy(class {}, { construct: () => channel }),
    };
    for (const [name, value] of Object.entries(globals)) {
      Object.defineProperty(globalThis, name, { value, configurable: true });
    }

    const session: Options['session'] = {
      getItem: storage.getItem,
      setItem: (key, text) => this.isOpen && storage.setItem(key, text),
      removeItem: key => this.isOpen && storage.removeItem(key),
    };
    const send = options.fetch ?? fetch;
    const whileOpen: typeof fetch = async (url, init) => {
      if (!this.isOpen) return never();
      const signal = AbortSignal.any([this.life.signal, ...(init?.signal ? [init.signal] : [])]);
      return send(url, { ...init, signal }).finally(() => this.isOpen || never());
    };
    this.db = client.connect({ offline: true, session, ...options, fetch: whileOpen });
  }

  get isOpen(): boolean {
    return !this.life.signal.aborted;
  }

  /** Its code may go on, but reaches nothing. A transaction that it has not committed is undone. */
  kill(): void {
    this.life.abort();
    this.browser.tabs.delete(this);
    for (const transaction of this.transactions) {
      try {
        transaction.abort();
      } catch {
        // It has ended, or is being committed.
      }
    }
    this.browser.locks.drop(request => request.tab === this);
  }

  private openDatabase(name: string, version: number): object {
    if (!this.isOpen) return {};
    const opening = this.browser.indexedDB.open(name, version);
    opening.addEventListener('success', () => {
      const database = opening.result;
      const begin = database.transaction.bind(database);
      database.transaction = (...given) => {
        if (!this.isOpen) throw new DOMException('The tab is closed.', 'InvalidStateError');
        const transaction = begin(...given);
        this.transactions.add(transaction);
        if (this.endsAtCommit && given[2]?.durability === 'strict') {
          transaction.addEventListener('complete', () => this.kill());
        }
        return transaction;
      };
    });
    return opening;
  }
}
