//! The commits that wrote a collection, read from its change stream. A stream only runs forwards, so the newest commits of
//! a busy collection are found by a search over start versions. Every search has a bounded number of requests.

import type { GraphQLFault } from '../../api/errors';
import type { Body } from '../../api/http';
import { subscribe } from '../../api/subscribe';
import type { Collection } from '../../collection';

export interface Change {
  kind: string;
  id: string;
}

export interface Commit {
  /** Microseconds since 1970. They fit a double exactly for another 200 years. */
  version: number;
  changes: Change[];
}

/** All commits of a collection with `after < version <= through`, oldest first. */
export interface Period {
  commits: Commit[];
  after: number;
  through: number;
}

/** Reads one message of a stream: the first commits after a version. */
export type ReadMessage = (after: number) => Promise<Period>;

/** The stream cannot begin, or go on, before `oldest`. */
export class TooOld extends Error {
  constructor(
    message: string,
    readonly oldest: number,
  ) {
    super(message);
  }
}

/** As many marks as a slider can keep apart. */
export const COMMITS_LISTED_MAX = 200;
/** Messages of one read. Each has about 1,000 changes at most. */
const MESSAGES_MAX = 4;
/** The oldest version moves while it is being asked for. */
const RESTARTS_MAX = 4;
const SEARCH_READS_MAX = 20;
/** A search that has found commits ends after so many reads that were too long. */
const OVERFLOWS_MAX = 2;
const SECOND = 1_000_000;
/** Longer than any collection's history. */
const REACH = 10 * 365 * 86_400 * SECOND;

/** A stream withholds empty messages after its first, so each message is read by a subscription of its own. */
export const messagesOf =
  ({ name, changes }: Collection, signal: AbortSignal): ReadMessage =>
  async after => {
    if (!changes) throw new Error(`${name} has no change stream.`);
    const query = `subscription Commits($after: CommitVersion) { changes: ${changes.field}(after: $after) { kind id commit { version } } }`;
    const done = new AbortController();
    let message: Body = {};
    const end = (body: Body) => {
      message = body;
      done.abort();
    };
    const faults = await subscribe(
      { query, variables: JSON.stringify({ after: String(after) }) },
      { resumeAfter: () => undefined, onMessage: end, onInterrupted: text => end({ errors: [{ message: text }] }) },
      AbortSignal.any([signal, done.signal]),
    );
    signal.throwIfAborted();
    if (!message.data) throw errorOf(faults[0] ?? message.errors?.[0]);
    const commits: Commit[] = [];
    for (const { kind, id, commit } of message.data.changes) {
      const version = Number(commit.version);
      if (commits.at(-1)?.version !== version) commits.push({ version, changes: [] });
      commits.at(-1)?.changes.push({ kind, id });
    }
    return { commits, after, through: Number(message.extensions?.version) };
  };

function errorOf(fault: GraphQLFault = { message: 'The change stream ended without a message.' }): Error {
  const oldest = Number((fault.extensions as { oldest?: string } | undefined)?.oldest);
  return Number.isFinite(oldest) ? new TooOld(fault.message, oldest) : new Error(fault.message);
}

/** Reads from the oldest version that is kept, if that is later than `after`. Ends before `through` if there is too much. */
export async function readPeriod(read: ReadMessage, after: number, through: number): Promise<Period> {
  const period: Period = { commits: [], after, through: after };
  for (let messages = 0, restarts = 0; period.through < through && messages < MESSAGES_MAX;) {
    try {
      const message = await read(period.through);
      period.commits.push(...message.commits.filter(commit => commit.version <= through));
      period.through = Math.min(message.through, through);
      messages += 1;
    } catch (error) {
      restarts += 1;
      if (!(error instanceof TooOld) || restarts > RESTARTS_MAX) throw error;
      if (period.commits.length === 0) period.after = error.oldest;
      period.through = error.oldest;
    }
  }
  return period;
}

/** The newest commits up to a version. */
export async function readNewest(read: ReadMessage, through: number): Promise<Period & { hasEarlier: boolean }> {
  const whole = await readPeriod(read, Math.max(1, through - REACH), through);
  const found = whole.through >= through ? whole : await searchBack(read, whole.after, through);
  const commits = found.commits.slice(-COMMITS_LISTED_MAX);
  const after = found.commits.at(-COMMITS_LISTED_MAX - 1)?.version ?? found.after;
  return { commits, after, through: found.through, hasEarlier: after > whole.after };
}

/** Reads ever longer periods towards the past, and bisects once one was too long. */
async function searchBack(read: ReadMessage, oldest: number, through: number): Promise<Period> {
  const found: Period = { commits: [], after: through, through };
  let [width, tooEarly, overflows] = [SECOND, oldest, 0];
  for (let reads = 0; reads < SEARCH_READS_MAX && found.commits.length < COMMITS_LISTED_MAX; reads += 1) {
    const after = Math.max(found.after - width, Math.floor((tooEarly + found.after) / 2));
    const period = await readPeriod(read, after, found.after);
    if (period.through >= found.after) {
      found.commits.unshift(...period.commits);
      found.after = after;
      width *= 8;
    } else {
      tooEarly = after;
      overflows += 1;
    }
    if (found.commits.length > 0 && overflows >= OVERFLOWS_MAX) break;
  }
  return found;
}

export type Effect = 'created' | 'updated' | 'deleted';
export const EFFECTS: readonly Effect[] = ['created', 'updated', 'deleted'];

export const effectOf = ({ kind }: Pick<Change, 'kind'>): Effect =>
  kind === 'CREATED' ? 'created' : kind === 'DELETED' || kind === 'EXPIRED' ? 'deleted' : 'updated';

/** The effects that occur among some changes, each with its number. */
export const tallyOf = (changes: readonly Pick<Change, 'kind'>[]): [Effect, number][] =>
  EFFECTS.map((effect): [Effect, number] => [effect, changes.filter(one => effectOf(one) === effect).length]).filter(
    ([, records]) => records > 0,
  );
