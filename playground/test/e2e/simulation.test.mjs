//! The Simulation page. A script stands in for the simulator; `LONG_TESTS` also runs the one that `VIVARIUM_SIM` names.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, linkSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { browser, closePages } from './browser.mjs';
import { BINARY, IS_LONG, open, Server, shot, shows, textOf, write } from './stage.mjs';

const SIMULATOR = resolve(
  '..',
  process.env.VIVARIUM_SIM ?? `${process.env.SIM_TARGET_DIR ?? 'target-sim'}/sim/vivarium-sim`,
);
const RUN_MS_MAX = 180_000;
const example = name => readFileSync(new URL(`../../../examples/sim/stock/${name}.graphql`, import.meta.url), 'utf8');

/** A report that tells what its script can reach. */
const REPORT = `<!doctype html><html lang="en"><title>1 · Vivarium simulation</title><p></p><script>
  const tries = act => { try { act(); return 'open'; } catch { return 'closed'; } };
  fetch('/health/live', { mode: 'no-cors' }).then(() => 'open', () => 'closed').then(network => {
    document.querySelector('p').textContent = [tries(() => parent.document), tries(() => localStorage), network].join();
  });
</script>`;

/** Words in the workload choose its events. It notes its input, and SIGTERM, beside itself. */
const standIn = version => `#!/bin/sh
[ $1 = --version ] && exec echo ${version.replace('vivarium', 'vivarium-sim')}
cd "$(dirname "$0")"
cat > input
[ $1 = init ] && exec echo 'query Generated { sales { totalCount } }'
trap 'touch ended; exit' TERM
grep -q Wrong input && exec cat wrong
grep -q Passing input && exec cat passed
cat begin
grep -q Endless input && while kill -0 $PPID; do sleep 0.05; done
cat failure
`;
const EVENTS = {
  wrong: [
    { event: 'error', message: 'There is no role "cook".', file: 'workload.graphql', line: 2, column: 7 },
    { event: 'end', exit: 2 },
  ],
  begin: [
    { event: 'start', from: 1, seeds: 3, steps: ['Buy'], invariants: [], generated: false },
    { event: 'seed', seed: 2, verdict: 'pass', checker: null, virtual_ms: 30_000 },
  ],
  passed: [
    { event: 'start', from: 1, seeds: 1, steps: ['Buy'], invariants: ['AddsUp', 'InStock'], generated: false },
    { event: 'seed', seed: 1, verdict: 'pass', checker: null, virtual_ms: 30_000 },
    { event: 'end', exit: 0 },
  ],
  failure: [
    { event: 'seed', seed: 1, verdict: 'fail', checker: 'invariant', virtual_ms: 30_000 },
    { event: 'failure', seed: 1, story: 'FAIL <b>AddsUp</b>\n  0.1 s  Buy', plan: 'seed = 1', page: REPORT },
    { event: 'end', exit: 1 },
  ],
};

/** A development server of the stock example. It looks for the simulator in its folder. */
function developmentServer() {
  const server = new Server(example('schema'));
  server.options = ['--dev'];
  server.binary = join(server.folder, 'vivarium');
  try {
    linkSync(BINARY, server.binary);
  } catch {
    // Another file system.
    copyFileSync(BINARY, server.binary);
  }
  return server;
}

const button = (page, name) => page.getByRole('button', { name, exact: typeof name === 'string' });
const verdict = (page, name, timeout) => page.getByRole('heading', { name }).waitFor({ timeout });

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, name).click()]);
  return { name: file.suggestedFilename(), path: await file.path() };
}

async function openReport(page, name, text) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, 'Open a report').click()]);
  await chooser.setFiles({ name, mimeType: 'text/html', buffer: Buffer.from(text) });
}

