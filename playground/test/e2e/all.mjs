//! The files of tests in one process, which loads Playwright and starts the browser once. Each file also runs alone.
//!
//! `BROWSER_THIRD=0`, `1` or `2` runs every third file, and those that visit all pages.

import { readdirSync } from 'node:fs';
import { IS_LONG } from './stage.mjs';

const ALWAYS = /^(app|newcomer)\./;
const LONG = /^(large-|layout\.)/;

const third = process.env.BROWSER_THIRD;
const files = readdirSync(new URL('.', import.meta.url))
  .filter(name => name.endsWith('.test.mjs') && (IS_LONG || !LONG.test(name)))
  .sort();
for (const [at, name] of files.entries())
  if (!third || ALWAYS.test(name) || at % 3 === Number(third)) await import(`./${name}`);
