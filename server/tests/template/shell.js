// Finds the scripts in a page, and runs them as their user would.

import { Command } from '../../../tools/harness/process.mjs';

/** The code blocks of a page in Markdown, each with the words after its fence. */
export function codeBlocks(/** @type {string} */ page) {
  return [...page.matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)].map(([, words, text]) => ({
    words: words.split(' '),
    text,
  }));
}

/** @type {(script: string, place: { cwd: string, env: NodeJS.ProcessEnv }) => Command} */
export const bash = (script, place) =>
  new Command('bash', ['--norc', '-euo', 'pipefail', '-c', script], { ...place, isGroup: true });