describe('simulation', () => {
  let server;
  let watched;
  let page;
  const file = name => join(server.folder, name);
  const run = async text => {
    await write(page, 'Workload', text);
    await page.keyboard.press('Control+Enter');
  };
  const hasEnded = async () => {
    for (const deadline = Date.now() + 15_000; !existsSync(file('ended')); await setTimeout(20))
      assert.ok(Date.now() < deadline, 'the simulator was not ended');
    rmSync(file('ended'));
  };
  before(async () => {
    server = developmentServer();
    const version = execFileSync(BINARY, ['--version'], { encoding: 'utf8' }).split(/\s/, 2).join(' ');
    writeFileSync(file('vivarium-sim'), standIn(version), { mode: 0o755 });
    for (const [name, events] of Object.entries(EVENTS))
      writeFileSync(file(name), events.map(event => `${JSON.stringify(event)}\n`).join(''));
    watched = await open(await browser(), await server.start(), { hash: '#/simulation' });
    page = watched.page;
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  test('it begins with generated operations, and shows an error at its place', async () => {
    await shows(page, 'Workload', 'query Generated');
    await run('query Wrong($unused: Int @draw(of: [1]))\n@step(as: "cook") { sales { totalCount } }');
    await button(page, 'workload.graphql:2:7').click();
    await page.locator('.cm-lintRange-error', { hasText: /^as$/ }).waitFor();
    await page.keyboard.type('nope: 1, ');
    assert.match(await textOf(page, 'Workload'), /@step\(nope: 1, as:/);
    await page.locator('.cm-lintRange-error', { hasText: /^nope$/ }).waitFor();
    assert.equal(await page.locator('.cm-lintRange-error').count(), 1);
  });

  test('seeds appear while it runs, and Stop or leaving ends the simulator', async () => {
    await run('query Endless { sales { totalCount } }');
    await page.getByTitle('Seed 2: passed').waitFor();
    await button(page, /^Stop/).click();
    await verdict(page, 'Stopped');
    const outdated = page.getByText('has changed since this run began');
    assert.equal(await outdated.count(), 0);
    await write(page, 'Workload', 'query Endless { sales { __typename } }');
    await outdated.waitFor();
    await hasEnded();
    await page.getByRole('spinbutton', { name: 'Seeds' }).press('Enter');
    await verdict(page, 'Running');
    await page.getByRole('link', { name: 'Buckets' }).click();
    await hasEnded();
    await page.getByRole('link', { name: 'Simulation' }).click();
    await shows(page, 'Workload', 'Endless');
  });

  test('a failure has a story, a plan, and a report that reaches nothing', async () => {
    await run('query Buy { sales { totalCount } }');
    await page.getByText('<b>AddsUp</b>').waitFor();
    await watched.accessible('a failure');
    const plan = await download(page, 'Download the plan');
    assert.deepEqual([plan.name, readFileSync(plan.path, 'utf8')], ['1.toml', 'seed = 1']);
    await button(page, 'Show the report').click();
    await page.frameLocator('iframe').getByText('closed,closed,closed').waitFor();
    const policy = (await fetch(`${server.url}/playground/report.html`)).headers.get('content-security-policy');
    assert.match(policy, /^sandbox allow-scripts; default-src 'none';/);
  });

  test('an invariant whose violation is allowed is not said to have held', async () => {
    await page.getByLabel('Allow').fill('invariant:AddsUp');
    await run('query Passing { sales { totalCount } }');
    await verdict(page, '1 seed passed');
    await page.getByLabel('Allow').fill('');
    assert.equal(
      await page.getByText('held at every check').textContent(),
      'InStock held at every check. These findings were allowed, and may have occurred: invariant:AddsUp.',
    );
  });

  test('a run that has migrated to the draft is marked once the draft has changed', async () => {
    const outdated = page.getByText('has changed since this run began');
    const draftWith = async field => {
      await page.evaluate(() => location.assign('#/schema?view=text'));
      await write(page, 'Schema', `${example('schema')}\ntype Shelf @collection { id: ID! ${field}: Int }`);
      await page.getByRole('link', { name: 'Simulation' }).click();
    };
    await draftWith('width');
    await page.getByLabel('Migrate to the draft').check();
    await run('query Buy { sales { __typename } }');
    await page.getByText('<b>AddsUp</b>').waitFor();
    assert.equal(await outdated.count(), 0);

    await draftWith('height');
    await outdated.waitFor();
  });

  test('without a simulator it says why, and opens a saved report', async () => {
    rmSync(file('vivarium-sim'));
    await page.reload();
    await page.getByText('The simulator is not installed').waitFor();
    assert.ok(await button(page, /^Run/).isDisabled());
    await openReport(page, '1.toml', 'seed = 1');
    await page.getByText('1.toml is not the report of a simulation.').waitFor();
    await openReport(page, '1.html', REPORT);
    await page.frameLocator('iframe').getByText('closed,closed,closed').waitFor();
    await watched.clean('/health/live');
  });
});

if (IS_LONG) {
  describe('long: simulation with the simulator', () => {
    let server;
    before(async () => {
      assert.ok(existsSync(SIMULATOR), `${SIMULATOR} is missing: run make build-sim, or name it in VIVARIUM_SIM`);
      server = developmentServer();
      symlinkSync(SIMULATOR, join(server.folder, 'vivarium-sim'));
      await server.start();
    });
    after(async () => {
      await closePages();
      await server?.remove();
    });

    test('the lost update of the stock example is found and shown, and its mend passes', async () => {
      const watched = await open(await browser(), server, { hash: '#/simulation' });
      const { page } = watched;
      const inspect = async name => {
        for (const [colorScheme, width] of [
          ['light', 390],
          ['dark', 1440],
        ]) {
          await page.emulateMedia({ colorScheme });
          await page.setViewportSize({ width, height: 900 });
          await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
          await watched.accessible(name);
          await shot(page, `simulation-${name}-${width}`);
          assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= width, name);
        }
      };
      const run = async text => {
        await write(page, 'Workload', text);
        await page.keyboard.press('Control+Enter');
      };
      await shows(page, 'Workload', 'mutation CreateProduct');
      await inspect('generated');

      await run(example('workload').replace('seen - n', 'sen - n'));
      await button(page, /^workload.graphql:5:/).waitFor();
      await inspect('error');

      await run(example('workload'));
      await verdict(page, /^Seed \d+ failed/, RUN_MS_MAX);
      await page.getByText(/lost update: product.stock was/).waitFor();
      await inspect('failure');
      const plan = await download(page, 'Download the plan');
      assert.throws(() => execFileSync(SIMULATOR, ['replay', plan.path], { cwd: server.folder, encoding: 'utf8' }), {
        status: 1,
        stdout: /FAIL StockAddsUp/,
      });
      const saved = readFileSync((await download(page, 'Download the report')).path, 'utf8');
      await button(page, 'Show the report').click();
      await button(page, 'Full width').click();
      await page.frameLocator('iframe[title^=Report]').getByText('StockAddsUp').first().waitFor();
      await inspect('report');
      await openReport(page, 'saved.html', saved);
      await page.frameLocator('iframe[title="Report saved.html"]').getByText('StockAddsUp').first().waitFor();
      await button(page, 'Full width').click();

      await page.getByRole('spinbutton', { name: 'Seeds' }).fill('3');
      await run(example('fixed/workload'));
      await verdict(page, '3 seeds passed', RUN_MS_MAX);
      await page.getByRole('cell', { name: 'Buy', exact: true }).waitFor();
      await inspect('passed');
      await watched.clean();
    });
  });
}
