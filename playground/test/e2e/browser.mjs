//! One browser for all tests of a process. A test has a context of its own, with its own storage and cache, or takes
//! over the page of the test before: loading one costs as much as all that most tests then do in it.

import { after } from 'node:test';
import { launch, open } from './stage.mjs';

let shared;
after(() => shared?.close());

export async function browser() {
  if (!shared?.isConnected()) shared = await launch();
  return shared;
}

/** Also those that a failed test left open. */
export const closePages = () => Promise.all(shared?.contexts().map(context => context.close()) ?? []);

let resting;

/**
 * Ends a test that has passed and has left nothing in its page, which the next test may take over. The page rests in
 * Live, so that the next test gets new components, and without messages. `allowed` is that of `clean`.
 */
export async function handOver(watched, ...allowed) {
  const { page } = watched;
  await page.evaluate(() => location.assign('#/live'));
  await page.getByText('No subscription yet').waitFor();
  await page.evaluate(() => {
    for (const dismiss of document.querySelectorAll('.toast [aria-label="Dismiss"]')) dismiss.click();
  });
  await watched.clean(...allowed);
  watched.wrong = [];
  resting = watched;
}

/** Goes to `hash` in the page that was handed over, or else in a new one. */
export async function takeOver(server, hash) {
  const watched = resting;
  resting = undefined;
  if (watched?.url !== server.url || watched.page.isClosed()) return open(await browser(), server, { hash });
  await watched.page.evaluate(to => location.assign(to), hash);
  return watched;
}
