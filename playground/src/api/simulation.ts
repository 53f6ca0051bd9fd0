//! Simulations, which a development server runs for an admin: whether it can, generated operations, and a run's events.

import { received, requestOk } from './request';

const ROUTE = '/admin/simulation';
const POST = { method: 'POST', headers: { 'content-type': 'application/json' } };

/** The name under which the simulator reads the posted operations. */
export const WORKLOAD_FILE = 'workload.graphql';

export interface Availability {
  available: boolean;
  /** Why no run can be started. */
  reason: string | null;
  seedsMax: number;
}

export interface RunRequest {
  workload: string;
  /** A schema to apply during each run. */
  migrate?: string;
  seeds: number;
  from: number;
  allow: string[];
}

/** Line and column count from 1, the column in code points. */
export interface InputError {
  message: string;
  file: string | null;
  line: number | null;
  column: number | null;
}

export interface Start {
  from: number;
  seeds: number;
  invariants: string[];
  /** The workload has no steps, so generated ones run. */
  generated: boolean;
}

export interface Seed {
  seed: number;
  verdict: 'pass' | 'fail' | 'invalid' | 'unknown';
  checker: string | null;
  virtual_ms: number;
}

export interface Minimising {
  seed: number;
  flows: number;
  faults: number;
}

export interface Failure {
  seed: number;
  of_vivarium: boolean;
  story: string;
  plan: string;
  page: string | null;
}

export interface Coverage {
  steps: { name: string; succeeded: number; refused: number; refusal: string | null }[];
  gaps: string[];
}

/** A stream may also have events of other names. */
export type RunEvent =
  | ({ event: 'error' } & InputError)
  | ({ event: 'start' } & Start)
  | ({ event: 'seed' } & Seed)
  | ({ event: 'minimising' } & Minimising)
  | ({ event: 'failure' } & Failure)
  | ({ event: 'coverage' } & Coverage)
  | { event: 'end'; exit: number }
  | { event: 'aborted'; message: string };

export const loadAvailability = async (): Promise<Availability> => received((await requestOk(ROUTE)).json());

export async function generateWorkload(): Promise<string> {
  const response = await requestOk(`${ROUTE}/init`, { ...POST, body: '{}' });
  return (await received<{ workload: string }>(response.json())).workload;
}

/** Starts a run. Aborting `signal` ends the simulator. */
export async function* simulate(run: RunRequest, signal: AbortSignal): AsyncGenerator<RunEvent> {
  const { body } = await requestOk(ROUTE, { ...POST, signal, body: JSON.stringify(run) });
  if (body) yield* eventsOf(body);
}

/** The whole lines of a stream. Empty ones only keep the connection alive. */
export async function* eventsOf(body: ReadableStream<Uint8Array>): AsyncGenerator<RunEvent> {
  const [reader, decoder] = [body.getReader(), new TextDecoder()];
  let begun = '';
  for (let part = await received(reader.read()); !part.done; part = await received(reader.read())) {
    const lines = (begun + decoder.decode(part.value, { stream: true })).split('\n');
    begun = lines.pop() ?? '';
    for (const line of lines) if (line) yield JSON.parse(line);
  }
}
