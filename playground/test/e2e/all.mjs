//! All files of tests in one process, which loads Playwright and starts the browser once. Each file also runs alone.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import './access.test.mjs';
import './app.test.mjs';
import './cluster.test.mjs';
import './data.test.mjs';
import './files.test.mjs';
import './grid.test.mjs';
import './indexes.test.mjs';
import './live.test.mjs';
import './map.test.mjs';
import './newcomer.test.mjs';
import './overview.test.mjs';
import './past.test.mjs';
import './query.test.mjs';
import './records.test.mjs';
import './schema.test.mjs';
import './shell.test.mjs';
import './snippets.test.mjs';
import { IS_LONG } from './stage.mjs';

if (IS_LONG) {
  await import('./large-answer.test.mjs');
  await import('./large-grid.test.mjs');
  await import('./large-map.test.mjs');
  await import('./large-schema.test.mjs');
  await import('./layout.test.mjs');
}

test('no file of tests is left out', () => {
  const source = readFileSync(new URL(import.meta.url), 'utf8');
  for (const name of readdirSync(new URL('.', import.meta.url)).filter(name => name.endsWith('.test.mjs')))
    assert.ok(source.includes(`'./${name}'`), `all.mjs does not import ${name}`);
});
