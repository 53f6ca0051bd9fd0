// The tests of an app under `node --test`, and under Playwright as docs/reference/testing.md says. The gate runs them under Vitest.

import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { BINARY, MANAGERS, User } from './user.js';

test("an app's tests run under each runner", async t => {
  const user = new User(t, MANAGERS.npm);
  await user.run(`"${BINARY}" init app`, user.home);
  await user.run('npm install && npm install --save-dev @playwright/test@1.66.1 expect && npx vivarium schema check');

  await t.test('node --test', async () => {
    // Node needs the extensions of imports.
    /** @type {(from: string, to: string, edit: (text: string) => string) => void} */
    const copy = (from, to, edit) =>
      writeFileSync(join(user.app, to), edit(readFileSync(join(user.app, from), 'utf8')));
    copy('src/operations.ts', 'src/operations.ts', text => text.replace('vivarium/graphql', 'vivarium/graphql.ts'));
    copy('test/tasks.test.ts', 'test/node.ts', text =>
      text
        .replace(
          "import { expect, test } from 'vitest';",
          "import { test } from 'node:test'; import { expect } from 'expect';",
        )
        .replace(/src\/operations|vivarium\/graphql/g, '$&.ts'),
    );
    assert.match(await user.run('node --test test/node.ts'), /pass 3\b/);
  });

  await t.test('Playwright with four workers', async () => {
    cpSync(new URL('e2e', import.meta.url), join(user.app, 'e2e'), { recursive: true });
    const use = { launchOptions: { executablePath: process.env.CHROMIUM } };
    const config = { use, timeout: 300_000, expect: { timeout: 60_000 } };
    writeFileSync(join(user.app, 'playwright.config.js'), `export default ${JSON.stringify(config)};`);
    assert.match(await user.run('npx playwright test e2e --workers 4 --repeat-each 4'), /using 4 workers.*4 passed/s);
  });
});
