// Runs programs on this machine, without a shell.

import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

/** An error that the author can mend. It is printed without a stack. */
export class Failure extends Error {}

/** @typedef {Iterable<string | Buffer> | AsyncIterable<string | Buffer>} Input */

/**
 * @typedef {object} Options
 * @property {string} failure what to say if the program fails, below its own message
 * @property {Record<string, string>} [env]
 * @property {Input} [input]
 * @property {'inherit' | number} [output] where standard output goes, instead of being returned
 */

/** A variable such as VIVARIUM_DATABASE must not send a command elsewhere. */
const INHERITED = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('VIVARIUM_')));

/**
 * Returns the program's standard output. Its standard error goes to the terminal.
 * @param {string} program
 * @param {string[]} words
 * @param {Options} options
 */
export async function run(program, words, { failure, env, input, output }) {
  const child = spawn(program, words, {
    env: { ...INHERITED, ...env },
    stdio: [input ? 'pipe' : 'ignore', output ?? 'pipe', 'inherit'],
  });
  const ending = new Promise((resolve, reject) => {
    child.on('close', resolve);
    child.on('error', error => reject(new Failure(`Cannot run ${program}: ${error.message}.`)));
  });
  // A program that fails stops reading. Its own failure is then the one to report.
  const sending = input && child.stdin ? pipeline(input, child.stdin).catch(error => error) : undefined;

  const [code, printed, inputError] = await Promise.all([ending, child.stdout ? text(child.stdout) : '', sending]);
  if (code !== 0) throw new Failure(failure);
  if (inputError) throw new Failure(`${failure} ${inputError.message}`);
  return printed;
}

/** A clone lacks the binary, which git ignores. The build would then skip its checks, so the deploy must stop. */
export async function requireVivarium() {
  await run('vivarium', ['--version'], { failure: 'This machine needs the vivarium command. Nothing was changed.' });
}
