// A tab of Firefox or WebKit, with a real pointer and keyboard. Playwright cannot drive Debian's builds of these engines.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { untilWithin } from '../../../../tools/harness/process.mjs';
import { startFirefox } from './firefox.js';
import { startWebKit } from './webkit.js';

/**
 * @typedef {object} Driver
 * @property {(url: string) => Promise<unknown>} visit
 * @property {(expression: string) => Promise<string>} evaluate Awaits an expression whose value is a string.
 * @property {(source: object) => Promise<unknown>} perform Performs the actions of one input source of WebDriver.
 * @property {() => Promise<void>} quit
 */

/** @type {Record<string, (home: string) => Promise<Driver>>} */
export const ENGINES = { Firefox: startFirefox, WebKit: startWebKit };
/** WebDriver's codes for keys. */
export const KEYS = { control: '\uE009', enter: '\uE007' };
export const until = untilWithin(90_000);

export class Tab {
  #home;
  #driver;

  /** Starts a browser with a new profile. */
  static async open(/** @type {string} */ engine) {
    const home = mkdtempSync(join(tmpdir(), 'vivarium-engine-'));
    return new Tab(home, await ENGINES[engine](home));
  }

  /** @param {string} home @param {Driver} driver */
  constructor(home, driver) {
    this.#home = home;
    this.#driver = driver;
  }

  async close() {
    await this.#driver.quit();
    rmSync(this.#home, { recursive: true, maxRetries: 3 });
  }

  visit(/** @type {string} */ url) {
    return this.#driver.visit(url);
  }

  /**
   * Runs a function in the page. Its arguments and its result pass through JSON.
   * @template {unknown[]} Arguments
   * @template Result
   * @param {(...given: Arguments) => Result} script
   * @param {Arguments} given
   * @returns {Promise<Awaited<Result>>}
   */
  async run(script, ...given) {
    const call = `(async () => JSON.stringify([await (${script})(...${JSON.stringify(given)})]))()`;
    return JSON.parse(await this.#driver.evaluate(call))[0];
  }

  texts(/** @type {string} */ selector) {
    return this.run(selector => [...document.querySelectorAll(selector)].map(each => each.textContent), selector);
  }

  /** Waits for a visible element that has this text, and returns its centre. */
  find(/** @type {string} */ selector, text = '') {
    return until(`${selector} with "${text}"`, () => this.run(centreOf, selector, text));
  }

  /** @param {string} selector @param {string} [text] */
  async click(selector, text, { times = 1 } = {}) {
    const move = { type: 'pointerMove', ...(await this.find(selector, text)) };
    const click = ['pointerDown', 'pointerUp'].map(type => ({ type, button: 0 }));
    await this.#driver.perform({ type: 'pointer', id: 'mouse', actions: [move, ...Array(times).fill(click).flat()] });
  }

  async type(/** @type {string} */ text) {
    const actions = [...text].flatMap(value => ['keyDown', 'keyUp'].map(type => ({ type, value })));
    await this.#driver.perform({ type: 'key', id: 'keyboard', actions });
  }

  /** Presses keys together. */
  async press(/** @type {string[]} */ ...keys) {
    const downs = keys.map(value => ({ type: 'keyDown', value }));
    const ups = keys.toReversed().map(value => ({ type: 'keyUp', value }));
    await this.#driver.perform({ type: 'key', id: 'keyboard', actions: [...downs, ...ups] });
  }
}

/** Runs in the page. @param {string} selector @param {string} text */
function centreOf(selector, text) {
  const fits = (/** @type {Element} */ element) => element.textContent.includes(text) && element.checkVisibility();
  const element = [...document.querySelectorAll(selector)].find(fits);
  if (!element) return null;

  element.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  const { x, y, width, height } = element.getBoundingClientRect();
  return { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };
}
