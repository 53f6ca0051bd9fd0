// Sends the stored writes of one user, one at a time and in the order of their rows. Every tab has a sender.
//
// 1. The server must have just answered. So a write that waits through an outage is not in doubt, however long it waits.
// 2. The tab takes the user's lock. The server stores no refusal, so one of two concurrent attempts could commit after the
//    other was refused.
// 3. It stores that the first waiting row is in doubt, and since when. If that has lasted longer than the server keeps an
//    idempotency key, the write fails with an unknown outcome instead.
// 4. It makes one attempt, stores what that has shown, and releases the lock.
//
// If the tab ends after step 3, another tab or the next page sends the row again, with the same idempotency key.

import { askedDelayMs, isTransient } from './attempt.js';
import { errorOf, NetworkError, OutcomeUnknownError, parseResult, VivariumError } from './errors.js';
import { post } from './fetch.js';
import {
  ANSWER_MS_MAX,
  ANSWER_MS_REUSED,
  CLOCK_STEP_MS_MAX,
  KEY_LIFE_MS,
  STRIKES_MAX,
  UPLOAD_BYTES_PER_MS_MIN,
} from './limits.js';
import { judge, type Verdict } from './outcome.js';
import { stopwatch } from './platform.js';
import { type Session, versionOf } from './session.js';
import type { Tabs } from './tabs.js';
import type { UserStore } from './user-store.js';
import { failureOf, isWaiting, type Moment, operationOf, type Row, type State } from './write-row.js';

/** What a sender needs of its outbox. */
export interface Queue {
  /** The first waiting row, while its user is signed in. */
  head(): Row | undefined;
  /** Waits until the earlier writes of the row's tab that are not stored have ended. */
  awaitTurn(row: Row): Promise<void>;
  /** Reads the rows again, here and in the other tabs. */
  announce(): Promise<void>;
  report(task: string, error?: Error): void;
}

/** The end of one attempt. It has a commit or an error. */
interface Ending {
  verdict: Verdict;
  commit?: { version: bigint; text: string };
  error?: Error;
  /** Whether a further attempt would fail too. */
  isFinal?: boolean;
}

export class Sender {
  private isRunning = false;
  private answer: { moment: Moment; ageMs(): number } | undefined;
  /** The failed attempts of one write since the server was last unreachable. */
  private strikes = { key: '', count: 0 };
  private readonly session: Session;
  private readonly store: UserStore;
  private readonly tabs: Tabs;
  private readonly queue: Queue;

  constructor(session: Session, store: UserStore, tabs: Tabs, queue: Queue) {
    this.session = session;
    this.store = store;
    this.tabs = tabs;
    this.queue = queue;
  }

  /** Runs until no write waits. It does nothing if it is running. */
  async run(): Promise<void> {
    if (this.isRunning) return;
    this.isRunning = true;
    let failures = 0;
    try {
      for (let head = this.queue.head(); head; head = this.queue.head()) {
        let error: Error | undefined;
        try {
          error = await this.step(head);
          this.queue.report('sending');
        } catch (thrown) {
          error = thrown as Error;
          this.queue.report('sending', error);
        }
        failures = error ? failures + 1 : 0;
        if (error) await this.rest(error, failures - 1);
      }
    } finally {
      this.isRunning = false;
    }
  }

  private async rest(error: Error, failures: number): Promise<void> {
    this.answer = undefined;
    const askedMs = askedDelayMs(undefined, error instanceof VivariumError ? error.errors : undefined);
    await this.session.pause(this.session.delayMs(failures, askedMs), undefined, error);

    // This follows the pause, during which the computer may have slept.
    if (!this.queue.head()) return;
    const delay = new NetworkError(`An earlier queued mutation is still waiting: ${error.message}`, { cause: error });
    for (const place of this.session.writes.places) place.onDelay?.(delay);
  }

  /** Returns the error if the write goes on waiting. */
  private async step(head: Row): Promise<Error | undefined> {
    let error = await this.probe();
    // The wait for another tab has a limit, which must not run out during an outage.
    if (!error && head.isHeld) error = await this.queue.awaitTurn(head).then(() => this.probe());
    if (error) return error;

    const patienceMs = 2 * this.session.timeoutMs + head.bytes / UPLOAD_BYTES_PER_MS_MIN;
    const release = await this.tabs.lock(this.store.owner, patienceMs);
    try {
      return await this.attempt(head);
    } finally {
      // The results that the doubt has held back are taken up before the next write is in doubt.
      await this.queue.announce().finally(release);
    }
  }

  /** Asks the server, unless it has just answered. Returns the error if it does not answer. */
  private async probe(): Promise<Error | undefined> {
    if (this.answer && this.answer.ageMs() <= ANSWER_MS_REUSED) return undefined;
    try {
      const [response, text] = await post(this.session, '/graphql', { query: '{__typename}' }, { isRepeatable: false });
      if (!response.ok || !parseResult(text)) throw errorOf(response, text);
      this.noteAnswer(response);
      return undefined;
    } catch (error) {
      this.strikes.count = 0;
      return error as Error;
    }
  }

