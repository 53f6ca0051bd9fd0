// What a device keeps for one user of one database: the rows of writes, and the results of live queries.
// Invariant: only results and committed writes are deleted to make room, and a deleted row is never written again.
// A write is stored only beside a reserve, which gives way to its changes of state. So a full store can still be sent.

import { StorageError } from './errors.js';
import { type IndexedDb, settled, type Tables } from './indexed-db.js';
import { COMMITTED_MAX, RESERVE_BYTES, RESULTS_MAX, WAITING_MAX } from './limits.js';
import type { Tabs } from './tabs.js';
import { bytesOf, lostRow, type NewRow, type Parts, type Row, type State } from './write-row.js';

export interface StoredResult {
  /** The value as JSON, which keeps the digits of long numbers. */
  text: string;
  version: bigint;
  receivedAtMs: number;
}

interface Size {
  key: string;
  bytes: number;
  storedAtMs: number;
}

/** A result or a committed write, which the server has too. */
interface Copy {
  bytes: number;
  storedAtMs: number;
  remove(): void;
}

/** Those who have a result or a committed write on this device, in any database. */
export function ownersOfCopies(database: IndexedDb): Promise<Set<string>> {
  return database.transact('read', async ({ states, sizes }) => {
    const keys = (await settled(sizes.getAllKeys())) as [owner: string, key: string][];
    const all: State[] = await settled(states.getAll());
    return new Set([...keys.map(([owner]) => owner), ...all.filter(row => row.commit).map(row => row.owner)]);
  });
}

export class UserStore {
  /** Those of the last reading, by key. They do not change, so a tab reads them once. */
  private parts = new Map<string, Parts>();
  private readonly database: IndexedDb;
  readonly owner: string;
  readonly bytesMax: number;

  constructor(database: IndexedDb, owner: string, bytesMax: number) {
    this.database = database;
    this.owner = owner;
    this.bytesMax = bytesMax;
  }

  /** In the order of their positions. */
  rows(): Promise<Row[]> {
    return this.database.transact('read', async tables => {
      const current = new Map<string, Parts>();
      const complete = async (state: State): Promise<Row> => {
        const parts = this.parts.get(state.key) ?? (await partsOf(tables, state));
        if (!parts) return lostRow(state);
        if (state.commit) parts.response ??= await settled(tables.responses.get(state.position));
        current.set(state.key, parts);
        return { ...state, ...parts };
      };
      const rows = await Promise.all((await this.statesIn(tables)).map(complete));
      this.parts = current;
      return rows;
    });
  }

  /**
   * It tells the other tabs before the commit, after which this tab may be closed. Their readings wait for the
   * transaction.
   */
  add({ operation, files, ...state }: NewRow, tabs: Tabs): Promise<number> {
    return this.durably(async tables => {
      const rows = await this.statesIn(tables);
      if (rows.filter(({ commit }) => !commit).length >= WAITING_MAX) {
        throw new StorageError(`${WAITING_MAX} queued mutations are waiting or have failed.`);
      }
      if (!(await this.makeRoom(tables, rows, state.bytes))) {
        throw new StorageError(`The queued mutations would take more than the ${this.bytesMax} bytes of the store.`);
      }
      if (!(await settled(tables.reserves.count(this.owner)))) tables.reserves.add(newReserve(), this.owner);
      tabs.notify();
      const position = (await settled(tables.states.add(state))) as number;
      tables.contents.add({ operation, files }, position);
      return position;
    });
  }

  /** Replaces a state by what `change` returns, and returns that. It does nothing without a row or a replacement. */
  change(
    { position, key }: State,
    change: (state: State) => State | undefined,
    response?: string,
  ): Promise<State | undefined> {
    const replace = async ({ states, responses }: Tables) => {
      const state: State | undefined = await settled(states.get(position));
      // Positions begin anew after the user has cleared the site's data.
      const changed = state?.key === key ? change(state) : undefined;
      if (changed) states.put(changed);
      if (changed && response) responses.put(response, position);
      return changed;
    };
    return this.durably(replace).catch(async error => {
      if (!isOverQuota(error)) throw error;
      await this.database.transact('durable', async ({ reserves }) => void reserves.delete(this.owner));
      return this.durably(replace);
    });
  }

  /** If the response does not fit, only this tab has it. */
  async markCommitted(row: State, version: bigint, response: string): Promise<void> {
    const commit = { version, storedAtMs: Date.now() };
    const mark = (state: State) => ({ ...state, commit, failure: undefined, bytes: row.bytes + bytesOf(response) });
    const parts = this.parts.get(row.key);
    if (parts) parts.response = response;
    await this.change(row, mark, response).catch(error => {
      if (!isOverQuota(error)) throw error;
      return this.change(row, mark);
    });
  }

  /** It tells the other tabs as `add` does. */
  removeFailed({ position, key, failure }: Row, tabs: Tabs): Promise<void> {
    return this.durably(async tables => {
      const state: State | undefined = await settled(tables.states.get(position));
      // The failure of a lost row is not stored.
      if (state?.key === key && !state.commit && (state.failure || failure)) this.removeRow(tables, position);
      tabs.notify();
    });
  }

