// Runs commands as their user would, and ends all that they have started.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';

/** Nothing takes this long unless it hangs. */
export const WAIT_MS_MAX = 300_000;

/** @type {Set<Command>} */
const running = new Set();

/**
 * Returns the first value of `probe` that is not false or missing.
 * @type {<Value>(what: string, probe: () => Value | Promise<Value>) => Promise<NonNullable<Value>>}
 */
export async function until(what, probe) {
  const deadline = Date.now() + WAIT_MS_MAX;
  while (Date.now() < deadline) {
    const value = await probe();
    if (value) return value;
    await setTimeout(50);
  }
  assert.fail(`never true: ${what}`);
}

/** The code blocks of a page in Markdown, each with the words after its fence. */
export function codeBlocks(/** @type {string} */ page) {
  return [...page.matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)].map(([, words, text]) => ({
    words: words.split(' '),
    text,
  }));
}

export const stopAll = () => Promise.all([...running].map(command => command.stop()));

// A failure must leave no server behind.
process.on('exit', stopAll);

export class Command {
  #output = '';
  #child;
  #closed;

  /**
   * @param {string} script for bash
   * @param {{ cwd: string, env: NodeJS.ProcessEnv }} place
   */
  constructor(script, place) {
    this.#child = spawn('bash', ['--norc', '-euo', 'pipefail', '-c', script], { ...place, detached: true });
    running.add(this);
    this.#closed = once(this.#child, 'close').finally(() => running.delete(this));
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        this.#output += text;
      });
    }
  }

  get output() {
    return stripVTControlCharacters(this.#output);
  }

  /** Waits for the end, which must have this exit code, and returns the output. */
  async ends(code = 0) {
    assert.equal((await this.#closed)[0], code, this.output);
    return this.output;
  }

  /** Waits for a pattern in the output, and returns its first group. */
  prints(/** @type {RegExp} */ pattern) {
    return until(`the output has ${pattern}`, () => {
      assert.ok(running.has(this), this.output);
      return pattern.exec(this.output)?.[1];
    });
  }

  /** Interrupts the command's whole group, as Ctrl-C in a terminal does. */
  async stop() {
    if (running.has(this) && this.#child.pid) process.kill(-this.#child.pid, 'SIGINT');
    await this.#closed;
  }
}
