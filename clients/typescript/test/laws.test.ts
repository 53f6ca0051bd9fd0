import { after, test } from 'node:test';
import { vivarium } from '../../../server/tests/clients/src/server.js';
import { check, checkKilled } from './laws/law.js';
import { live } from './laws/live.js';
import { outcome } from './laws/outcome.js';
import { ScriptedProxy } from './laws/scripted-proxy.js';
import { writeBack } from './laws/write-back.js';
import { startServer } from './notes.js';

const server = await startServer();
const rootKey = vivarium('key', 'create', 'root', '--role', 'admin', '--url', server.origin);
const setting = { origin: server.origin, rootKey, proxy: await ScriptedProxy.start(server.origin) };
after(() => {
  setting.proxy.stop();
  return server.stop();
});

for (const law of [outcome, writeBack, live]) {
  test(`law: ${law.name}`, () => check(law, setting));
  test(`the planted bug is killed: ${law.name}`, () => checkKilled(law, setting));
}
