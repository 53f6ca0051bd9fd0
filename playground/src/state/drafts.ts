//! A text that is being written. Each browser tab has its own, which survives a reload. A new tab begins with the newest
//! one, so a draft also outlives its tab.
//!
//! Invariant: a stored revision never changes, and a tab removes only the revision that its own draft was made from.

import { Leavings, whenLeaving } from './leaving';
import { newId, type Stored } from './store';

interface Revision<T> extends Stored {
  /** Absent if the tab has no draft. */
  value?: T;
  /** When it was written, in milliseconds since 1970. */
  at: number;
}

/** Of tabs that were closed. Older ones give way. */
const REVISIONS_MAX = 20;

export class TabDraft<T> {
  /** Has one record: this tab's revision. */
  readonly #session: Leavings<Stored & { revision: Revision<T> }>;
  readonly #shared: Leavings<Revision<T>>;
  #own: Revision<T> | undefined;

  constructor(kind: string) {
    this.#session = new Leavings('sessionStorage', `${kind}-draft`);
    this.#shared = new Leavings('localStorage', `${kind}-draft`);
    // Another tab may have begun with this revision, and replaced it by its own.
    whenLeaving(() => this.#own?.value !== undefined && this.#shared.leave(this.#own));
  }

  read(): T | undefined {
    if (!this.#own) this.#take(this.#session.left()[0]?.revision ?? this.#newestFirst()[0] ?? { id: newId(), at: 0 });
    return this.#own?.value;
  }

  /** Without a value, this tab has no draft any more. */
  write(value: T | undefined): void {
    const before = this.#own;
    const revision = { id: newId(), at: Date.now(), value };
    this.#take(revision);

    // If the browser has no room for the new revision, the old one is better than none.
    if (value !== undefined && !this.#shared.leave(revision)) return;
    if (before) this.#shared.settle(before.id);
    for (const { id } of this.#newestFirst().slice(REVISIONS_MAX)) this.#shared.settle(id);
  }

  #take(revision: Revision<T>): void {
    this.#own = revision;
    if (!this.#session.leave({ id: 'own', revision })) this.#session.settle('own');
  }

  #newestFirst(): Revision<T>[] {
    return this.#shared.left().sort((one, other) => other.at - one.at);
  }
}
