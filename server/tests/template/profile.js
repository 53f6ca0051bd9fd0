// Chromium with a profile that lasts, so that a test can end the browser and start it again.

import assert from 'node:assert/strict';
import { chromium } from 'playwright-core';
import { Command, HANG_MS } from '../../../tools/harness/process.mjs';

const FLAGS = [
  '--headless',
  '--disable-gpu',
  '--no-first-run',
  '--no-proxy-server',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--remote-debugging-port=0',
  // Chromium does not start as root with its sandbox.
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
];

export class Profile {
  /** @type {Error[]} What the pages have thrown. */
  exceptions = [];
  /** @type {{ command: Command, browser: import('playwright-core').Browser } | undefined} */
  #running;
  #folder;

  constructor(/** @type {string} */ folder) {
    this.#folder = folder;
  }

  /** Opens a tab, and first the browser unless it runs. */
  async visit(/** @type {string} */ url) {
    this.#running ??= await this.#launch();
    const page = await this.#running.browser.contexts()[0].newPage();
    page.setDefaultTimeout(HANG_MS);
    page.on('pageerror', error => this.exceptions.push(error));
    await page.goto(url);
    return page;
  }

  /** Ends the browser as its user would. */
  async quit() {
    const { command, browser } = this.#running ?? assert.fail('no browser runs');
    this.#running = undefined;
    const session = await browser.newBrowserCDPSession();
    // The browser may end before it has answered.
    session.send('Browser.close').catch(() => {});
    await command.ends();
  }

  /** Ends all its processes at once. */
  async kill() {
    const command = this.#running?.command;
    this.#running = undefined;
    await command?.stop('SIGKILL');
  }

  async #launch() {
    const program = process.env.CHROMIUM ?? assert.fail('run run.sh');
    const command = new Command(program, [...FLAGS, `--user-data-dir=${this.#folder}`], { isGroup: true });
    const browser = await chromium.connectOverCDP(await command.prints(/DevTools listening on (\S+)\n/), {
      timeout: HANG_MS,
    });
    return { command, browser };
  }
}
