//! The module of a database, the log of its functions, and its jobs and deliveries.

import { admin } from './admin';

export interface Module {
  /** The name of its file, which stack frames have too. */
  name: string;
  text: string;
  exports: string[];
}

export interface Logic {
  sdl: string;
  functions: Module | null;
}

export type Pause = 'BY_ADMIN' | 'RESTORED' | 'CLOCK_JUMP';

export interface JobStatus {
  paused: Pause | null;
  waiting: number;
  failed: number;
  /** How long the first waiting job has been due. */
  lagSeconds: number;
}

export interface Job {
  id: string;
  kind: 'CALL' | 'SCHEDULE' | 'DELIVERY' | 'UNREADABLE';
  /** The export, or the destination. */
  name: string;
  /** By which a function can replace or cancel it. */
  key: string | null;
  /** The argument, the request, or the cron line. */
  detail: string;
  attempts: number;
  createdAt: string;
  /** Of a failed job: when it was given up. */
  dueAt: string;
  error: string | null;
}

export interface LogLine {
  time: string;
  function: string;
  level: 'INFO' | 'WARN' | 'ERROR';
  text: string;
  stack: string[];
  requestId: string;
}

export const JOBS_LISTED_MAX = 100;
export const LOG_LINES_MAX = 200;

/** The applied schema with its module, of one version. */
export const loadLogic = async () =>
  (await admin<{ schema: Logic }>('{ schema { sdl functions { name text exports } } }')).schema;

export const loadJobStatus = async (signal: AbortSignal) =>
  (await admin<{ jobStatus: JobStatus }>('{ jobStatus { paused waiting failed lagSeconds } }', {}, signal)).jobStatus;

const JOB = 'id kind name key detail attempts createdAt dueAt error';

export const loadJobs = (signal: AbortSignal) =>
  admin<{ waiting: Job[]; failed: Job[] }>(
    `query ($first: Int!) { waiting: jobs(first: $first) { ${JOB} } failed: jobs(failed: true, first: $first) { ${JOB} } }`,
    { first: JOBS_LISTED_MAX },
    signal,
  );

/** Of the node that answers, newest first. */
export const loadLog = async (signal: AbortSignal) =>
  (
    await admin<{ functionLog: LogLine[] }>(
      'query ($first: Int!) { functionLog(first: $first) { time function level text stack requestId } }',
      { first: LOG_LINES_MAX },
      signal,
    )
  ).functionLog;

/** Without `ids`, all jobs that were given up. Returns how many it changed. */
export const changeJobs = async (change: 'retryJobs' | 'dropJobs', ids?: readonly string[]) =>
  (await admin<{ changed: number }>(`mutation ($ids: [ID!]) { changed: ${change}(ids: $ids) }`, { ids })).changed;

export const changeQueue = (change: 'pauseJobs' | 'resumeJobs' | 'confirmClock') => admin(`mutation { ${change} }`);
