// A write with an idempotency key, from its call to its outcome: its turn, its caller and its time.
// Invariant: an ordered write is sent only after all earlier ones have ended or run as actions, and only for the user who
// made it.

import { localError, NetworkError } from './errors.js';
import { deferred, untilAborted } from './platform.js';
import type { Session, Token } from './session.js';

const WAITING_MAX = 1000;
/** The server keeps a key for at least a day. A later retry could commit a second time. */
const KEY_LIFE_MS = 23 * 3_600_000;

export interface PendingWrite {
  /** Of an ordered write: the time since its call, and the time after which it is no longer sent. */
  limit: { ageMs(): number; windowMs: number } | undefined;
  /** Waits for its turn, or for a change of the user. */
  begin(signal: AbortSignal | undefined): Promise<void>;
  /** Throws if an attempt with this token must not be sent. `failure` is that of the previous attempt. */
  check(token: Token, failure: Error | undefined): void;
  /** Lets the next write begin. Further calls do nothing. */
  end(): void;
}

/** Takes its place synchronously, so that places have the order of the calls. */
export function pendingWrite(session: Session, { ordered }: { ordered: boolean }): PendingWrite {
  const { account, options, state } = session;
  if (ordered && state.value.pendingWrites >= WAITING_MAX) throw new NetworkError(`${WAITING_MAX} writes are waiting.`);
  account.read();
  const { generation } = account;
  const { lastWrite } = session;
  const calledAt = Date.now();
  const calledAtMonotonic = performance.now();
  // The monotonic clock stops while a computer sleeps, and the other one can be set back.
  const ageMs = () => Math.max(Date.now() - calledAt, performance.now() - calledAtMonotonic);
  const windowMs = Math.min(options.retryWindowMs ?? KEY_LIFE_MS, KEY_LIFE_MS);
  const calling = ordered && options.token ? session.token().then(callerOf) : undefined;
  // `begin` reports the failure.
  calling?.catch(() => {});
  let caller: string | undefined;
  const [ended, end] = deferred();
  let isCounted = ordered;
  const count = (step: number) => session.update({ pendingWrites: state.value.pendingWrites + step });
  if (ordered) {
    session.lastWrite = lastWrite.then(() => ended);
    count(1);
  }
  return {
    limit: ordered ? { ageMs, windowMs } : undefined,
    async begin(signal) {
      const [turn, wake] = deferred();
      const unwatch = account.watch(() => account.generation !== generation && wake());
      if (ordered && account.generation === generation) lastWrite.then(wake);
      else wake();
      [caller] = await untilAborted(Promise.all([calling, turn]), signal).finally(unwatch);
    },
    check(token, failure) {
      if (account.generation !== generation || (calling && callerOf(token) !== caller)) {
        throw localError('UNAUTHENTICATED', 'The user changed while this write was waiting.');
      }
      // Waiting for earlier writes that succeed is no time offline.
      if (ordered && ageMs() > windowMs && (failure || state.value.status === 'offline')) {
        throw failure ?? new NetworkError(`No connection within ${windowMs} ms.`);
      }
    },
    end() {
      end();
      if (!isCounted) return;
      isCounted = false;
      count(-1);
    },
  };
}

/** JWTs of one subject have one caller. Nothing shows that of two other tokens. */
function callerOf(token: Token): string {
  try {
    const { iss, sub } = JSON.parse(atob((token?.split('.')[1] ?? '').replace(/-/g, '+').replace(/_/g, '/')));
    if (sub) return JSON.stringify([iss, sub]);
  } catch {
    // It is no JWT.
  }
  return token ?? '';
}
