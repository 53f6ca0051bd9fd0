// What a device keeps for one user of one database: the rows of writes, and the results of live queries.
// Invariant: only results and committed writes are deleted to make room, and a deleted row is never written again.

import { StorageError } from './errors.js';
import { type IndexedDb, settled, type Tables } from './indexed-db.js';
import { COMMITTED_MAX, RESULTS_MAX, WAITING_MAX } from './limits.js';
import type { Tabs } from './tabs.js';
import { bytesOf, type NewRow, type Row } from './write-row.js';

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
  return database.transact('read', async ({ rows, sizes }) => {
    const keys = (await settled(sizes.getAllKeys())) as [owner: string, key: string][];
    const all: Row[] = await settled(rows.getAll());
    return new Set([...keys.map(([owner]) => owner), ...all.filter(row => row.commit).map(row => row.owner)]);
  });
}

export class UserStore {
  constructor(
    private readonly database: IndexedDb,
    readonly owner: string,
    readonly bytesMax: number,
  ) {}

  /** In the order of their positions. */
  rows(): Promise<Row[]> {
    return this.database.transact('read', tables => this.rowsIn(tables));
  }

  /**
   * It tells the other tabs before the commit, after which this tab may be closed. Their readings wait for the
   * transaction.
   */
  add(row: NewRow, tabs: Tabs): Promise<number> {
    return this.durably(async tables => {
      const rows = await this.rowsIn(tables);
      if (rows.filter(({ commit }) => !commit).length >= WAITING_MAX) {
        throw new StorageError(`${WAITING_MAX} stored writes are waiting or have failed.`);
      }
      if (!(await this.makeRoom(tables, rows, row.bytes))) {
        throw new StorageError(`The stored writes would take more than the ${this.bytesMax} bytes of the store.`);
      }
      tabs.notify();
      return (await settled(tables.rows.add(row))) as number;
    });
  }

  /** Replaces a row by what `change` returns, and returns that. It does nothing without a row or a replacement. */
  change({ position, key }: Row, change: (row: Row) => Row | undefined): Promise<Row | undefined> {
    return this.durably(async ({ rows }) => {
      const row: Row | undefined = await settled(rows.get(position));
      // Positions begin anew after the user has cleared the site's data.
      const changed = row?.key === key ? change(row) : undefined;
      if (changed) rows.put(changed);
      return changed;
    });
  }

  /** It tells the other tabs as `add` does. */
  removeFailed({ position, key }: Row, tabs: Tabs): Promise<void> {
    return this.durably(async ({ rows }) => {
      const row: Row | undefined = await settled(rows.get(position));
      if (row?.key === key && row.failure) rows.delete(position);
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
      if (!(await this.makeRoom(tables, await this.rowsIn(tables), size.bytes))) return false;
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
      for (const row of await this.rowsIn(tables)) if (row.commit) tables.rows.delete(row.position);
      this.removeResults(tables, this.range());
    });
  }

  /** Deletes everything, and returns 0. Without `discard`, it returns the number of unsent writes if there are any. */
  clear({ discard }: { discard: boolean }): Promise<number> {
    return this.database.transact('durable', async tables => {
      const rows = await this.rowsIn(tables);
      const unsent = rows.filter(({ commit }) => !commit).length;
      if (unsent > 0 && !discard) return unsent;
      for (const { position } of rows) tables.rows.delete(position);
      this.removeResults(tables, this.range());
      return 0;
    });
  }

  /** The browser's quota may be below the bound. Then the copies give way too. */
  private async durably<T>(work: (tables: Tables) => Promise<T>): Promise<T> {
    try {
      return await this.database.transact('durable', work);
    } catch (error) {
      if (((error as Error).cause as Error | undefined)?.name !== 'QuotaExceededError') throw error;
      await this.removeCopies();
      return this.database.transact('durable', work);
    }
  }

  /** Deletes the oldest copies until `bytes` fit. If that cannot be enough, it deletes none and returns false. */
  private async makeRoom(tables: Tables, rows: Row[], bytes: number): Promise<boolean> {
    let free = this.bytesMax - bytes;
    const committed: Copy[] = [];
    for (const { commit, position, bytes } of rows) {
      if (commit) committed.push({ bytes, storedAtMs: commit.storedAtMs, remove: () => tables.rows.delete(position) });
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

  private rowsIn({ rows }: Tables): Promise<Row[]> {
    return settled(rows.index('owner').getAll(this.owner));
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
