// Runs Vivarium's binary in place of this process, for an app's launcher and for that of the packages for npm.

import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { isatty } from 'node:tty';

const PARENT_POLL_MS = 200;

/**
 * Passes signals on to the binary, and ends this process with the binary's exit code.
 * @param {string} binary
 * @param {string[]} words
 * @param {(error: Error) => never} onFailure is called if the binary does not start
 */
export function run(binary, words, onFailure) {
  const isDev = words[0] === 'dev';
  // With this, `vivarium dev` ends even if this process is killed.
  const env = isDev ? { ...process.env, VIVARIUM_PARENT: String(process.pid) } : process.env;
  const child = spawn(binary, words, { stdio: 'inherit', env });

  // A terminal sends Ctrl-C to the binary too, and all commands but `dev` take a second one as the order to stop at once.
  const passesInterrupt = isDev || ![0, 1, 2].some(isatty);
  process.on('SIGINT', () => passesInterrupt && child.kill('SIGINT'));
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  process.on('SIGHUP', () => child.kill('SIGHUP'));
  // A package manager passes a signal only to its script's shell, which ends without passing it on.
  if (isDev && process.env.npm_lifecycle_event) {
    const shell = process.ppid;
    setInterval(() => process.ppid !== shell && child.kill('SIGTERM'), PARENT_POLL_MS);
  }
  child.on('error', onFailure);
  child.on('exit', (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
}
