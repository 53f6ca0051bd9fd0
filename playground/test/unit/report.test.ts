//! What the simulator's report, which the Simulation page shows, says about invariants.

import { expect, test } from 'vitest';
import script from '../../../simtests/src/report/application.js?raw';

/** The report is one script, so its parts share their globals. */
function reportOf(verdict: string, verdicts: object[]) {
  const invariant = { name: 'AddsUp', verdicts };
  const load = new Function('data', 'application', 'element', `${script}; return { passedHeadline, invariantDetails }`);
  const report = load({ verdict }, { invariants: [invariant] }, (_: string, __: object, text: string) => text);
  return { headline: report.passedHeadline, details: () => report.invariantDetails(invariant, 0).at(-1) };
}

test('a run that passes names the invariants whose violations were allowed', () => {
  expect(reportOf('pass', [{ at: 1, holds: false }]).headline()).toBe('Passed, with allowed violations of AddsUp');
  expect(reportOf('pass', []).headline()).toBe('Passed: nothing was found that is not allowed');
});

test('an invariant is said to have held only in a run that has passed', () => {
  expect(reportOf('pass', []).details()).toBe('It held at every check');
  expect(reportOf('fail', []).details()).toContain('not found false');
});
