// Checks the new schema against the operations of the pages that users can still have open.
//
// The host keeps the operations of each deploy, so that every machine that deploys finds the same.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from './programs.js';

/** @typedef {import('./host.js').Host} Host */
/** @typedef {{ file: string, place: string, severity: 'FAILS' | 'MAY_FAIL' | 'NOTE', message: string, others: number }} Affected */
/** @typedef {{ operations: number, failures: Affected[], notes: Affected[], alreadyFailing: number, unsaved: string[] }} Report */

const VERDICTS = { FAILS: ', fails', MAY_FAIL: ', may fail', NOTE: '' };

/** @type {(count: number, noun: string) => string} */
const counted = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** The operations of the new pages, as the host will keep them. @param {string} folder a temporary one */
export async function saveOperations(folder) {
  const file = join(folder, 'new.json');
  const failure = "The app's operations cannot be saved. Nothing was changed.";
  await run('vivarium', ['schema', 'check', '--json', '--save', file], { failure });
  return readFileSync(file);
}

/**
 * Prints what the schema does to those pages, and returns whether it breaks any.
 * @param {Host} host
 * @param {string} folder a temporary one
 * @param {string | undefined} applied the file with the host's schema
 */
export async function checkOpenPages(host, folder, applied) {
  const { dates, unknown } = await fetchOperations(host, folder);
  if (unknown > 0) {
    console.warn(`Warning: The pages of ${counted(unknown, 'deploy')} have no saved operations, and were not checked.`);
  }
  if (dates.size === 0) {
    if (unknown === 0) console.log('The host has no pages yet, so no operations were checked.');
    return false;
  }

  const words = ['schema', 'check', '--json', '--against', ...dates.keys()];
  if (applied !== undefined) words.push('--applied', applied);
  const failure = 'The operations of the open pages cannot be checked. Nothing was changed.';
  const report = /** @type {Report} */ (JSON.parse(await run('vivarium', words, { failure })));
  print(report, dates);
  return report.failures.length > 0;
}

/**
 * Writes one file for each deploy, the newest first. Returns the date of each file, and the number of deploys without one.
 * @param {Host} host
 * @param {string} folder
 */
async function fetchOperations(host, folder) {
  const printed = await host.step('print_operations');
  /** @type {Map<string, string>} */
  const dates = new Map();
  let unknown = 0;
  for (const [, date = '', text] of printed.matchAll(/(\S+)\n([^\0]*)\0/g)) {
    if (!text) {
      unknown++;
      continue;
    }
    const file = join(folder, `${dates.size}.json`);
    writeFileSync(file, text);
    dates.set(file, date);
  }
  return { dates, unknown };
}

/** @type {(report: Report, dates: Map<string, string>) => void} */
function print({ operations, failures, notes, alreadyFailing, unsaved }, dates) {
  const lineOf = (/** @type {Affected} */ { file, place, severity, message, others }) => {
    const more = others > 0 ? ` It has ${counted(others, 'more such change')}.` : '';
    return `${place}, deployed on ${dates.get(file)}${VERDICTS[severity]}. ${message}${more}`;
  };
  for (const note of notes) console.log(`Note: ${lineOf(note)}`);
  if (alreadyFailing > 0)
    console.log(`Note: The applied schema already breaks ${counted(alreadyFailing, 'operation')}.`);
  if (unsaved.length > 0) {
    console.warn(`Warning: These documents of the open pages were not saved, or checked: ${unsaved.join(', ')}`);
  }

  const checked = `${counted(operations, 'operation')} of ${counted(dates.size, 'deploy')}`;
  if (operations === 0) {
    console.warn('Warning: The open pages have no saved operation, so nothing was checked.');
  } else if (failures.length === 0) {
    console.log(`Checked ${checked} whose pages can still be open. This schema breaks none.`);
  } else {
    console.log(`This schema breaks ${failures.length} of the ${checked} whose pages can still be open:`);
    for (const failure of failures) console.log(`  ${lineOf(failure)}`);
  }
}
