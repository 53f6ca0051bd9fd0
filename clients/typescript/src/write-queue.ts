// The order of a client's writes, and the calls of its function `token`, which may await one of them.
// Invariant: a write moves ahead only while the first waits for its token, and only if a call of `token` that may have made
// it is still running although the write's own, later call has ended.

import { listen } from './platform.js';
import type { Token } from './session.js';

/** By then a call of `token` that later ones have overtaken is taken to await a write, and not to be slow. */
const STALL_MS = 2000;

interface TokenCall {
  /** The function has returned, perhaps a promise. */
  hasReturned?: boolean;
  /** Code after an `await` in the function may have run. */
  mayResume?: boolean;
  /** A write that it may have made has ended before it. */
  hasWritten?: boolean;
  token?: Token;
}

export interface Place {
  isAsking?: boolean;
  /** Is called while it is the first. */
  wake?(): void;
  onLeave?(): void;
  /** Is called while a stored write keeps failing. That write waits without a limit, which those behind it must not. */
  onDelay?(error: Error): void;
  /** It stands for writes that are stored on the device, which the outbox counts. */
  isStored?: boolean;
  /** The calls of `token` that were running when the write was called, and those of them that may have called it. */
  during: TokenCall[];
  causes: TokenCall[];
  /** The function `token` has called it before its first `await`. */
  isInside: boolean;
  /** Ends the warning before the page closes. */
  release(): void;
}

export class WriteQueue {
  places: Place[] = [];
  private readonly calls = new Set<TokenCall>();
  private timer: ReturnType<typeof setTimeout> | undefined;

  async call(token: () => Token | Promise<Token>): Promise<Token> {
    const call: TokenCall = {};
    this.calls.add(call);
    Promise.resolve().then(() => {
      call.mayResume = true;
    });
    try {
      const answer = token();
      call.hasReturned = true;
      this.advance();
      call.token = await answer;
      return call.token;
    } finally {
      this.calls.delete(call);
      this.advance();
    }
  }

  join(): Place {
    const during = [...this.calls];
    const causes = during.filter(call => !call.hasReturned || call.mayResume);
    // A listener that stayed would keep the page out of Firefox's back/forward cache.
    const release = listen('beforeunload', event => event.preventDefault());
    const place = { during, causes, isInside: during.some(call => !call.hasReturned), release };
    this.places.push(place);
    return place;
  }

  /** A place for the stored writes of earlier pages. */
  joinStored(): Place {
    const place = this.join();
    this.markStored(place);
    return place;
  }

  markStored(place: Place): void {
    place.isStored = true;
    place.release();
  }

  leave(place: Place): void {
    place.release();
    place.onLeave?.();
    for (const call of place.causes) call.hasWritten ||= this.calls.has(call);
    this.places = this.places.filter(other => other !== place);
    this.advance();
  }

  mayBeAwaited(place: Place): boolean {
    return !place.isAsking && place.causes.some(call => this.calls.has(call));
  }

  /** Wakes the first write, or puts one before it that its token needs. */
  advance(hasStalled = false): void {
    const { places } = this;
    const awaited = places[0]?.isAsking ? places.filter(place => this.mayBeAwaited(place)) : [];
    const next = awaited.find(place => place.isInside) ?? (hasStalled && awaited[0]);
    if (next) this.places = [next, ...places.filter(place => place !== next)];
    if (next || !awaited[0]) {
      clearTimeout(this.timer);
      this.timer = undefined;
    } else this.timer ??= setTimeout(() => this.advance(true), STALL_MS);
    this.places[0]?.wake?.();
  }
}
