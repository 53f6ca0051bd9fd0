//! Stand-ins for a mail service, a payment provider, Stripe and a language model, on loopback. The tests start them,
//! and so can you for all but the model: `node ../services.mjs` in an example's folder writes their keys there,
//! and prints what they receive.

import { createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

/** The ports in the examples' vivarium.toml. */
export const PORTS = { mail: 4025, payments: 4026, stripe: 4027 };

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

/** Stripe's checkout of a subscription. Opening a session's URL subscribes. The package `stripe` signs its events. */
export async function startStripe({ folder, port = 0, log, hook }) {
  const webhookKey = secret(folder, 'stripe-webhook.key', 'whsec_');
  const subscriptionOf = session => ({
    id: session.id.replace('cs_', 'sub_'),
    object: 'subscription',
    metadata: { user: session.user },
  });
  const sessions = [];
  const stripe = await start({
    port,
    log,
    key: secret(folder, 'stripe.key', 'Bearer sk_test_'),
    async answer({ method, path, ...form }) {
      const refusal = stripe.refusals.shift();
      if (refusal) return [refusal, { error: { type: 'invalid_request_error' } }];
      if (method === 'POST' && path === '/v1/checkout/sessions') {
        const id = `cs_${randomBytes(12).toString('hex')}`;
        sessions.push({ id, user: form['subscription_data[metadata][user]'] });
        return [200, { id, object: 'checkout.session', url: `${stripe.url}/pay/${id}` }];
      }
      const ended = sessions.map(subscriptionOf).find(({ id }) => path === `/v1/subscriptions/${id}`);
      if (method !== 'DELETE' || !ended) return [404, { error: { code: 'resource_missing' } }];
      await report('deleted', { ...ended, status: 'canceled' });
      return [200, { ...ended, status: 'canceled' }];
    },
    async visit(path) {
      const session = sessions.find(({ id }) => path === `/pay/${id}`);
      if (!session) return [404, { error: 'no such session' }];
      const subscription = { ...subscriptionOf(session), status: 'active' };
      return [await report('created', subscription), subscription];
    },
  });
  /** Gives the status of the hook's response. `created` and `timestamp` are in seconds. */
  async function report(kind, object, { created = Math.floor(Date.now() / 1000), ...signing } = {}) {
    const { default: Stripe } = await import('stripe');
    const id = `evt_${randomBytes(12).toString('hex')}`;
    const body = JSON.stringify({ id, object: 'event', type: `customer.subscription.${kind}`, created, data: { object } });
    const signature = Stripe.webhooks.generateTestHeaderString({ payload: body, secret: webhookKey, ...signing });
    return (await fetch(hook(), { method: 'POST', headers: { 'stripe-signature': signature }, body })).status;
  }
  return Object.assign(stripe, { refusals: [], report });
}

/** Takes OpenAI's `POST /v1/chat/completions`, and answers with what `reply` gives: a text, or a status. */
export function startModel({ reply }) {
  return start({
    port: 0,
    async answer({ path, messages }) {
      const content = path === '/v1/chat/completions' ? await reply(messages) : 404;
      if (typeof content === 'number') return [content, { error: { message: 'a detail for admins' } }];
      return [200, { choices: [{ index: 0, message: { role: 'assistant', content }, finish_reason: 'stop' }] }];
    },
  });
}

/** A service that requires its key, and keeps one request for each Idempotency-Key, as real ones do. */
async function start({ port, log, key, answer, visit = () => [404, {}] }) {
  const requests = [];
  const handle = async incoming => {
    if (incoming.method === 'GET') return visit(incoming.url);
    if (incoming.headers.authorization !== key) return [401, { error: 'wrong key' }];
    const body = await text(incoming);
    const isJson = incoming.headers['content-type']?.startsWith('application/json');
    const request = {
      id: incoming.headers['idempotency-key'],
      method: incoming.method,
      path: incoming.url,
      ...(isJson ? JSON.parse(body) : Object.fromEntries(new URLSearchParams(body))),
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
  const hook = name => () => `${process.env.VIVARIUM_URL ?? 'http://127.0.0.1:4000'}/hooks/${name}`;
  const mail = await startMail({ folder: '.', port: PORTS.mail, log: console.log });
  const payments = await startPayments({ folder: '.', port: PORTS.payments, log: console.log, hook: hook('payments') });
  const stripe = await startStripe({ folder: '.', port: PORTS.stripe, log: console.log, hook: hook('stripe') });
  console.log(`mail at ${mail.url}, payments at ${payments.url}, Stripe at ${stripe.url}`);
}
