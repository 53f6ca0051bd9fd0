// What a user does on the pages of the template.

import { join } from 'node:path';
import { until } from '../../../tools/harness/process.mjs';

/** @typedef {import('playwright-core').Page} Page */

let clicks = 0;

/**
 * Successive clicks hit different places, because the app ignores the second half of a double click.
 * @type {(within: Page | import('playwright-core').Locator, name: string) => Promise<void>}
 */
export function click(within, name) {
  return within.getByRole('button', { name }).click({ position: { x: 6 + 10 * (clicks++ % 3), y: 12 } });
}

/** The row of a task, also of a deleted one. @type {(page: Page, text: string) => import('playwright-core').Locator} */
export function row(page, text) {
  return page.getByRole('listitem').filter({ has: page.getByText(new RegExp(`^(Deleted “)?${text}”?$`)) });
}

/** @type {(page: Page, name: string) => Promise<unknown>} */
export async function screenshot(page, name) {
  return process.env.SCREENSHOTS && page.screenshot({ path: join(process.env.SCREENSHOTS, `template-${name}.png`) });
}

/** @type {(page: Page, email: string) => Promise<void>} */
export async function askForMail(page, email) {
  await page.getByLabel('Email').fill(email);
  await click(page, 'Send a code');
}

/** @type {(page: Page, code: string) => Promise<void>} */
export async function enterCode(page, code) {
  await page.getByLabel('Code').fill(code);
  await click(page, 'Sign in');
}

/** @type {(page: Page, text: string) => Promise<void>} */
export async function add(page, text) {
  await page.getByLabel('New task').fill(text);
  await page.getByLabel('New task').press('Enter');
}

/** Waits until the list has these tasks, whether or not the server has them. @type {(page: Page, texts: string[]) => Promise<unknown>} */
export function lists(page, texts) {
  return until(`the tasks ${texts}`, async () => `${await page.locator('li label').allTextContents()}` === `${texts}`);
}

/** Waits until the list has these tasks, and no write waits. @type {(page: Page, texts: string[]) => Promise<unknown>} */
export async function shows(page, texts) {
  await lists(page, texts);
  await page.locator('.waiting').waitFor({ state: 'detached' });
  return lists(page, texts);
}