  result(key: string): Promise<StoredResult | undefined> {
    return this.database.transact('read', ({ values }) => settled(values.get([this.owner, key])));
  }

  /** The earlier result is deleted also if this one does not fit. */
  async saveResult(key: string, result: StoredResult): Promise<void> {
    const size: Size = { key, bytes: bytesOf(key + result.text), storedAtMs: Date.now() };
    const saving = this.database.transact('write', async tables => {
      this.removeResults(tables, [this.owner, key]);
      if (!(await this.makeRoom(tables, await this.statesIn(tables), size.bytes))) return false;
      tables.values.put(result, [this.owner, key]);
      tables.sizes.put(size, [this.owner, key]);
      return true;
    });
    const hasFitted = await saving.catch(async error => {
      // The browser's quota has undone the deletion too.
      await this.removeResult(key);
      throw error;
    });
    if (!hasFitted) throw new StorageError(`A result of ${size.bytes} bytes does not fit into the store.`);
  }

  removeResult(key: string): Promise<void> {
    return this.database.transact('write', async tables => this.removeResults(tables, [this.owner, key]));
  }

  /** Leaves only the writes that wait or have failed. */
  removeCopies(): Promise<void> {
    return this.database.transact('durable', async tables => {
      for (const row of await this.statesIn(tables)) if (row.commit) this.removeRow(tables, row.position);
      this.removeResults(tables, this.range());
    });
  }

  /** Deletes everything, and returns 0. Without `discard`, it returns the number of unsent writes if there are any. */
  clear({ discard }: { discard: boolean }): Promise<number> {
    return this.database.transact('durable', async tables => {
      const rows = await this.statesIn(tables);
      const unsent = rows.filter(({ commit }) => !commit).length;
      if (unsent > 0 && !discard) return unsent;
      for (const { position } of rows) this.removeRow(tables, position);
      this.removeResults(tables, this.range());
      tables.reserves.delete(this.owner);
      return 0;
    });
  }

  /** The browser's quota may be below the bound. Then the copies give way too. */
  private async durably<T>(work: (tables: Tables) => Promise<T>): Promise<T> {
    try {
      return await this.database.transact('durable', work);
    } catch (error) {
      if (!isOverQuota(error)) throw error;
      await this.removeCopies();
      return this.database.transact('durable', work);
    }
  }

  /** Deletes the oldest copies until `bytes` fit. If that cannot be enough, it deletes none and returns false. */
  private async makeRoom(tables: Tables, rows: State[], bytes: number): Promise<boolean> {
    let free = this.bytesMax - bytes;
    const committed: Copy[] = [];
    for (const { commit, position, bytes } of rows) {
      if (commit)
        committed.push({ bytes, storedAtMs: commit.storedAtMs, remove: () => this.removeRow(tables, position) });
      else free -= bytes;
    }
    if (free < 0) return false;

    const sizes: Size[] = await settled(tables.sizes.getAll(this.range()));
    const results = sizes.map(size => ({ ...size, remove: () => this.removeResults(tables, [this.owner, size.key]) }));
    const newestFirst = (a: Copy, b: Copy) => b.storedAtMs - a.storedAtMs;
    const surplus = [
      ...committed.reverse().splice(COMMITTED_MAX),
      ...results.sort(newestFirst).splice(RESULTS_MAX - 1),
    ];
    for (const copy of [...committed, ...results].sort(newestFirst)) {
      if (copy.bytes <= free) free -= copy.bytes;
      else surplus.push(copy);
    }
    for (const copy of surplus) copy.remove();
    return true;
  }

  private statesIn({ states }: Tables): Promise<State[]> {
    return settled(states.index('owner').getAll(this.owner));
  }

  private removeRow({ states, contents, responses }: Tables, position: number): void {
    for (const table of [states, contents, responses]) table.delete(position);
  }

  private removeResults({ values, sizes }: Tables, keys: IDBValidKey | IDBKeyRange): void {
    values.delete(keys);
    sizes.delete(keys);
  }

  /** The keys of all results. An array sorts after every string. */
  private range(): IDBKeyRange {
    return IDBKeyRange.bound([this.owner], [this.owner, []]);
  }
}

/** Returns nothing if the contents are missing, or if Chromium has lost the file in which it keeps a large value. */
function partsOf({ contents }: Tables, { position }: State): Promise<Parts | undefined> {
  const request = contents.get(position);
  // Otherwise its failure aborts the transaction.
  request.addEventListener('error', event => event.preventDefault());
  return settled(request).catch(error => {
    if (error.name !== 'NotReadableError') throw error;
  });
}

function isOverQuota(error: unknown): boolean {
  return ((error as Error).cause as Error | undefined)?.name === 'QuotaExceededError';
}

/** Random, because browsers compress what they store. */
function newReserve(): ArrayBuffer {
  return new Uint8Array(RESERVE_BYTES).map(() => Math.random() * 256).buffer;
}
