// The laws, and the server and the proxy that they run on.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { scratch, vivarium } from '../../../../server/tests/clients/src/server.js';
import { startServer } from '../notes.js';
import { live } from './live.js';
import { liveList } from './live-list.js';
import { outcome } from './outcome.js';
import type { Setting } from './property.js';
import { storedWrites } from './queued-mutations.js';
import { ScriptedProxy } from './scripted-proxy.js';
import { writeBack } from './write-back.js';
import { writeCaller, writeOrder, writeToken } from './write-order.js';

export const LAWS = [outcome, writeBack, live, liveList, writeOrder, writeCaller, writeToken, storedWrites];

/** Starts a server and a proxy, which stop after the tests of the calling file. */
export async function startSetting(): Promise<Setting> {
  const config = join(scratch, 'laws.toml');
  writeFileSync(config, '[rate_limits]\nsign_ins_per_minute = 10000\naccount_sign_ins_per_minute = 10000\n');
  const server = await startServer(undefined, undefined, ['--config', config]);
  const rootKey = vivarium('key', 'create', 'root', '--role', 'admin', '--url', server.origin);
  const setting = { origin: server.origin, rootKey, proxy: await ScriptedProxy.start(server.origin) };
  after(() => {
    setting.proxy.stop();
    return server.stop();
  });
  return setting;
}
