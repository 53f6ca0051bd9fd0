//! Stand-ins for a mail service and a payment provider, on loopback. The tests start them, and so can you:
//! `node ../services.mjs` in an example's folder writes their keys there, and prints what they receive.

import { createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

/** The ports in the examples' vivarium.toml. */
export const PORTS = { mail: 4025, payments: 4026 };

/** Takes `POST /messages`. */
export function startMail({ folder, port = 0, log }) {
  return start({ port, log, key: secret(folder, 'mail.key', 'Bearer '), answer: () => [202, {}] });
}

/** Takes `POST /payments` and `POST /refunds`. Opening a payment's URL pays it, which calls the webhook at `hook()`. */
export async function startPayments({ folder, port = 0, log, hook }) {
  const webhookKey = secret(folder, 'webhook.key');
  const provider = await start({
    port,
    log,
    key: secret(folder, 'payments.key', 'Bearer '),
    answer({ id, path }) {
      const refusal = provider.refusals.shift();
      if (refusal) return [refusal, { error: 'refused' }];
      return [201, path === '/payments' ? { url: `${provider.url}/pay/${id}` } : {}];
    },
    async visit(path) {
      const payment = provider.requests.find(({ id }) => path === `/pay/${id}`);
      if (!payment) return [404, { error: 'no such payment' }];
      const { order, amount } = payment;
      const response = await provider.report({ id: `event-${payment.id}`, type: 'payment.succeeded', order, amount });
      return [response.status, await response.json()];
    },
  });
  const sign = body => createHmac('sha256', webhookKey).update(body).digest('hex');
  const report = event => {
    const body = JSON.stringify(event);
    const headers = { 'content-type': 'application/json', 'payment-signature': sign(body) };
    return fetch(hook(), { method: 'POST', headers, body });
  };
  // `refusals` has the statuses with which it answers the next requests.
  return Object.assign(provider, { refusals: [], sign, report });
}

/** A service that requires its key, and keeps one request for each Idempotency-Key, as real ones do. */
async function start({ port, log, key, answer, visit = () => [404, {}] }) {
  const requests = [];
  const handle = async incoming => {
    if (incoming.method === 'GET') return visit(incoming.url);
    if (incoming.headers.authorization !== key) return [401, { error: 'wrong key' }];
    const request = {
      id: incoming.headers['idempotency-key'],
      path: incoming.url,
      ...JSON.parse(await text(incoming)),
    };
    const reply = answer(request);
    if (!request.id || !requests.some(({ id }) => id === request.id)) requests.push(request);
    log?.(request);
    return reply;
  };
  const server = createServer(async (incoming, response) => {
    const [status, body] = await handle(incoming).catch(error => [500, { error: error.message }]);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const stop = () => server.close().closeAllConnections();
  return { url: `http://127.0.0.1:${server.address().port}`, requests, stop };
}

function secret(folder, name, prefix = '') {
  const file = join(folder, name);
  if (!existsSync(file)) writeFileSync(file, `${prefix}${randomBytes(32).toString('hex')}\n`, { mode: 0o600 });
  return readFileSync(file, 'utf8').trim();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const hook = () => `${process.env.VIVARIUM_URL ?? 'http://127.0.0.1:4000'}/hooks/payments`;
  const mail = await startMail({ folder: '.', port: PORTS.mail, log: console.log });
  const payments = await startPayments({ folder: '.', port: PORTS.payments, log: console.log, hook });
  console.log(`mail at ${mail.url}, payments at ${payments.url}`);
}