  private noteAnswer({ headers }: Response): void {
    const serverMs = Date.parse(headers.get('date') ?? '') || undefined;
    this.answer = { moment: { deviceMs: Date.now(), serverMs }, ageMs: stopwatch() };
  }

  private async attempt(head: Row): Promise<Error | undefined> {
    const { answer, store } = this;
    if (!answer) return undefined;
    let wasInDoubt = false;
    const row = await store.change(head, current => {
      if (!isWaiting(current)) return undefined;
      const { attempts, doubtSince } = current;
      wasInDoubt = doubtSince !== undefined;
      if (doubtSince && hasExpired(doubtSince, answer.moment)) {
        const error = new NetworkError('The response was lost, and the server may have forgotten the idempotency key.');
        return { ...current, failure: failureOf(error, { mayHaveCommitted: true }) };
      }
      return { ...current, attempts: attempts + 1, doubtSince: doubtSince ?? answer.moment };
    });
    if (!row || row.failure) return undefined;

    // The user may have changed meanwhile, or the computer may have slept.
    const maySend = this.queue.head()?.key === row.key && answer.ageMs() < ANSWER_MS_MAX;
    const { verdict, commit, error, isFinal }: Ending = maySend ? await this.send(head) : { verdict: 'refused' };
    if (commit) {
      await store.markCommitted(row, commit.version, commit.text);
      return undefined;
    }

    const mayHaveCommitted = verdict === 'unknown' || (verdict === 'refused' && wasInDoubt);
    // The server looks for the key before it reports a full disk. A further refusal leaves that finding true.
    const isDiskFull = error instanceof VivariumError && error.code === 'DISK_FULL';
    const isAbsent = verdict === 'refused' && (isDiskFull || row.absentAtAttempt === row.attempts - 1);
    // A session that has ended is no fault of the write, which waits for its user's next sign-in.
    const hasFailed = error && this.queue.head() && (isFinal || this.strike(row, error));

    await store.change(row, current => {
      // Another tab has taken the lock from this one, and its attempt counts.
      if (current.attempts !== row.attempts || !isWaiting(current)) return undefined;
      if (hasFailed) return { ...current, failure: failureOf(error, { mayHaveCommitted }) };
      if (!mayHaveCommitted) return { ...current, doubtSince: undefined };
      return isAbsent ? { ...current, absentAtAttempt: row.attempts } : undefined;
    });
    return hasFailed ? undefined : error;
  }

  private async send(row: Row): Promise<Ending> {
    const headers = { accept: 'application/graphql-response+json', 'idempotency-key': row.key };
    const options = { headers, isRepeatable: false, ordered: false, needsData: true };
    try {
      const [response, text] = await post(this.session, '/graphql', operationOf(row), options);
      this.noteAnswer(response);
      const errors = parseResult(text)?.errors;
      const verdict = judge({ path: '/graphql', key: row.key }, { response, text, errors });
      if (verdict === 'committed' && !errors) {
        const version = versionOf(response.headers.get('vivarium-version'));
        return { verdict, commit: { version, text } };
      }
      const error = errorOf(response, text);
      const isFinal = verdict === 'committed' || !(isTransient(response.status, errors) || meetsLaterWrites(error));
      return { verdict, error, isFinal };
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError)) return { verdict: 'refused', error: error as Error };
      const cause = error.cause as Error;
      return { verdict: 'unknown', error: cause, isFinal: hasNoResponse(cause) };
    }
  }

  /** Whether to give up a write that keeps failing while the server answers, so that the later ones go on. */
  private strike({ key }: State, error: Error): boolean {
    if (meetsLaterWrites(error)) return false;
    this.strikes = { key, count: this.strikes.key === key ? this.strikes.count + 1 : 1 };
    return this.strikes.count >= STRIKES_MAX;
  }
}

/** The server's state is the cause, so giving up this write would only lose the next one too. */
function meetsLaterWrites(error: Error): boolean {
  if (!(error instanceof VivariumError)) return false;
  // Paused jobs stop only actions.
  if (error.errors[0].extensions.kind === 'ACTIONS_PAUSED') return false;
  return ['DISK_FULL', 'RATE_LIMITED', 'UNAVAILABLE'].includes(error.code);
}

/**
 * Whether the key is used up, by an interrupted action or by a commit whose response is erased. An unknown outcome that
 * a retry can resolve comes without `data`.
 */
function hasNoResponse(error: Error): boolean {
  if (!(error instanceof VivariumError)) return false;
  const { outcome } = error.errors[0].extensions;
  return outcome === 'COMMITTED' || (outcome === 'UNKNOWN' && error.data === null);
}

function hasExpired(since: Moment, now: Moment): boolean {
  const ageMs = since.serverMs && now.serverMs ? now.serverMs - since.serverMs : now.deviceMs - since.deviceMs;
  // A clock that was set back says nothing about the time that has passed.
  return ageMs > KEY_LIFE_MS || ageMs < -CLOCK_STEP_MS_MAX;
}
