// A write with an idempotency key, from its call to its outcome: its turn, its caller and its time.
// Invariant: an ordered write is sent only while it is the first of its queue, and only for the user who made it.

import { localError, NetworkError } from './errors.js';
import { KEY_LIFE_MS, WAITING_MAX } from './limits.js';
import { deferred, stopwatch, untilAborted } from './platform.js';
import type { Session, Token } from './session.js';

export interface PendingWrite {
  /** Of an ordered write: the time since its call, and the time after which it is no longer sent. */
  limit: { ageMs(): number; windowMs: number } | undefined;
  /** Waits for its turn, or for a change of the user. */
  begin(signal: AbortSignal | undefined): Promise<void>;
  /** The token of an attempt, unless that must not be sent. `failure` is that of the previous attempt. */
  token(signal: AbortSignal | undefined, failure: Error | undefined): Promise<Token>;
  /** Asks for a token, for a request that the write waits for. */
  ask(): Promise<Token>;
  /** Lets the next write begin. Further calls do nothing. */
  end(): void;
}

/** Takes its place synchronously, so that places have the order of the calls. */
export function pendingWrite(session: Session, { ordered }: { ordered: boolean }): PendingWrite {
  const { account, options, state, writes } = session;
  if (ordered && writes.places.length >= WAITING_MAX) throw new NetworkError(`${WAITING_MAX} writes are waiting.`);
  account.read();
  const { generation } = account;
  const ageMs = stopwatch();
  const windowMs = Math.min(options.retryWindowMs ?? KEY_LIFE_MS, KEY_LIFE_MS);
  let place = ordered ? writes.join() : undefined;
  const during = place?.during;
  const ask = async () => {
    if (place) place.isAsking = true;
    try {
      return await session.token();
    } finally {
      if (place) place.isAsking = false;
      writes.advance();
    }
  };
  const awaitTurn = async (signal: AbortSignal | undefined) => {
    const [turn, end] = deferred<Error | undefined>();
    const wake = () => end(undefined);
    const unwatch = account.watch(() => account.generation !== generation && wake());
    if (place && account.generation === generation) {
      place.wake = wake;
      place.onDelay = error => session.mayRetry(0, ageMs(), windowMs) || end(error);
    } else wake();
    writes.advance();
    const error = await untilAborted(turn, signal).finally(unwatch);
    if (error) throw error;
  };
  const calling = place && options.token ? ask() : undefined;
  // `begin` reports the failure.
  calling?.catch(() => {});
  /** The answer of `calling`, while the first attempt may use it. */
  let unused: Promise<Token> | undefined;
  if (place) session.countWrites();
  return {
    limit: place && { ageMs, windowMs },
    ask,
    async begin(signal) {
      if (calling) await untilAborted(calling, signal);
      const isFirst = writes.places[0] === place;
      await awaitTurn(signal);
      if (isFirst || (place && writes.mayBeAwaited(place))) unused = calling;
    },
    async token(signal, failure) {
      const token = await (unused ?? ask());
      unused = undefined;
      await awaitTurn(signal);
      // A refresh that was under way at the call of the write is no change of its user.
      const isRenewed = during?.some(call => call.hasWritten && token && call.token === token);
      if (account.generation !== generation || (calling && !isRenewed && callerOf(token) !== callerOf(await calling))) {
        throw localError('UNAUTHENTICATED', 'The user changed while this write was waiting.');
      }
      // Waiting for earlier writes that succeed is no time offline.
      if (ordered && ageMs() > windowMs && (failure || state.value.status === 'offline')) {
        throw failure ?? new NetworkError(`No connection within ${windowMs} ms.`);
      }
      return token;
    },
    end() {
      if (!place) return;
      writes.leave(place);
      place = undefined;
      session.countWrites();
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
