//! A real Vivarium process, and the built app on another origin.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { build, preview } from 'vite';

const BINARY = process.env.VIVARIUM_BINARY ?? '../../target/debug/vivarium';

/** Starts both and stops them after the test. `command` returns the server's arguments; `path` selects the database. */
export async function deploy(t, { command, path = '' }) {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-todos-'));
  const config = { logLevel: 'warn', build: { outDir: join(folder, 'app'), emptyOutDir: false } };
  mkdirSync(config.build.outDir);
  const site = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } });
  const origin = `http://localhost:${site.httpServer.address().port}`;

  const args = [...command({ folder, origin }), '--data', join(folder, 'data')];
  let server;
  let exited;
  const start = host => {
    server = spawn(BINARY, [...args, '--listen', host]);
    exited = once(server, 'close');
    return addressOf(server);
  };
  t.after(async () => {
    server.kill();
    await Promise.allSettled([exited, site.close()]);
    rmSync(folder, { recursive: true });
  });

  const url = (await start('127.0.0.1:0')) + path;
  await build({ ...config, define: { 'import.meta.env.VITE_VIVARIUM_URL': JSON.stringify(url) } });
  const post = (route, body, token) =>
    fetch(url + route, {
      method: 'POST',
      headers: { origin, 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
      body: JSON.stringify(body),
    });
  const restart = async whileStopped => {
    server.kill();
    await exited;
    await whileStopped();
    await start(new URL(url).host);
  };
  return { origin, post, restart };
}

async function addressOf(server) {
  let log = '';
  server.stderr.on('data', chunk => {
    log += chunk;
  });
  for await (const line of createInterface({ input: server.stdout })) {
    const address = /http:\/\/127\.0\.0\.1:\d+/.exec(line)?.[0];
    if (address) return address;
  }
  assert.fail(`the server did not start: ${log}`);
}
