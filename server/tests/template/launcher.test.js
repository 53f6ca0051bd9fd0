// The app's command `vivarium`, wherever a package manager has put it. long/managers.test.js uses the real ones.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { Command } from '../../../tools/harness/process.mjs';

const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh');
const LAUNCHER = 'vivarium/cli/launcher/vivarium.js';
const LINK = 'vivarium/cli/binary';

/** @param {import('node:test').TestContext} t */
function newApp(t) {
  const app = mkdtempSync(join(tmpdir(), 'vivarium-launcher-'));
  t.after(() => rmSync(app, { recursive: true }));
  execFileSync(BINARY, ['init', app], { stdio: 'ignore' });
  return app;
}

/** @type {(launcher: string, words: string[], cwd: string, env?: NodeJS.ProcessEnv) => Command} */
const launch = (launcher, words, cwd, env = {}) => new Command(process.execPath, [launcher, ...words], { cwd, env });

test('the launcher finds the link from outside the app, and its copy does so from within', async t => {
  const app = newApp(t);
  assert.match(await launch(join(app, LAUNCHER), ['--version'], tmpdir()).ends(), /^vivarium /);

  const copy = join(app, 'node_modules/copy');
  cpSync(dirname(join(app, LAUNCHER)), copy, { recursive: true });
  assert.match(await launch(join(copy, 'vivarium.js'), ['--version'], join(app, 'src')).ends(), /^vivarium /);
  await launch(join(copy, 'vivarium.js'), ['schema', 'types', 'missing.graphql'], app).ends(8);
});

test('a clone runs the binary on the PATH, and never the launcher again', async t => {
  const app = newApp(t);
  rmSync(join(app, LINK));
  const folders = ['node_modules/.bin', 'xfs-0a1b2c3d', 'tools'].map(folder => join(app, folder));
  for (const folder of folders) {
    mkdirSync(folder, { recursive: true });
    symlinkSync(folder.endsWith('tools') ? BINARY : join(app, LAUNCHER), join(folder, 'vivarium'));
  }
  // The app's root has a folder named `vivarium`.
  const env = { PATH: [app, ...folders].join(':') };
  assert.match(await launch(LAUNCHER, ['--version'], app, env).ends(), /^vivarium /);

  rmSync(join(app, 'tools/vivarium'));
  assert.match(await launch(LAUNCHER, ['--version'], app, env).ends(127), /Put it on the PATH/);
});

test('without a binary, only a build that has the types goes on', async t => {
  const app = newApp(t);
  rmSync(join(app, LINK));
  /** @type {(script: string, command: string) => Command} */
  const runIn = (script, command) => launch(LAUNCHER, command.split(' '), app, { npm_lifecycle_event: script });
  await runIn('build', 'schema check').ends(127);

  writeFileSync(join(app, 'vivarium/graphql.ts'), '');
  for (const command of ['schema check', 'access probe']) {
    assert.match(await runIn('build', command).ends(), new RegExp(`Warning: .* skips \`${command}\``));
    await runIn('check', command).ends(127);
  }
  await runIn('deploy', '--version').ends(127);
});
