//! What was run, newest first: the last two hundred runs, and all that were given a name.

import { signal } from '@preact/signals';
import { all, announce, newId, onChange, put, remove } from './store';

export type Language = 'graphql' | 'sql';

export interface Run {
  id: string;
  at: number;
  /** Taken from its text. */
  name: string;
  /** The name that the user gave it. */
  label?: string;
  /** Absent for GraphQL. */
  language?: Language;
  query: string;
  variables: string;
  millis: number;
  ok: boolean;
  /** The first error's code or message. */
  fault?: string;
}

/** Enough for a week of work, small enough to read at once. */
export const RUNS_MAX = 200;

export const runs = signal<Run[]>([]);

export const languageOf = (run: Run): Language => run.language ?? 'graphql';

let loading: Promise<void> | undefined;

export function loadHistory(): Promise<void> {
  if (!loading) onChange(name => name === 'history' && void read());
  loading ??= read();
  return loading;
}

const newestFirst = (list: Run[]) => list.toSorted((a, b) => b.at - a.at);

async function read() {
  runs.value = newestFirst(await all<Run>('history'));
}

export async function record(run: Omit<Run, 'id' | 'at'>): Promise<void> {
  await loadHistory();
  const entry: Run = { ...run, id: newId(), at: Date.now() };
  const old = runs.value.filter(one => !one.label).slice(RUNS_MAX - 1);
  runs.value = [entry, ...runs.value.filter(one => !old.includes(one))];
  await put('history', entry);
  for (const { id } of old) await remove('history', id);
  announce('history');
}

/** An empty name removes the one that it had. */
export async function nameRun(run: Run, name: string): Promise<void> {
  const named = { ...run, label: name.trim() || undefined };
  runs.value = runs.value.map(one => (one.id === run.id ? named : one));
  await put('history', named);
  announce('history');
}

/** Forgets the runs of a language that have no name. Answers what brings them back. */
export function forgetRuns(language: Language): () => Promise<void> {
  const old = runs.value.filter(run => !run.label && languageOf(run) === language);
  runs.value = runs.value.filter(run => !old.includes(run));
  const change = async (write: (run: Run) => Promise<void>) => {
    for (const run of old) await write(run);
    announce('history');
  };
  const forgotten = change(run => remove('history', run.id));
  return async () => {
    await forgotten;
    runs.value = newestFirst([...runs.value, ...old]);
    await change(run => put('history', run));
  };
}
