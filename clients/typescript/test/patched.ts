// Copies of the built package with edited sources, for planted bugs and for other platforms.

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Package from '@vivarium-db/client';
import { scratch } from '../../../server/tests/clients/src/server.js';

export type ClientPackage = typeof Package;
export type Edit = [file: string, old: string, replacement: string];

/** Retries almost without a backoff. */
export const NO_BACKOFF: Edit = ['limits.js', 'BACKOFF_MS_MAX = 5e3', 'BACKOFF_MS_MAX = 1'];
/** Takes a call of `token` for stalled almost at once. */
export const NO_PATIENCE: Edit = ['write-queue.js', 'STALL_MS = 2e3', 'STALL_MS = 1'];

/** `prelude` is put at the start of each module, where it can shadow globals. */
export function patchedPackage(edits: Edit[], prelude = ''): Promise<ClientPackage> {
  const folder = mkdtempSync(join(scratch, 'package-'));
  const sources = new Map(readdirSync('dist').map(name => [name, readFileSync(join('dist', name), 'utf8')]));
  for (const [name, old, replacement] of edits) {
    const parts = sources.get(name)?.split(old);
    assert.ok(parts?.length === 2, `${name} must contain ${old} once`);
    sources.set(name, parts.join(replacement));
  }
  for (const [name, text] of sources) writeFileSync(join(folder, name), prelude + text);
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  return import(pathToFileURL(join(folder, 'index.js')).href);
}
