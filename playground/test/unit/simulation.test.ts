//! The Simulation page: its stream of events, what it concludes from them, and the language of its editor.

import { getDiagnostics } from 'graphql-language-service';
import { describe, expect, test } from 'vitest';
import { eventsOf, type RunEvent } from '../../src/api/simulation';
import { workloadSchema, workloadSuggestionsAt } from '../../src/editor/workload';
import { faultOf, newRun, progressOf, summaryOf, withEvent } from '../../src/pages/simulation/run';
import shop from './shop.api.graphql?raw';

const START = { event: 'start', from: 5, seeds: 3, invariants: ['AddsUp'], generated: false } as const;
const seed = (number: number, verdict = 'pass') => ({ event: 'seed', seed: number, verdict, virtual_ms: 30_000 });
const end = (exit: number) => ({ event: 'end', exit });
const runOf = (events: object[], workload = '') =>
  (events as RunEvent[]).reduce(withEvent, newRun({ workload, seeds: 3, from: 5, allow: [] }));

test('events are read wherever the stream is cut, and a cut line is none', async () => {
  const bytes = new TextEncoder().encode('{"event":"error","message":"é🌱"}\n\n{"event":"end"}\n{"event":"se');
  for (let cut = 0; cut <= bytes.length; cut += 1) {
    const events = [];
    const body = new ReadableStream<Uint8Array>({
      start(stream) {
        stream.enqueue(bytes.slice(0, cut));
        stream.enqueue(bytes.slice(cut));
        stream.close();
      },
    });
    for await (const event of eventsOf(body)) events.push(event);
    expect(events).toEqual([{ event: 'error', message: 'é🌱' }, { event: 'end' }]);
  }
});

describe('a run', () => {
  test.each([
    [[], undefined, 'Checking the workload'],
    [[START, { event: 'novel' }, seed(5)], undefined, 'Running'],
    [[START, seed(7), seed(5), seed(6), end(0)], 'ok', '3 seeds passed'],
    [[START, { event: 'minimising', seed: 6, flows: 2, faults: 0 }], 'warn', 'Minimising the failure of seed 6'],
    [[START, { event: 'failure', seed: 6 }, end(1)], 'bad', 'Seed 6 failed'],
    [[{ event: 'failure', seed: 6, of_vivarium: true }, end(7)], 'bad', 'Seed 6 found a fault of Vivarium'],
    [[{ event: 'coverage', gaps: ['Buy'] }, end(1)], 'bad', 'The seeds did not exercise the whole workload'],
    [[{ event: 'error', message: 'no' }, end(2)], 'bad', 'The workload cannot run'],
    [[START, seed(5), end(8)], 'bad', 'The simulator ended with exit code 8'],
    [[START, seed(5), { event: 'aborted', message: 'killed' }], 'bad', 'The run did not finish'],
  ])('is summed up: %#', (events, tone, title) => {
    const summary = summaryOf(runOf(events));
    expect([summary.tone, summary.title]).toEqual([tone, title]);
  });

  test('counts only the seeds that passed', () => {
    const run = runOf([seed(5), seed(7, 'unknown'), seed(6, 'fail')]);
    expect(progressOf(run, { ...START, invariants: [] })).toBe('1 of 3 seeds passed, 90 s simulated');
  });

  test('places an error only in the text that was run, and in UTF-16 units', () => {
    const text = '#\n"🌱" x';
    const error = { message: 'no', file: 'workload.graphql', line: 2, column: 5 };
    const run = runOf([], text);
    expect(faultOf(run, error, text)).toEqual({ line: 2, column: 6, message: 'no' });
    expect(faultOf(run, error, `${text} `)).toBeUndefined();
    expect(faultOf(run, { ...error, file: 'schema.graphql' }, text)).toBeUndefined();
  });
});

describe('the editor', () => {
  const schema = workloadSchema(shop);
  const offered = (text: string) =>
    workloadSuggestionsAt(schema, text, { line: 0, character: text.length }).map(one => one.label);
  const FIVE = ['setup', 'step', 'export', 'draw', 'invariant'];

  test.each([
    ['mutation A @', ['setup', 'step']],
    ['query A @', ['invariant', 'step']],
    ['query A { customers { totalCount @', ['export']],
    ['query A($n: Int! @', ['draw']],
    ['query A($n: Int = 1 @dr', ['draw']],
    ['mutation A($n: Int! @draw(min: 1, max: 3), $m: [Int!] @', ['draw']],
    ['mutation A($n: Int! @draw(min: 1, max: 3), $m: Int) @', ['setup', 'step']],
  ])('offers directives after %s', (text, names) => {
    expect(
      offered(text)
        .filter(name => FIVE.includes(name))
        .sort(),
    ).toEqual(names);
  });

  test('offers their arguments, and goes on after a @draw', () => {
    expect(offered('query A($n: Int! @draw(').sort()).toEqual(['expr', 'max', 'min', 'of', 'unique']);
    expect(offered('mutation A @step(retry: ')).toEqual(expect.arrayContaining(['KEY', 'RESEND', 'NEVER']));
    expect(offered('query A($n: Int! @draw(of: [1, 2]), $m: Int) @step(flow: "a") { ')).toContain('customers');
  });

  test('validates them', () => {
    const messages = (text: string) => getDiagnostics(text, schema).map(one => one.message);
    const body = '{ customers(first: $n) { totalCount @export(as: "all") } }';
    expect(messages(`query A($n: Int! @draw(of: [1, 5])) @step(flow: "a") ${body}`)).toEqual([]);
    expect(messages(`query A($n: Int!) @setup ${body}`)).toEqual(['Directive "@setup" may not be used on QUERY.']);
    expect(messages(`query A($n: Int!) @invariant ${body}`)).toEqual([expect.stringContaining('"@invariant(expr:)"')]);
  });
});

test('no invariant is said to have held if the findings of all invariants are allowed', () => {
  const run = runOf([START, seed(5), end(0)]);
  const { detail } = summaryOf({ ...run, request: { ...run.request, allow: ['invariant'] } });
  expect(detail).toBe('These findings were allowed, and may have occurred: invariant.');
});
