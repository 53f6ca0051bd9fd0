// A server that a few subscribers fill.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Server, scratch } from './server.js';

/** Has room for a few sockets, and then refuses the next before it acknowledges the connection. */
export const NO_SOCKET = 'limits.subscription_memory_bytes_max = 100000';
/** Acknowledges every connection, and refuses the third subscription. */
export const NO_SUBSCRIPTION = 'limits.subscriptions_max = 2';

export async function startSmallServer(context: TestContext, schema: string, setting: string): Promise<Server> {
  const name = setting.replace(/\W/g, '');
  const config = join(scratch, `${name}.toml`);
  writeFileSync(config, setting);
  const server = new Server(name, ['--schema', schema, '--config', config]);
  context.after(() => server.stop());
  await server.start();
  return server;
}
