// Server processes on loopback ports, in a temporary folder. None outlives the test process.

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

const binary = process.env.SERVER_BINARY ?? assert.fail('SERVER_BINARY is not set: use run.sh');
const running = new Set<ChildProcess>();
export const scratch = mkdtempSync(join(tmpdir(), 'vivarium-clients-'));

process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
});

/** Runs a command of the binary and returns its output. */
export function vivarium(...args: string[]): string {
  return execFileSync(binary, args, { encoding: 'utf8', stdio: 'pipe', timeout: 30_000 }).trim();
}

/** Polls until `probe` returns something truthy, for at most 30 seconds. */
export async function until<T>(what: string, probe: () => T | Promise<T>): Promise<NonNullable<T>> {
  for (const deadline = Date.now() + 30_000; Date.now() < deadline; await setTimeout(10)) {
    const value = await probe();
    if (value) return value;
  }
  assert.fail(`timed out waiting for ${what}`);
}

export async function freeAddress(): Promise<string> {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), 'close');
  return `127.0.0.1:${port}`;
}

export class Server {
  readonly data: string;
  /** Changes with every start that is given no address. */
  origin = '';
  private child?: ChildProcess;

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
    const child = spawn(binary, ['serve', '--data', this.data, '--listen', address, ...this.options]);
    const printed = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream].on('data', chunk => {
        printed[stream] += chunk;
      });
    }
    this.child = child;
    running.add(child.on('exit', () => running.delete(child)));
    this.origin = await until('the server to listen', () => {
      assert.ok(running.has(child), printed.stderr);
      return /(http:\S+)\n/.exec(printed.stdout)?.[1];
    });
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.origin = '';
    if (this.child?.kill(signal)) await once(this.child, 'exit');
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
