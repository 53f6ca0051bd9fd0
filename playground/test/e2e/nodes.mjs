//! A real cluster: one server process for each node, on ports that the system chooses.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { BINARY, Server } from './stage.mjs';

const WAIT_MS_MAX = 30_000;

/** Returns the first truthy result of `look`. */
export async function until(what, look) {
  for (const deadline = Date.now() + WAIT_MS_MAX; Date.now() < deadline; await pause(50)) {
    const found = await look();
    if (found) return found;
  }
  assert.fail(`never: ${what}`);
}

/** A node that joins must name its address beforehand. */
async function freeAddress() {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address();
  await once(listener.close(), 'close');
  return `127.0.0.1:${port}`;
}

export class Cluster {
  /** Node N is at N - 1. */
  servers = [];
  #joining;

  /** `options` are those of every node. */
  constructor(schema, options = []) {
    this.schema = schema;
    this.options = options;
  }

  /** Starts one more node, and waits until it votes. */
  async add(zone) {
    const [first] = this.servers;
    const server = new Server(first ? undefined : this.schema);
    const node = String(this.servers.push(server));
    const address = await freeAddress();
    server.options = ['--cluster-listen', address, '--zone', zone, ...this.options, ...(this.#joining ?? [])];
    server.key = first?.key;
    const init = ['cluster', 'init', '--data', join(server.folder, 'data')];
    const token = first ? undefined : execFileSync(BINARY, init, { encoding: 'utf8', stdio: 'pipe' }).trim();
    await server.start();
    await until(`node ${node} votes`, async () => {
      const { cluster } = await (first ?? server).admin('{ cluster { members { node part } } }');
      return cluster.members.some(one => one.node === node && one.part === 'VOTER');
    });
    this.#joining ??= ['--join', address, '--token', token];
    await until(`node ${node} is ready`, async () => (await fetch(`${server.url}/health/ready`)).ok);
    return server;
  }

  async remove() {
    await Promise.all(this.servers.map(server => server.stop('SIGKILL')));
    await Promise.all(this.servers.map(server => server.remove()));
  }
}
