import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NetworkError } from '@vivarium-db/client';
import { until } from '../../../server/tests/clients/src/server.js';
import { patchedPackage } from './patched.js';

const PARTS = ['sign-in.js', 'ndjson.js', 'live-list.js', 'file-url.js'];
const world = Object.assign(globalThis, { loaded: new Set<string>(), isOffline: false });
/** Each module reports that it is loaded, or fails. Like Chromium, Node remembers the failure. */
const IN_PAGE = `const location = { href: 'http://app.test/' };
  loaded.add(import.meta.url.split('/').pop());
  if (isOffline) throw new TypeError('offline');`;

async function open(isOffline: boolean) {
  world.isOffline = false;
  const { connect } = await patchedPackage([], IN_PAGE);
  world.loaded.clear();
  world.isOffline = isOffline;
  const db = connect({ url: '/', fetch: async () => Response.json({ identities: [], passkeys: [] }) });
  await until('the parts are requested', () => PARTS.every(part => world.loaded.has(part)));
  return db;
}

test('a page loads the parts before their first use', async () => {
  const db = await open(false);
  world.isOffline = true;
  await db.auth.methods();
});

test('a part that a page cannot load fails only the calls that need it', async () => {
  const db = await open(true);
  await assert.rejects(db.auth.methods(), { name: new NetworkError('').name, message: /offline/ });
});
