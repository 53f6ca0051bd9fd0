// Runs the jobs of one test's database ahead of their time.
//
// The server's clock cannot move, so this module keeps one of its own. A date is a time on this clock, and a delay starts
// at the time that this clock showed when the job was queued.

import type { Outside } from './test-outside.js';
import { type Endpoint, now, until } from './test-platform.js';

interface Job {
  id: string;
  kind: 'CALL' | 'SCHEDULE' | 'DELIVERY';
  name: string;
  detail: string;
  createdAt: string;
  dueAt: string;
  hasDate: boolean;
  inFlight: boolean;
  error: string | null;
}

interface LogLine {
  level: string;
  stack: string[];
  requestId: string;
}

const FIELDS = 'id kind name detail createdAt dueAt hasDate inFlight error';
const WAITING = `{ jobs(first: 500) { ${FIELDS} } jobStatus { paused } }`;
const FAILED = `{ jobs(failed: true, first: 500) { ${FIELDS} } }`;
const RETRY = 'mutation ($id: ID!) { retryJobs(ids: [$id]) }';
/** In one call. More are most likely a loop. */
const EARLY_RUNS_MAX = 1000;
/** How much two delays may differ that were both computed as the same distance from the clock. */
const DELAY_TOLERANCE_MS = 1000;

/** Names one row of a job. A retry moves the row. */
const rowOf = ({ id, dueAt }: Job) => `${id} ${dueAt}`;

const callOf = ({ name, detail }: Job) => `${name} ${detail}`;

const delayMsOf = ({ createdAt, dueAt }: Job) => Date.parse(dueAt) - Date.parse(createdAt);

const isDue = (job: Job) => job.inFlight || Date.parse(job.dueAt) <= now();

/** Waits until no job is due or running, whether or not they succeed. */
export async function awaitDueJobs(admin: Endpoint): Promise<void> {
  await until(
    'the jobs that are due',
    async () => !(await admin<{ jobs: Job[] }>(WAITING)).jobs.some(isDue) || undefined,
  );
}

export class Jobs {
  readonly #admin: Endpoint;
  readonly #outside: Outside;
  #aheadMs = 0;
  /** When each row is due on this module's clock. */
  readonly #dueMs = new Map<string, number>();
  /** The errors that were thrown. */
  readonly #reported = new Set<string>();

  constructor(admin: Endpoint, outside: Outside) {
    this.#admin = admin;
    this.#outside = outside;
  }

  async run(within: string | undefined): Promise<void> {
    const spanMs = within === undefined ? 0 : durationMs(within);
    const endAheadMs = this.#aheadMs + spanMs;
    const lastRuns = new Map<string, Job>();

    for (let runs = 0; runs <= EARLY_RUNS_MAX; runs++) {
      const waiting = (await this.settle()).filter(job => job.kind !== 'SCHEDULE');
      const timed = waiting.map(job => ({ job, dueMs: this.#due(job, lastRuns.get(callOf(job))) }));
      const [next] = timed.sort((one, other) => one.dueMs - other.dueMs);
      if (!next || next.dueMs > now() + endAheadMs) {
        this.#aheadMs = endAheadMs;
        return;
      }
      this.#aheadMs = Math.max(this.#aheadMs, next.dueMs - now());
      lastRuns.set(callOf(next.job), next.job);
      await this.#admin(RETRY, { id: next.job.id });
    }
    throw new Error(`More than ${EARLY_RUNS_MAX} jobs are due within ${within}. Does a job queue itself too often?`);
  }

  async runSchedule(name: string): Promise<void> {
    const schedules = (await this.settle()).filter(job => job.kind === 'SCHEDULE');
    const schedule = schedules.find(job => job.name === name);
    if (!schedule) {
      throw new Error(
        `No @schedule runs ${name}. Scheduled are: ${schedules.map(job => job.name).join(', ') || 'none'}.`,
      );
    }

    await this.#admin(RETRY, { id: schedule.id });
    await this.settle();
  }

  /** Waits until no job is due or running, and returns those that wait. Throws each error once. */
  settle(): Promise<Job[]> {
    return until('the jobs that are due', async () => {
      // In this order, a job that is given up meanwhile is in one of the lists.
      const { jobs: waiting, jobStatus } = await this.#admin<{ jobs: Job[]; jobStatus: { paused: unknown } }>(WAITING);
      const { jobs: failed } = await this.#admin<{ jobs: Job[] }>(FAILED);
      this.#outside.throwFailure();
      await this.#throwNewError([...failed, ...waiting.filter(job => !job.inFlight)], failed);

      // The test has paused them, so none will run.
      if (jobStatus.paused !== null) return [];

      return waiting.some(isDue) ? undefined : waiting;
    });
  }

  /** `previous` is the same call, if it has just run early. */
  #due(job: Job, previous: Job | undefined): number {
    // An early job sees the real time. If it repeats itself at a date that it computes from that time, the date never advances.
    const isRepetition = previous !== undefined && delayMsOf(job) <= delayMsOf(previous) + DELAY_TOLERANCE_MS;
    const aheadMs = job.hasDate && !isRepetition ? 0 : this.#aheadMs;
    const dueMs = this.#dueMs.get(rowOf(job)) ?? Date.parse(job.dueAt) + aheadMs;
    this.#dueMs.set(rowOf(job), dueMs);
    return dueMs;
  }

  async #throwNewError(jobs: Job[], failed: Job[]): Promise<void> {
    // A row that is due has the error of its previous attempt.
    const hasEnded = (job: Job) => failed.includes(job) || Date.parse(job.dueAt) > now();
    const job = jobs.find(each => each.error !== null && hasEnded(each) && !this.#reported.has(rowOf(each)));
    if (!job) return;
    this.#reported.add(rowOf(job));

    const subject = job.kind === 'DELIVERY' ? `The request to ${job.name}` : `The job ${job.name}`;
    const error = new Error(`${subject} failed: ${job.error}`);
    const { functionLog } = await this.#admin<{ functionLog: LogLine[] }>('{ functionLog { level stack requestId } }');
    const frames = functionLog.find(line => line.level === 'ERROR' && line.requestId === job.id)?.stack ?? [];
    if (frames.length > 0) error.stack = [`Error: ${error.message}`, ...frames].join('\n    ');
    throw error;
  }
}

/** Months and years count from today. */
function durationMs(duration: string): number {
  const start = Temporal.Instant.fromEpochMilliseconds(now()).toZonedDateTimeISO('UTC');
  return start.add(duration).epochMilliseconds - start.epochMilliseconds;
}
