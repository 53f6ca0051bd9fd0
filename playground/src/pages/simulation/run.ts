//! A run as the page knows it: what its events add up to, and that in words.

import {
  type Coverage,
  type Failure,
  type InputError,
  type Minimising,
  type RunEvent,
  type RunRequest,
  type Seed,
  type Start,
  WORKLOAD_FILE,
} from '../../api/simulation';
import type { Fault } from '../../editor/create';
import { count, counted } from '../../words';

export interface Run {
  request: RunRequest;
  /** Of the schema that was applied when it began. */
  schemaVersion?: number;
  errors: InputError[];
  start?: Start;
  seeds: ReadonlyMap<number, Seed>;
  minimising?: Minimising;
  failure?: Failure;
  coverage?: Coverage;
  /** The simulator's exit code, or why there is none. Absent while it runs. */
  end?: { exit: number } | { problem: string } | 'stopped';
}

export interface Summary {
  tone?: 'ok' | 'warn' | 'bad';
  title: string;
  detail?: string;
}

export const newRun = (request: RunRequest): Run => ({ request, errors: [], seeds: new Map() });

export function withEvent(run: Run, event: RunEvent): Run {
  switch (event.event) {
    case 'error':
      return { ...run, errors: [...run.errors, event] };
    case 'start':
      return { ...run, start: event };
    case 'seed':
      return { ...run, seeds: new Map(run.seeds).set(event.seed, event) };
    case 'minimising':
      return { ...run, minimising: event };
    case 'failure':
      return { ...run, failure: event };
    case 'coverage':
      return { ...run, coverage: event };
    case 'end':
      return { ...run, end: { exit: event.exit } };
    case 'aborted':
      return { ...run, end: { problem: event.message } };
    default:
      return run;
  }
}

export const passedOf = (run: Run): number => [...run.seeds.values()].filter(seed => seed.verdict === 'pass').length;

/** Only the exit code 0 counts as a pass. */
export function summaryOf(run: Run): Summary {
  const { end, failure, start, minimising } = run;
  if (failure?.of_vivarium) {
    const detail = 'Your application is not the cause. Please download the plan and report it.';
    return { tone: 'bad', title: `Seed ${failure.seed} found a fault of Vivarium`, detail };
  }
  if (failure) return { tone: 'bad', title: `Seed ${failure.seed} failed` };
  if (!end && minimising) {
    const detail = `Down to ${counted(minimising.flows, 'flow')} and ${counted(minimising.faults, 'fault')}.`;
    return { tone: 'warn', title: `Minimising the failure of seed ${minimising.seed}`, detail };
  }
  if (!end) return { title: start ? 'Running' : 'Checking the workload' };
  if (end === 'stopped') return { tone: 'warn', title: 'Stopped' };
  if ('problem' in end) return { tone: 'bad', title: 'The run did not finish', detail: end.problem };
  if (run.errors.length > 0) return { tone: 'bad', title: 'The workload cannot run' };
  if (run.coverage?.gaps.length) return { tone: 'bad', title: 'The seeds did not exercise the whole workload' };
  if (end.exit !== 0) return { tone: 'bad', title: `The simulator ended with exit code ${end.exit}` };
  return { tone: 'ok', title: `${counted(passedOf(run), 'seed')} passed`, detail: provenBy(run) };
}

/** What a run that has passed shows. A seed passes despite an allowed finding, and does not report it. */
function provenBy({ start, request: { allow } }: Run): string {
  const invariants = start?.invariants ?? [];
  const held = invariants.filter(
    name => !allow.some(finding => finding === 'invariant' || finding.endsWith(`:${name}`)),
  );
  return [
    invariants.length === 0 && 'There is no @invariant, so only the built-in checkers ran.',
    held.length > 0 && `${held.join(', ')} held at every check.`,
    allow.length > 0 && `These findings were allowed, and may have occurred: ${allow.join(', ')}.`,
  ]
    .filter(Boolean)
    .join(' ');
}

export function progressOf(run: Run, { seeds }: Start): string {
  const seconds = [...run.seeds.values()].reduce((sum, seed) => sum + seed.virtual_ms, 0) / 1_000;
  return `${count(passedOf(run))} of ${counted(seeds, 'seed')} passed, ${count(Math.round(seconds))} s simulated`;
}

/** Where an error is in the editor, while that still has the text that was run. */
export function faultOf(run: Run, { file, line, column, message }: InputError, text: string): Fault | undefined {
  if (file !== WORKLOAD_FILE || !line || text !== run.request.workload) return undefined;
  const before = [...(text.split('\n')[line - 1] ?? '')].slice(0, (column ?? 1) - 1);
  return { line, column: before.join('').length + 1, message };
}
