// Each way to sign in, in Chromium. One page serves all steps, and each step ends signed out.

import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { test } from 'node:test';
import { build, preview } from 'vite';
import { alert, button, launch, screenshot, submit } from '../page.mjs';
import { emailOf, PASSWORD, Project } from '../project.mjs';
import { SECRET, startGithub, startMail, startProvider } from './outside.mjs';

const ES256 = -7;
const RS256 = -257;

async function deploy(t) {
  const project = new Project(t);
  const config = { root: project.folder, logLevel: 'warn' };
  project.write('secret.key', SECRET);
  // The providers must know the site before the database starts, and the site is built for the database.
  mkdirSync(project.path('dist'));
  const server = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } });
  t.after(() => server.close());
  // A passkey is for a name, not for an IP address.
  const site = `http://localhost:${server.httpServer.address().port}`;
  const [sso, github, mail] = [await startProvider(t, site), await startGithub(t, 'Gil'), await startMail(t)];
  const client = name => `client_secret_file = "secret.key"\nredirects = ["${site}/back/${name}"]`;
  project.write(
    'vivarium/config.toml',
    `[functions]\nenv = { MAIL_FROM = "chat@example.com", SITE = "${site}" }\ndestinations.mail.url = "${mail.url}"
     [auth.providers.sso]\nissuer = "${sso.url}"\nclient_id = ["web", "phone"]\n${client('sso')}
     [auth.providers.github]\nkind = "github"\nurl = "${github}"\nclient_id = "web"\n${client('github')}`,
  );
  await project.serve('vivarium', 'dev');
  await build({ ...config, define: { 'import.meta.env.VITE_VIVARIUM_URL': JSON.stringify(project.url) } });
  const page = await (await launch(t))(site, { viewport: { width: 900, height: 720 } });
  return { page, sso, mail };
}

const profile = (page, text) => page.locator('.profile .person').getByText(text).first().waitFor();
const ways = page => page.getByRole('list', { name: 'Ways to sign in' }).getByRole('listitem');

async function signOut(page, address) {
  await profile(page, address);
  await button(page, 'Sign out').click();
}

async function requestCode({ page, mail }, address) {
  await button(page, 'Use a mailed code').click();
  await page.getByLabel('Email').fill(address);
  await button(page, 'Send a code').click();
  return mail.take(address);
}

async function follow(page, link, password) {
  await page.goto(link);
  if (password) await page.getByLabel(/password/i).fill(password);
  await button(page, 'Continue').click();
}

async function atProvider(page, action, name) {
  await page.context().clearCookies();
  await button(page, action).click();
  await page.getByLabel('Who').fill(name);
  await page.getByLabel('Who').press('Enter');
}

async function byCode(chat) {
  const { page } = chat;
  const { code } = await requestCode(chat, emailOf('Ada'));
  await page.getByLabel('Code').fill('1');
  await button(page, 'Sign in').click();
  await alert(page, 'not valid');
  await screenshot(page, 'code');
  await page.getByLabel('Code').fill(code);
  await button(page, 'Sign in').click();
  await signOut(page, emailOf('Ada'));
  await follow(page, (await requestCode(chat, emailOf('Ada'))).link);
  await signOut(page, emailOf('Ada'));
}

async function byPassword({ page, mail }) {
  const signUp = async () => {
    await button(page, 'Create an account').click();
    await page.getByLabel('Name').fill('Bob');
    await submit(page, 'Sign up', 'Bob');
    return (await mail.take(emailOf('Bob'))).link;
  };
  await follow(page, await signUp(), PASSWORD);
  await submit(page, 'Sign in', 'Bob');
  await signOut(page, emailOf('Bob'));
  await follow(page, await signUp(), 'another password');
  await signOut(page, emailOf('Bob'));
}

async function byProviders({ page }) {
  await atProvider(page, 'Continue with sso', 'Cy');
  await profile(page, /^Cy/);
  await signOut(page, emailOf('Cy'));
  assert.equal(new URL(page.url()).search, '');
  await button(page, 'Continue with github').click();
  await profile(page, /^Gil/);
  await signOut(page, emailOf('Gil'));
  await atProvider(page, 'Continue with sso', 'Ada');
  await alert(page, 'sign in another way');
  await button(page, 'Close').click();
}

async function byDialog({ page, sso }) {
  await page.exposeFunction('dialog', (_, nonce) => sso.idToken('Cy', nonce));
  await page.evaluate('void (signInDialog = dialog)');
  await button(page, 'Continue with sso').click();
  await signOut(page, emailOf('Cy'));
  await page.evaluate('signInDialog = undefined');
}

async function linking(chat) {
  const { page, mail } = chat;
  await follow(page, (await requestCode(chat, emailOf('Dee'))).link);
  await button(page, 'Account').click();
  await atProvider(page, 'Link sso', 'Work');
  await page.waitForURL(url => url.pathname === '/');
  await signOut(page, emailOf('Dee'));
  await atProvider(page, 'Continue with sso', 'Work');
  await button(page, 'Account').click();
  await page.getByLabel('New address').fill(emailOf('Moved'));
  await button(page, 'Change the address').click();
  await ways(page).getByText(emailOf('Work')).waitFor();
  await screenshot(page, 'account');
  // A wrong token signs nobody out.
  await page.getByLabel('Token').fill('wrong');
  await button(page, 'Change the address').click();
  await alert(page, 'not valid');
  await button(page, 'Remove').click();
  await ways(page).waitFor({ state: 'detached' });
  await follow(page, (await mail.take(emailOf('Moved'))).link);
  assert.equal((await mail.take(emailOf('Dee'))).subject, 'Your address has changed');
  await signOut(page, emailOf('Moved'));
}

async function byPasskey({ page }, algorithm) {
  const browser = await page.context().newCDPSession(page);
  await browser.send('WebAuthn.enable');
  const options = { protocol: 'ctap2', transport: 'internal', hasResidentKey: true, hasUserVerification: true };
  await browser.send('WebAuthn.addVirtualAuthenticator', { options: { ...options, isUserVerified: true } });
  await page.route('**/auth/start', async route => {
    const response = await route.fetch();
    const json = await response.json();
    json.options.pubKeyCredParams &&= json.options.pubKeyCredParams.filter(({ alg }) => alg === algorithm);
    await route.fulfill({ response, json });
  });
  await submit(page, 'Sign in', 'Bob', 'another password');
  await button(page, 'Account').click();
  await button(page, 'Add a passkey').click();
  await ways(page).waitFor();
  await button(page, 'Done').click();
  await signOut(page, emailOf('Bob'));
  await button(page, 'Use a passkey').click();
  await button(page, 'Account').click();
  await button(page, 'Remove').click();
  await ways(page).waitFor({ state: 'detached' });
  await button(page, 'Done').click();
  await signOut(page, emailOf('Bob'));
  await button(page, 'Use a passkey').click();
  await alert(page, 'not valid');
  await screenshot(page, 'passkey');
  await page.unrouteAll();
  await browser.send('WebAuthn.disable');
}

test('signing in', async t => {
  const chat = await deploy(t);
  await t.test('by a mailed code and its link', () => byCode(chat));
  await t.test('by a password, after the link of a verification and of a reset', () => byPassword(chat));
  await t.test('through OpenID Connect and GitHub, which take over no account', () => byProviders(chat));
  await t.test("by a native dialog's ID token", () => byDialog(chat));
  await t.test('a user links and unlinks a provider, and changes the address', () => linking(chat));
  await t.test('by a passkey of ES256, until it is removed', () => byPasskey(chat, ES256));
  await t.test('by a passkey of RS256', () => byPasskey(chat, RS256));
});
