//! A real server in a folder of its own, and a browser that watches what a page must never do.

import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { startServer } from '../../../tools/harness/process.mjs';

export const BINARY = process.env.VIVARIUM_BINARY ?? '../target/debug/vivarium';
/** Another build of the page than the one in the server, as the server's own build takes it: `dist`, for instance. */
const DIST = process.env.PLAYGROUND_DIST;
const CHROMIUM = process.env.CHROMIUM ?? '/usr/bin/chromium';
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** `make long` also runs the files and tests named `long…`, and repeats others in more widths and colour schemes. */
export const IS_LONG = Boolean(process.env.LONG_TESTS);
export const SCHEMES = IS_LONG ? ['dark', 'light'] : ['dark'];

export const SHOP = readFileSync(new URL('../../../examples/shop/schema.graphql', import.meta.url), 'utf8');

/** A server of one node. `stop` and `start` restart it on the same port and data. */
export class Server {
  #process;
  #address;
  /** `demo` in place of `serve` brings the shop with its records. */
  constructor(schema, command = 'serve') {
    this.command = command;
    this.binary = BINARY;
    this.folder = mkdtempSync(join(tmpdir(), 'vivarium-e2e-'));
    /** Further options of the command. */
    this.options = [];
    this.environment = {};
    if (schema) writeFileSync(join(this.folder, 'schema.graphql'), schema);
    this.schema = schema && join(this.folder, 'schema.graphql');
  }

