// The guide's Next.js page on the chat's database, with a server as in production: it has a key, and rate limits.

import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { test } from 'node:test';
import { alert, button, launch, screenshot, submit } from '../page.mjs';
import { Project, TEMPLATE } from '../project.mjs';

const SIGN_INS_PER_MINUTE = 1;

const SEND = `mutation {
  createMessage(data: { channel: { connect: { name: "general" } }, text: "And now live." }) { message { id } }
}`;

async function deploy(t) {
  const project = new Project(t, { parent: 'test/long', sources: ['vivarium'] });
  cpSync(new URL('next', import.meta.url), project.folder, { recursive: true });
  // A new app of Next.js has `cacheComponents`.
  const config = { cacheComponents: true, turbopack: { root: TEMPLATE } };
  project.write('next.config.mjs', `export default ${JSON.stringify(config)};`);
  project.write('limits.toml', `[rate_limits]\nsign_ins_per_minute = ${SIGN_INS_PER_MINUTE}\n`);
  const files = ['--schema=vivarium/schema.graphql', '--functions=vivarium/functions.js'];
  const options = ['--config=limits.toml', '--admin-key-file=key', '--origin=http://localhost:*', '--data=data'];
  project.adminKeyFile = 'key';
  await project.serve('vivarium', 'serve', ...files, ...options);
  const vivarium = (...args) => project.run('vivarium', ...args, '--key-file=key');
  await vivarium('query', 'vivarium/seed.graphql');
  project.env.VIVARIUM_FORWARD_KEY = (await vivarium('key', 'create', 'web', '--role', '@forward')).trim();
  project.env.NEXT_TELEMETRY_DISABLED = '1';
  await project.run('next', 'build');
  const port = await project.start('next', 'start', '-H', '127.0.0.1', '-p', '0').prints(/Local: +http:\S+:(\d+)\n/);
  return { project, site: `http://localhost:${port}` };
}

test('Next.js', async t => {
  const { project, site } = await deploy(t);
  const { token } = await project.signUp('Ada');
  const visit = await launch(t);
  /** With the header that the app's proxy would add. */
  const visitFrom = address => visit(site, { extraHTTPHeaders: { 'x-forwarded-for': address } });
  const html = async cookie => (await fetch(site, { headers: { cookie } })).text();

  await t.test('the server renders what the cookie may see', async () => {
    assert.match(await html(`session=${token}`), /<li>Welcome!/);
    for (const cookie of ['', 'session=vivs_ended']) {
      const page = await html(cookie);
      assert.ok(page.includes('Sign in') && !page.includes('Welcome!'), page);
    }
  });

  await t.test('a user signs in, and the rendered page is then live', async () => {
    const page = await visitFrom('192.0.2.1');
    await submit(page, 'Sign in', 'Ada');
    await page.getByText('Welcome!').waitFor();
    await page.reload();
    assert.equal(await page.evaluate(() => document.cookie), '');
    assert.equal((await project.post('/graphql', { query: SEND }, token)).errors, undefined);
    await page.getByText('And now live.').waitFor();
    assert.ok(!(await page.content()).includes(project.env.VIVARIUM_FORWARD_KEY));
    await screenshot(page, 'next');
  });

  await t.test("the limit of sign-ins counts each user's own address", async () => {
    const forgetful = await visitFrom('192.0.2.2');
    for (let attempt = 0; attempt <= SIGN_INS_PER_MINUTE; attempt++) {
      await Promise.all([forgetful.waitForResponse(site), submit(forgetful, 'Sign in', 'Ada', 'not the password')]);
      await alert(forgetful, attempt < SIGN_INS_PER_MINUTE ? /password/ : /too many/i);
    }
    for (let index = 0; index <= SIGN_INS_PER_MINUTE; index++) {
      const page = await visitFrom(`192.0.2.${10 + index}`);
      await submit(page, 'Sign in', 'Ada');
      await button(page, 'Sign in').waitFor({ state: 'detached' });
      await page.getByText('Welcome!').waitFor();
    }
  });
});
