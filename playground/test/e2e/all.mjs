//! The files of tests in one process, which loads Playwright and starts the browser once. Each file also runs alone.
//!
//! Files named `long-…` run only with `LONG_TESTS`. With `--list` it prints the files, and runs none. With `HALF=1` or
//! `HALF=2` it runs about half of them, so that two processes can share the work.

import { readdirSync, statSync } from 'node:fs';

const files = readdirSync(new URL('.', import.meta.url))
  .filter(name => name.endsWith('.test.mjs') && (process.env.LONG_TESTS || !name.startsWith('long-')))
  .sort();

/** Each file is in exactly one half. Its size stands for its time. */
function half(number) {
  const sizeOf = name => statSync(new URL(name, import.meta.url)).size;
  const halves = [0, 1].map(() => ({ names: [], size: 0 }));
  for (const name of files.toSorted((one, other) => sizeOf(other) - sizeOf(one))) {
    const smaller = halves[halves[0].size <= halves[1].size ? 0 : 1];
    smaller.names.push(name);
    smaller.size += sizeOf(name);
  }
  return halves[number - 1].names.sort();
}

const chosen = process.env.HALF ? half(Number(process.env.HALF)) : files;
if (process.argv.includes('--list')) console.log(chosen.join('\n'));
else for (const name of chosen) await import(`./${name}`);
