// What the option `offline` loads: the outbox and the stored results of whoever is signed in.
// Invariant: each user has an outbox and results of their own. A user's results are deleted when the session ends, or
// else when the next page opens, and the writes at a sign-out.

import { localError } from './errors.js';
import { IndexedDb } from './indexed-db.js';
import { STORE_BYTES_MAX } from './limits.js';
import type { Stores } from './live-stores.js';
import { NO_WRITES } from './offline.js';
import type { Drafter, StoredWrite } from './offline-types.js';
import { type Call, type Context, Outbox, userChanged } from './outbox.js';
import { listen } from './platform.js';
import type { Session } from './session.js';
import { type Show, StoredResults } from './stored-results.js';
import { Tabs } from './tabs.js';
import { ownersOfCopies, UserStore } from './user-store.js';
import type { Place } from './write-queue.js';

export class Device {
  private readonly session: Session;
  private readonly database: IndexedDb;
  private readonly context: Context;
  private outbox!: Outbox;
  private storedResults!: StoredResults;
  /** Writes are stored, and a sign-out deletes them, in the order of the calls. */
  private lastCall: Promise<unknown> = Promise.resolve();
  private hasAskedToPersist = false;
  private unclaimUser: (() => void) | undefined;

  /** `barrier` holds up this tab's writes until the earlier ones are read. `firstUser` was signed in at `connect`. */
  constructor(stores: Stores, barrier: Place, firstUser: string | undefined) {
    if (!navigator.locks) throw new Error('The option `offline` needs Web Locks, which only HTTPS and localhost have.');
    this.session = stores.session;
    const { account, nodes, outbox, timeoutMs, writes } = this.session;
    this.database = new IndexedDb(timeoutMs);
    const read = () => void this.outbox.read();
    this.context = { stores, tabs: new Tabs(`vivarium:${nodes[0]}`, read), definitions: new Map() };
    // A tab that was frozen may have missed news. One that is being left must begin no transaction.
    listen('visibilitychange', () => globalThis.document?.hidden || read());

    this.openOutbox(barrier);
    if (firstUser !== account.value?.user.id) this.forget(this.storeOf(firstUser));
    const resetStores = account.onUserChange;
    account.onUserChange = () => {
      this.outbox.close();
      this.forget(this.outbox.store);
      this.openOutbox(writes.joinStored());
      // Listeners are called only when nothing of the previous user can be read.
      outbox.value = { ...NO_WRITES, loading: true };
      resetStores?.();
      outbox.set(outbox.value);
      this.session.countWrites();
    };
  }

  define(name: string, drafter: Drafter<never> | undefined): void {
    this.context.definitions.set(name, drafter);
    this.outbox.showDefined();
  }

  add(call: Call): Promise<StoredWrite> {
    // Firefox asks the user, so this waits until there is something to lose. A refusal changes nothing.
    if (!this.hasAskedToPersist) navigator.storage?.persist?.().catch(() => {});
    this.hasAskedToPersist = true;
    return this.inOrder(async () => {
      if (call.generation !== this.session.account.generation) throw userChanged();
      return this.outbox.add(call);
    });
  }

  gate(key: string, show: Show): Show {
    return this.storedResults.gate(key, show);
  }

  /** Deletes all that is stored for the user, who must then be signed out. */
  clear(options: { discard?: boolean | undefined } | undefined): Promise<void> {
    if (!this.session.account.read()) return Promise.resolve();
    const { outbox } = this;
    return this.inOrder(async () => {
      const unsent = await outbox.store.clear({ discard: options?.discard === true });
      if (unsent > 0) {
        const message = `Signing out would delete queued mutations that have not committed: ${unsent}.`;
        throw localError('PRECONDITION_FAILED', `${message} Ask the user, and pass \`discard: true\`.`);
      }
      outbox.close();
    });
  }

  private inOrder<T>(work: () => Promise<T>): Promise<T> {
    const call = this.lastCall.then(work);
    this.lastCall = call.catch(() => {});
    return call;
  }

  private openOutbox(barrier: Place): void {
    this.outbox = new Outbox(this.context, this.storeOf(this.session.account.value?.user.id), barrier);
    this.storedResults = new StoredResults(this.outbox);
    this.unclaimUser?.();
    this.unclaimUser = this.context.tabs.claim(claimOf(this.outbox.store));
    this.forgetOthers().catch(error => this.outbox.report('forgetting', error));
  }

  /** A session can end while no page is open, as one in `sessionStorage` does. There each tab may also have its own user. */
  private async forgetOthers(): Promise<void> {
    const prefix = this.storeOf(undefined).owner;
    const owners = [...(await ownersOfCopies(this.database))].filter(owner => owner.startsWith(prefix));
    const isOwn = (store: UserStore) => store.owner === this.outbox.store.owner;
    const forgetUnclaimed = async (store: UserStore) => {
      if (isOwn(store) || (await this.context.tabs.isClaimed(claimOf(store)))) return;
      // That user may have signed in during the wait.
      if (!isOwn(store)) this.forget(store);
    };
    await Promise.all(owners.map(owner => forgetUnclaimed(this.storeOf(owner.slice(prefix.length)))));
  }

  private storeOf(user: string | undefined): UserStore {
    const { nodes, options } = this.session;
    const bytesMax = typeof options.offline === 'object' ? options.offline.bytesMax : undefined;
    return new UserStore(this.database, `${nodes[0]} ${user ?? ''}`, bytesMax ?? STORE_BYTES_MAX);
  }

  /** Every tab does this, because each may have stored a result before it learnt that the session had ended. */
  private forget(store: UserStore): void {
    store.removeCopies().catch(error => this.outbox.report('forgetting', error));
  }
}

/** What a tab claims while the store's user is signed in there. The owner alone names the lock of the sender. */
function claimOf({ owner }: UserStore): string {
  return `user ${owner}`;
}
