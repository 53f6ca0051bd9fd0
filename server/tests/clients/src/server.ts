// Server processes on loopback ports, in a temporary folder. None outlives the test process.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Command, startServer, untilWithin } from '../../../../tools/harness/process.mjs';

export { freeAddress } from '../../../../tools/harness/process.mjs';

const binary = process.env.SERVER_BINARY ?? assert.fail('SERVER_BINARY is not set: use run.sh');
export const scratch = mkdtempSync(join(tmpdir(), 'vivarium-clients-'));

process.on('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }));

/** Runs a command of the binary and returns its output. */
export function vivarium(...args: string[]): string {
  return execFileSync(binary, args, { encoding: 'utf8', stdio: 'pipe', timeout: 30_000 }).trim();
}

export const until = untilWithin(30_000);

export class Server {
  readonly data: string;
  /** Changes with every start that is given no address. */
  origin = '';
  private command?: Command;

  constructor(
    name: string,
    readonly options: string[],
  ) {
    this.data = join(scratch, name);
  }

  get isRunning(): boolean {
    return this.origin !== '';
  }

  async start(address = '127.0.0.1:0'): Promise<void> {
    this.command = startServer(binary, ['serve', '--data', this.data, ...this.options], { address });
    this.origin = await this.command.listens();
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.origin = '';
    await this.command?.stop(signal);
  }

  /** The data of a response without errors. */
  async post<T>(path: string, body: object, headers: Record<string, string> = {}): Promise<T> {
    const response = await fetch(this.origin + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(10_000),
    });
    const { data, errors } = (await response.json()) as { data: T; errors?: unknown };
    assert.deepEqual(errors, undefined);
    return data;
  }
}
