//! Every page at every width from a phone to a large screen: what can be pressed is in sight and takes the press.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { open, Server, SHOP, shows, write } from './stage.mjs';

const WIDTHS = Array.from({ length: 57 }, (_, at) => 320 + 40 * at);
/** Around the widths where the page changes its shape. Zoom makes a window narrower: 1280 pixels at 125 % are 1024. */
WIDTHS.push(390, 768, 835, 836, 899, 900, 901, 1000, 1001, 1024, 1030, 1440);

/** Controls of bars that are cut off or covered, by name. What scrolls by itself shows them when it is scrolled. */
const unreachable = () =>
  [...document.querySelectorAll('.bar :is(button, input, a, select), .top :is(button, a)')]
    .filter(control => control.checkVisibility() && !control.closest('[role=tablist]'))
    .filter(control => {
      const { left, right, top, bottom } = control.getBoundingClientRect();
      const ends = [
        [left + 2, (top + bottom) / 2],
        [right - 2, (top + bottom) / 2],
      ];
      return !ends.every(([x, y]) => control.contains(document.elementFromPoint(x, y)));
    })
    .map(control => control.getAttribute('aria-label') ?? control.textContent);

/**
 * Presses the middle of an element with the mouse. Callers check that it took the press: Playwright's own checks take
 * several frames, and there are hundreds of presses.
 */
async function press(page, element) {
  const { x, y, width, height } = await element.boundingBox();
  await page.mouse.click(x + width / 2, y + height / 2);
}

/** The tabs of the panes by their names. They are in sight only while the panes do not fit beside each other. */
async function paneTabs(page) {
  const tabs = await page.locator('[role=tablist][aria-label=Panes] [role=tab]').elementHandles();
  return new Map(await Promise.all(tabs.map(async tab => [await tab.textContent(), tab])));
}

async function showPane(page, tab) {
  await press(page, tab);
  assert.equal(await tab.getAttribute('aria-selected'), 'true');
}

describe('layout', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
    await server.createCustomers([{ email: 'a@example.com', name: 'Ada' }]);
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const overWidths = async (page, look) => {
    // `setViewportSize` would also resize and draw the browser's own window.
    const session = await page.context().newCDPSession(page);
    for (const width of WIDTHS) {
      await session.send('Emulation.setDeviceMetricsOverride', {
        width,
        height: 720,
        deviceScaleFactor: 1,
        mobile: false,
      });
      const [inner, wide] = await page.evaluate(() => [innerWidth, document.documentElement.scrollWidth]);
      assert.equal(inner, width);
      assert.ok(wide <= width, `the page is ${wide} pixels wide at ${width}`);
      await look(width);
    }
  };

  test('Run can be pressed at every width, and the open operation has its name in sight', async () => {
    const watched = await open(chrome, server);
    const { page } = watched;
    await shows(page, 'Operation', 'nodes');
    for (let tab = 1; tab <= 4; tab += 1) {
      await page.getByRole('button', { name: 'New tab' }).click();
      await page.locator('[role=tab][aria-selected=true]', { hasText: 'untitled' }).waitFor();
      await write(page, 'Operation', `query Customers${tab} { customers(first: ${tab}) { totalCount } }`);
    }
    await write(
      page,
      'Operation',
      'mutation Nobody { deleteCustomers(where: { name: { eq: "?" } }) { affectedCount } }',
    );
    const run = page.locator('button.run', { hasText: 'Run mutation' });
    await page.getByRole('button', { name: 'Run mutation' }).waitFor();
    const operations = await page.getByRole('tablist', { name: 'Open operations' }).elementHandle();
    const back = (await paneTabs(page)).get('Operation');
    await overWidths(page, async width => {
      if (await back.isVisible()) await showPane(page, back);
      assert.deepEqual(await page.evaluate(unreachable), [], `at ${width}`);
      await page.waitForFunction(list => {
        const [tab, row] = [list.querySelector('[aria-selected=true]'), list].map(one => one.getBoundingClientRect());
        return tab.left >= row.left - 1 && tab.right <= row.right + 1;
      }, operations);
      await Promise.all([
        page.waitForResponse(
          response => response.url().endsWith('/graphql') && response.request().postData().includes('Nobody'),
        ),
        press(page, run),
      ]);
      // The answer moves a narrow page to the result.
      await page.locator('.status .ok').waitFor({ state: 'attached' });
    });
    await watched.clean();
    await watched.context.close();
  });

  test('an operation and its result share a wide screen', async () => {
    const watched = await open(chrome, server, { width: 1920 });
    const { page } = watched;
    await shows(page, 'Operation', 'nodes');
    const widths = () =>
      page.evaluate(() => [...document.querySelectorAll('.pane')].map(pane => Math.round(pane.offsetWidth)));
    const [operation, result] = await widths();
    assert.ok(Math.abs(operation - result) <= 2, `${operation} and ${result} pixels`);
    const separator = page.getByRole('separator', { name: 'Between Operation and Result' });
    await separator.focus();
    for (let step = 0; step < 5; step += 1) await page.keyboard.press('ArrowRight');
    const [larger, smaller] = await widths();
    assert.ok(Math.abs(larger - operation - 120) <= 3, `${larger} after ${operation}`);
    await page.reload();
    await shows(page, 'Operation', 'nodes');
    const [kept, other] = await widths();
    assert.ok(Math.abs(kept - larger) <= 2 && Math.abs(other - smaller) <= 2, `${kept} is not ${larger}`);
    await watched.clean();
    await watched.context.close();
  });

  for (const [hash, ready] of [
    ['#/schema/Customer', '.map-card'],
    ['#/schema?view=text', '.cm-content[aria-label="Schema"]'],
    ['#/data/Customer', 'table[aria-label="Customer"] td'],
    ['#/functions', '.functions-begin'],
    ['#/live', '.cm-content[aria-label="Subscription"]'],
    ['#/sql', '.sql-table'],
    ['#/buckets/carts', '.empty'],
    ['#/simulation', '.sim-outcome'],
    ['#/indexes', 'table[aria-label="Indexes"] td'],
    ['#/cluster', 'table.nodes td'],
  ]) {
    test(`nothing of ${hash} is cut off or covered`, async () => {
      const watched = await open(chrome, server, { hash });
      const { page } = watched;
      await page.locator(ready).first().waitFor();
      if (hash.startsWith('#/data')) {
        await page.locator('td button').first().click();
        await page.locator('.record').waitFor();
      }
      const tabs = await paneTabs(page);
      const [first] = tabs.values();
      await overWidths(page, async width => {
        const names = (await first?.isVisible()) ? [...tabs.keys()] : [];
        for (const name of names.length ? names : [undefined]) {
          if (name) await showPane(page, tabs.get(name));
          assert.deepEqual(await page.evaluate(unreachable), [], `${name ?? 'all panes'} at ${width}`);
        }
      });
      await watched.clean();
      await watched.context.close();
    });
  }
});
