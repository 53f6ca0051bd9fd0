//! Real Vivarium processes for the tests of all examples.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startServer, untilWithin } from '../../tools/harness/process.mjs';
import { PORTS, startMail, startPayments, startStripe } from '../services.mjs';
import { Client, WAIT_MS_MAX } from './client.mjs';

export const BINARY =
  process.env.VIVARIUM_BINARY ?? fileURLToPath(new URL('../../target/debug/vivarium', import.meta.url));
/** All users of the tests come from one address, and a debug build on a busy machine is slow to load a bundle. */
const RATE_LIMITS = `
[limits]
function_time_ms = 20000
[rate_limits]
public_timeout_ms = 30000
sign_ins_per_minute = 0
account_sign_ins_per_minute = 0
public_requests_per_second = 0
user_requests_per_second = 0
`;

export const PASSWORD = 'correct horse';
export const until = untilWithin(WAIT_MS_MAX);

/** A temporary folder with the examples' packages, which lasts as long as this process. */
export function newFolder(name) {
  const folder = mkdtempSync(join(tmpdir(), `vivarium-${name}-`));
  symlinkSync(fileURLToPath(new URL('../node_modules', import.meta.url)), join(folder, 'node_modules'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  return folder;
}

/** An example on a server with a key, with its own vivarium.toml and the stand-ins of its services. */
export async function deploy(name) {
  const folder = newFolder(name);
  const source = file => new URL(`../${name}/${file}`, import.meta.url);
  /** Copies a file of the example, with each key of `edits` replaced by its value. */
  const copy = (file, edits = {}) => {
    let text = readFileSync(source(file), 'utf8');
    for (const [from, to] of Object.entries(edits)) {
      assert.ok(text.includes(from), `${file} has ${from}`);
      text = text.replace(from, to);
    }
    writeFileSync(join(folder, file), text);
  };

  const mail = await startMail({ folder });
  const payments = await startPayments({ folder, hook: () => `${url}/hooks/payments` });
  const stripe = await startStripe({ folder, hook: () => `${url}/hooks/stripe` });
  const config = (existsSync(source('vivarium.toml')) ? readFileSync(source('vivarium.toml'), 'utf8') : '')
    .replace(`http://127.0.0.1:${PORTS.mail}`, mail.url)
    .replace(`http://127.0.0.1:${PORTS.payments}`, payments.url)
    .replace(`http://127.0.0.1:${PORTS.stripe}`, stripe.url);
  writeFileSync(join(folder, 'vivarium.toml'), config + RATE_LIMITS);
  const sources = readdirSync(source('')).filter(file => /\.(graphql|js|ts)$/.test(file));
  for (const file of sources) copy(file);

  const files = ['schema.graphql', '--functions', sources.includes('app.ts') ? 'app.ts' : 'app.js'];
  const options = ['--config', 'vivarium.toml', '--admin-key-file', 'admin.key'];
  const server = startServer(BINARY, ['serve', ...options, '--schema', ...files], { cwd: folder });
  const url = await server.listens();
  const admin = new Client({ url, token: readFileSync(join(folder, 'admin.key'), 'utf8').trim() });
  const visitor = new Client({ url, admin });
  const env = { ...process.env, VIVARIUM_URL: url, VIVARIUM_KEY: admin.token };
  const vivarium = (...words) => promisify(execFile)(BINARY, words, { cwd: folder, env, timeout: WAIT_MS_MAX });

  /** The client of the session that `/auth/ROUTE` opens. */
  const enter = async (route, body) => {
    const { status, json } = await visitor.http('POST', `/auth/${route}`, body);
    assert.equal(status, 200, JSON.stringify(json));
    return new Client({ url, admin, token: json.token, id: json.user.id, email: body.email });
  };
  const jobs = async () => {
    const query = '{ jobs(first: 1000) { id kind name detail attempts createdAt dueAt } jobStatus { failed } }';
    const { json } = await admin.http('POST', '/admin/graphql', { query });
    assert.equal(json.data?.jobStatus.failed, 0, JSON.stringify(json));
    return json.data.jobs;
  };

  return {
    url,
    admin,
    visitor,
    mail,
    payments,
    stripe,
    enter,
    jobs,
    vivarium,
    /** Waits until the outbox is empty: what the services lack by then was never sent. */
    delivered: () => until('an empty outbox', async () => (await jobs()).every(({ kind }) => kind !== 'DELIVERY')),
    /** Applies the example again with edits, so that a test need not wait for half an hour or a night. */
    async apply(edits = {}) {
      for (const file of sources) copy(file, edits[file]);
      await vivarium('schema', 'apply', ...files);
    },
    async stop() {
      await server.stop();
      mail.stop();
      payments.stop();
      stripe.stop();
    },
  };
}
