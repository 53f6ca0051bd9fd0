//! The files of tests in one process, which loads Playwright and starts the browser once. Each file also runs alone.
//!
//! Files named `long-…` run only with `LONG_TESTS`. With `--list` it prints the files, and runs none.

import { readdirSync } from 'node:fs';

const files = readdirSync(new URL('.', import.meta.url))
  .filter(name => name.endsWith('.test.mjs') && (process.env.LONG_TESTS || !name.startsWith('long-')))
  .sort();
if (process.argv.includes('--list')) console.log(files.join('\n'));
else for (const name of files) await import(`./${name}`);
