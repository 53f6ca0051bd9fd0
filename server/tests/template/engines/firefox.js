// Firefox, driven by WebDriver BiDi, which it speaks without a driver program.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from '../../../../tools/harness/process.mjs';

/** The tests use only loopback addresses, and Firefox must not call its vendor's services. */
const PREFERENCES = { 'network.dns.disabled': true, 'network.proxy.type': 0 };

/** @type {(home: string) => Promise<import('./tab.js').Driver>} */
export async function startFirefox(home) {
  const lines = Object.entries(PREFERENCES).map(([name, value]) => `user_pref("${name}", ${value});\n`);
  writeFileSync(join(home, 'user.js'), lines.join(''));
  const options = ['--headless', '--no-remote', '--profile', home, '--remote-debugging-port', '0'];
  const firefox = new Command('firefox-esr', options, { env: { ...process.env, HOME: home }, isGroup: true });

  const send = await connect(`${await firefox.prints(/WebDriver BiDi listening on (\S+)\n/)}/session`);
  await send('session.new', { capabilities: {} });
  const { context } = await send('browsingContext.create', { type: 'tab' });
  return {
    visit: url => send('browsingContext.navigate', { context, url, wait: 'complete' }),
    async evaluate(expression) {
      const { result, exceptionDetails } = await send('script.evaluate', {
        expression,
        target: { context },
        awaitPromise: true,
      });
      if (exceptionDetails) throw new Error(exceptionDetails.text);
      return result.value;
    },
    perform: source => send('input.performActions', { context, actions: [source] }),
    quit: () => firefox.stop('SIGKILL'),
  };
}

/** Returns a function that sends a command, and waits for its result. */
async function connect(/** @type {string} */ url) {
  const socket = new WebSocket(url);
  await once(socket, 'open');
  /** @type {PromiseWithResolvers<ReturnType<typeof JSON.parse>>[]} By the id of the command. */
  const results = [];
  socket.onmessage = ({ data }) => {
    const { id, type, result, message } = JSON.parse(data);
    if (type === 'success') results[id].resolve(result);
    if (type === 'error') results[id].reject(new Error(message));
  };
  socket.onclose = () => {
    for (const { reject } of results) reject(new Error('Firefox has ended.'));
  };

  return (/** @type {string} */ method, /** @type {object} */ params) => {
    const id = results.push(Promise.withResolvers()) - 1;
    socket.send(JSON.stringify({ id, method, params }));
    return results[id].promise;
  };
}