  async start() {
    const args = [this.command, '--data', join(this.folder, 'data'), ...this.options];
    if (this.schema) args.push('--schema', this.schema);
    this.#process = startServer(this.binary, args, {
      address: this.#address,
      env: { ...process.env, ...this.environment },
    });
    this.url = await this.#process.listens();
    this.#address = new URL(this.url).host;
    return this;
  }

  /** A server that has ended already, as a removed node does, stays so. */
  async stop(signal = 'SIGTERM') {
    await this.#process?.stop(signal);
  }

  data(query, variables) {
    return this.#post('/graphql', query, variables);
  }

  admin(query, variables) {
    return this.#post('/admin/graphql', query, variables);
  }

  /** The key that a server without keys creates with its first access rule. */
  get firstAdminKey() {
    const file = join(this.folder, 'data', 'admin-key');
    return existsSync(file) ? readFileSync(file, 'utf8').trim() : undefined;
  }

  /** Returns the token of a new key. Later calls use the first key, which closes the server. */
  async createKey(name, role, prefix = '') {
    const text = `mutation { createKey(name: "${name}", roles: ["${role}"], cluster: ${!this.key}) { token } }`;
    const { token } = (await this.#post(`${prefix}/admin/graphql`, text)).createKey;
    this.key ??= token;
    return token;
  }

  /** Posts JSON, and returns the response whatever its status. */
  send(path, body, token) {
    return fetch(`${this.url}${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
      body: JSON.stringify(body),
    });
  }

  /** Applies a schema, as another page would. */
  async apply(sdl, { force = false } = {}) {
    const text = 'mutation ($sdl: String!, $force: Boolean!) { applySchema(sdl: $sdl, force: $force) { __typename } }';
    const { applySchema } = await this.admin(text, { sdl, force });
    assert.equal(applySchema.__typename, 'AppliedSchema');
  }

  async #post(path, query, variables) {
    const response = await this.send(path, { query, variables }, this.key ?? this.firstAdminKey);
    const answer = await response.json();
    assert.equal(answer.errors, undefined, JSON.stringify(answer.errors));
    return answer.data;
  }

  /** Fills the shop. */
  createCustomers(customers) {
    const text = 'mutation ($data: [CustomerCreate!]!) { createCustomers(data: $data) { affectedCount } }';
    return this.data(text, { data: customers });
  }

  async remove() {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** `vivarium demo` with its SQL port, once both of its databases are set up. */
export async function startDemo() {
  const server = new Server(undefined, 'demo');
  server.options = ['--sql-listen', '127.0.0.1:0'];
  await server.start();
  const isSetUp = async () => (await fetch(`${server.url}/db/todos/rest/todos`)).ok;
  for (const deadline = Date.now() + 60_000; !(await isSetUp()); await setTimeout(50))
    assert.ok(Date.now() < deadline, 'the demo was not set up');
  return server;
}

/**
 * Chromium opens a window for each context, and loads two pages of its own into the address bar of each: that costs as
 * much as loading the playground. Only the last `--disable-features` counts, so Playwright's own follow.
 */
const DISABLED_FEATURES = [
  'WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess',
  'AvoidUnnecessaryBeforeUnloadCheckSync,DestroyProfileOnBrowserClose,HttpsUpgrades,HttpsFirstBalancedModeAutoEnable',
  'LensOverlay,MediaRouter,PaintHolding,ThirdPartyStoragePartitioning,AvoidCorsURLLoaderRestartOnRedirect',
  'OptimizationHints,NetworkTimeServiceQuerying,AimEnabled,PreconnectToSearch',
];

/**
 * A test's page lives for seconds. V8's middle tier and its helper threads then cost more than they gain, as do processes
 * for drawing and for the network. `make long` measures pages, so it has the browser as users have it.
 */
const SHORT_LIVED = [
  '--js-flags=--no-maglev --single-threaded --no-flush-bytecode --min-semi-space-size=32',
  '--in-process-gpu',
  '--enable-features=NetworkServiceInProcess2,CDPScreenshotNewSurface',
];

export const launch = () =>
  chromium.launch({
    executablePath: CHROMIUM,
    args: [
      `--disable-features=${DISABLED_FEATURES}`,
      // Without a screen, the GPU is emulated.
      '--disable-gpu',
      '--disable-software-rasterizer',
      ...(IS_LONG ? [] : SHORT_LIVED),
      ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    ],
  });

/** What a page did that it must not. `allowed` are pieces of console messages that the test provokes. */
export class Watched {
  constructor(context, page, url) {
    this.context = context;
    this.page = page;
    this.url = url;
    this.wrong = [];
    page.on('request', request => {
      const to = new URL(request.url());
      if (to.origin !== url && to.protocol !== 'data:' && to.protocol !== 'blob:')
        this.wrong.push(`asked ${request.url()}`);
    });
    page.on('console', message => {
      if (message.type() === 'error') this.wrong.push(`console: ${message.text()}`);
    });
    page.on('pageerror', error => this.wrong.push(`thrown: ${error.message}`));
  }

  /** Nothing wrong so far, but for what holds one of `allowed`. */
  async clean(...allowed) {
    const violations = await this.page.evaluate(() => window.violations);
    const wrong = [...this.wrong, ...violations].filter(one => !allowed.some(piece => one.includes(piece)));
    assert.deepEqual(wrong, []);
  }

  /** axe finds nothing, up to WCAG 2.2 AA. */
  async accessible(what) {
    if (!(await this.page.evaluate(() => 'axe' in window))) await this.page.evaluate(AXE);
    const found = await this.page.evaluate(async () => {
      const result = await window.axe.run(document, {
        runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
        // Every rule still runs on every element, but those that pass are not described.
        resultTypes: ['violations'],
      });
      return result.violations.map(one => `${one.id}: ${one.nodes.map(node => node.html.slice(0, 120)).join(' | ')}`);
    });
    assert.deepEqual(found, [], what);
  }
}

/** Opens a page of the server. `prefix` is its `--path-prefix`. Without `animates`, only `make long` draws animations. */
export async function open(
  chrome,
  server,
  { prefix = '', hash = '', scheme = 'dark', width = 1440, height = 900, animates = IS_LONG, timezoneId, context } = {},
) {
  const reducedMotion = animates ? 'no-preference' : 'reduce';
  const own =
    context ??
    (await chrome.newContext({ colorScheme: scheme, reducedMotion, timezoneId, viewport: { width, height } }));
  await own.grantPermissions(['clipboard-read', 'clipboard-write'], { origin: server.url });
  const page = await own.newPage();
  page.setDefaultTimeout(15_000);
  if (DIST) {
    const assets = `${server.url}${prefix}/playground/`;
    // Documents come from the server, which gives them their policies.
    await page.route(`${assets}assets/**`, async route => {
      const isServed = await fetch(`${server.url}/health/live`).then(
        () => true,
        () => false,
      );
      if (!isServed) return route.abort('connectionrefused');
      const path = join(DIST, route.request().url().slice(assets.length));
      return existsSync(path) ? route.fulfill({ path }) : route.fallback();
    });
  }
  await page.addInitScript(() => {
    window.violations = [];
    document.addEventListener('securitypolicyviolation', event => {
      window.violations.push(`policy: ${event.effectiveDirective} ${event.blockedURI} ${event.sourceFile}`);
    });
  });
  // A test that creates keys signs in by itself.
  if (!server.key && server.firstAdminKey)
    await page.addInitScript(token => {
      // Only at the first load, so that a test can sign out.
      if (!location.protocol.startsWith('http') || sessionStorage.getItem('signed-in')) return;
      sessionStorage.setItem('signed-in', 'true');
      sessionStorage.setItem('credential.key', JSON.stringify({ kind: 'key', token }));
    }, server.firstAdminKey);
  const watched = new Watched(own, page, server.url);
  await page.goto(`${server.url}${prefix}/${hash}`);
  return watched;
}

/** The rows of `scope` that show `text`. A single word must stand alone, as its letters may be part of a random id. */
export function row(scope, text) {
  const rows = scope.getByRole('row');
  if (!/^[a-z]+$/i.test(text)) return rows.filter({ hasText: text });
  const page = scope.page?.() ?? scope;
  return rows.filter({ has: page.getByText(new RegExp(`(?<![\\w-])${text}(?![\\w-])`)) });
}

/** Replaces the text of an editor, as a person would. */
export async function write(page, label, text) {
  const content = page.locator(`.cm-content[aria-label="${label}"]`);
  await content.click();
  await page.keyboard.press('Control+a');
  await page.keyboard.press('Delete');
  await page.keyboard.insertText(text);
}

export const textOf = (page, label) =>
  page
    .locator(`.cm-content[aria-label="${label}"]`)
    .evaluate(element => [...element.querySelectorAll('.cm-line')].map(line => line.textContent).join('\n'));

/** Waits until an editor shows something. */
export const shows = (page, label, text) =>
  page.waitForFunction(
    ([name, wanted]) => document.querySelector(`.cm-content[aria-label="${name}"]`)?.textContent.includes(wanted),
    [label, text],
  );

/** Gives `handle` the route of the next request whose body matches. */
export async function intercept(page, path, body, handle) {
  let isTaken = false;
  await page.route(`**${path}`, route => {
    if (isTaken || !body.test(route.request().postData() ?? '')) return route.fallback();
    isTaken = true;
    return handle(route);
  });
}

/** The server gets the next matching request, and the page gets no response. */
export const loseResponse = (page, path, body) =>
  intercept(page, path, body, route => route.fetch().then(() => route.abort()));

/**
 * Holds back the response to the next request whose body matches, after the server has handled it. `arrived` resolves
 * then, and `release` lets the page have the response.
 */
export async function holdResponse(page, path, body) {
  const arrived = Promise.withResolvers();
  const released = Promise.withResolvers();
  await intercept(page, path, body, async route => {
    const response = await route.fetch();
    arrived.resolve();
    await released.promise;
    await route.fulfill({ response });
  });
  return { arrived: arrived.promise, release: released.resolve };
}

/** The text of the file that an action downloads. */
export async function downloadOf(page, act) {
  const [download] = await Promise.all([page.waitForEvent('download'), act()]);
  return readFileSync(await download.path(), 'utf8');
}

/** How long a page may do nothing but work: the budget of the design. */
export const TASK_MS_MAX = 1_000;

/**
 * Watches from now on how long pages of this browser do nothing but work. The answer ends that: the longest such time, in
 * milliseconds of a processor, which a machine that does other things makes no longer.
 */
export async function watchTasks(chrome) {
  await chrome.startTracing(undefined, { categories: ['toplevel'] });
  return async () => {
    const { traceEvents } = JSON.parse((await chrome.stopTracing()).toString());
    const threadOf = ({ pid, tid }) => `${pid}.${tid}`;
    const named = traceEvents.filter(({ name, args }) => name === 'thread_name' && args.name === 'CrRendererMain');
    const pages = new Set(named.map(threadOf));
    const tasks = traceEvents.filter(event => event.name.endsWith('RunTask') && pages.has(threadOf(event)));
    assert.ok(tasks.length > 0, 'the trace tells of no task');
    return tasks.reduce((longest, { tdur = 0 }) => Math.max(longest, tdur / 1000), 0);
  };
}

/** The keys that a test named `@shots` looks at are in this folder, when there is one. */
export async function shot(page, name) {
  const folder = process.env.SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${name}.png`) });
}
