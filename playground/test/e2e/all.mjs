//! The files of tests in one process, which loads Playwright and starts the browser once. Each file also runs alone.
//!
//! `BROWSER_HALF=0` or `1` runs every other file, and those that visit all pages.

import { readdirSync } from 'node:fs';
import { IS_LONG } from './stage.mjs';

const ALWAYS = /^(app|newcomer)\./;
const LONG = /^(large-|layout\.)/;

const half = process.env.BROWSER_HALF;
const files = readdirSync(new URL('.', import.meta.url))
  .filter(name => name.endsWith('.test.mjs') && (IS_LONG || !LONG.test(name)))
  .sort();
for (const [at, name] of files.entries())
  if (!half || ALWAYS.test(name) || at % 2 === Number(half) % 2) await import(`./${name}`);
