//! A real cluster: one server process for each node, on ports that the system chooses.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { freeAddress, untilWithin } from '../../../tools/harness/process.mjs';
import { BINARY, Server } from './stage.mjs';

export const until = untilWithin(30_000);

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
