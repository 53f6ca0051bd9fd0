//! A real cluster: one server process for each node, on ports that the system chooses.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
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

export class Cluster {
  /** Node N is at N - 1. */
  servers = [];
  #joining;

  /** `options` are those of every node. */
  constructor(schema, options = []) {
    this.schema = schema;
    this.options = options;
  }

  /** Starts one more node, and waits until the cluster has taken it in. */
  async add(zone) {
    const [first] = this.servers;
    const server = new Server(first ? undefined : this.schema);
    const node = String(this.servers.push(server));
    server.options = ['--cluster-listen', '127.0.0.1:0', '--zone', zone, ...this.options, ...(this.#joining ?? [])];
    server.key = first?.key;
    const init = ['cluster', 'init', '--data', join(server.folder, 'data')];
    const token = first ? undefined : execFileSync(BINARY, init, { encoding: 'utf8', stdio: 'pipe' }).trim();
    await server.start();
    const { address } = await until(`node ${node} is a member`, async () => {
      const { cluster } = await (first ?? server).admin('{ cluster { members { node part address } } }');
      return cluster.members.find(one => one.node === node && one.address && one.part !== 'EXPECTED');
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
