// Starts servers and other commands for the tests in JavaScript and TypeScript, and ends them when the test process exits.
// It needs only Node 26. `server/tests/template/run.sh` lints it and checks its types.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';

/** Nothing takes this long unless it hangs. */
export const HANG_MS = 300_000;

/**
 * Makes an `until`, which returns the first truthy result of `probe`, and fails after `waitMsMax`.
 * @type {(waitMsMax: number) => <Value>(what: string, probe: () => Value | Promise<Value>) => Promise<NonNullable<Value>>}
 */
export const untilWithin = waitMsMax => async (what, probe) => {
  const began = Date.now();
  for (let waitedMs = 0; waitedMs < waitMsMax; waitedMs = Date.now() - began) {
    const value = await probe();
    if (value) return value;
    // A long wait polls less often, because a probe may be a request.
    await setTimeout(waitedMs < 1_000 ? 10 : 50);
  }
  assert.fail(`timed out waiting for ${what}`);
};

export const until = untilWithin(HANG_MS);

/** A free address on loopback, for a program that must be told its port before it starts. */
export async function freeAddress() {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (listener.address());
  await once(listener.close(), 'close');
  return `127.0.0.1:${port}`;
}

/** @type {Set<Command>} */
const running = new Set();

export const stopAll = () => Promise.all([...running].map(command => command.stop()));

// This listener precedes those of the importing files, which remove the servers' folders.
process.on('exit', () => {
  for (const command of running) command.stop(command.isGroup ? 'SIGINT' : 'SIGKILL');
});

export class Command {
  #output = '';
  #child;
  /** Resolves once every process that shares the command's output has ended. */
  #closed;

  /**
   * @param {string} program
   * @param {string[]} words
   * @param {{ cwd?: string, env?: NodeJS.ProcessEnv, isGroup?: boolean }} options
   * With `isGroup`, signals also reach the processes that the command starts.
   */
  constructor(program, words, { isGroup = false, ...place } = {}) {
    this.isGroup = isGroup;
    this.#child = spawn(program, words, { ...place, detached: isGroup });
    running.add(this);
    this.#closed = once(this.#child, 'close').finally(() => running.delete(this));
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        this.#output += text;
      });
    }
  }

  /** Standard output and standard error so far, without colours. */
  get output() {
    return stripVTControlCharacters(this.#output);
  }

  assertRuns() {
    assert.ok(running.has(this) && this.#child.exitCode === null, `${this.#child.spawnfile} has ended: ${this.output}`);
    return true;
  }

  /** Waits for a pattern in the output, and returns its first group. */
  prints(/** @type {RegExp} */ pattern) {
    return until(`${pattern} in the output`, () => (this.assertRuns() ? pattern.exec(this.output)?.[1] : undefined));
  }

  /** Waits until the command's Vivarium server listens, and returns the server's URL. */
  listens() {
    return this.prints(/listening on (http\S+)\n/);
  }

  /** Waits for the end, which must have this exit code, and returns the output. */
  async ends(code = 0) {
    assert.equal((await this.#closed)[0], code, this.output);
    return this.output;
  }

  /**
   * Sends a signal, unless the command has ended, and waits for the end. A group is interrupted as by Ctrl-C in a terminal.
   * @param {NodeJS.Signals} signal
   */
  async stop(signal = this.isGroup ? 'SIGINT' : 'SIGTERM') {
    if (!this.isGroup) this.#child.kill(signal);
    else if (running.has(this) && this.#child.pid) process.kill(-this.#child.pid, signal);
    const hang = setTimeout(HANG_MS, undefined, { ref: false });
    await Promise.race([this.#closed, hang.then(() => assert.fail(`a process outlived ${signal}`))]);
  }
}

/**
 * Starts a server. `words` begin with `serve`, `demo` or `dev`. Without an `address`, the system chooses a port of loopback.
 * @type {(binary: string, words: string[], options?: { address?: string, cwd?: string, env?: NodeJS.ProcessEnv }) => Command}
 */
export const startServer = (binary, words, { address = '127.0.0.1:0', ...place } = {}) =>
  new Command(binary, [...words, '--listen', address], place);
