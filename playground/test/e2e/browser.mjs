//! One browser for all tests of a process. Each test has a context of its own, with its own storage and cache.

import { after } from 'node:test';
import { launch } from './stage.mjs';

let shared;
after(() => shared?.close());

export async function browser() {
  if (!shared?.isConnected()) shared = await launch();
  return shared;
}

/** Also those that a failed test left open. */
export const closePages = () => Promise.all(shared?.contexts().map(context => context.close()) ?? []);
