// What a user does in the chat, and sees of it.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { chromium } from 'playwright-core';
import { until } from '../../test/deployment.mjs';
import { emailOf, mailed, PASSWORD } from './project.mjs';

export const button = (page, name) => page.getByRole('button', { name, exact: true });
export const alert = (page, hasText) => page.getByRole('alert').filter({ hasText }).waitFor();
export const status = (page, text) => page.getByRole('status').getByText(text, { exact: true }).waitFor();
export const composer = page => page.getByRole('textbox', { name: 'Message' });
export const online = (page, name) => page.getByRole('list', { name: 'Online' }).getByText(name);

/** An exception in any of its pages fails the test. */
export async function launch(t) {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
  const errors = [];
  t.after(async () => {
    await browser.close();
    assert.deepEqual(errors, []);
  });
  return async (url, options) => {
    const context = await browser.newContext({ viewport: { width: 900, height: 560 }, ...options });
    context.on('weberror', failure => errors.push(failure.error()));
    const page = await context.newPage();
    await page.goto(url);
    return page;
  };
}

export async function submit(page, action, name, password = PASSWORD) {
  await page.getByLabel('Email').fill(emailOf(name));
  await page.getByLabel('Password').fill(password);
  await button(page, action).click();
}

export async function signUp(page, name) {
  await button(page, 'Create an account').click();
  await page.getByLabel('Name').fill(name);
  await submit(page, 'Sign up', name);
  await page.getByLabel('Token').fill((await mailed('VERIFY', emailOf(name))).token);
  await screenshot(page, 'sign-up');
  await button(page, 'Sign in').click();
}

export async function send(page, ...texts) {
  for (const text of texts) {
    await composer(page).fill(text);
    await composer(page).press('Enter');
  }
}

/** Waits until the page shows exactly these messages. One that is not stored yet ends in an ellipsis. */
export async function shows(page, expected) {
  const texts = items => items.map(item => item.querySelector('p').textContent + (item.matches('.sending') ? '…' : ''));
  let shown;
  await until('the messages', async () => {
    shown = await page.locator('ol li').evaluateAll(texts);
    return isDeepStrictEqual(shown, expected);
  }).catch(error => assert.deepEqual(shown, expected) ?? assert.fail(error));
}

export async function screenshot(page, name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `chat-${name}.png`) });
}
