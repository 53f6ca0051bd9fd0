// Adds Vivarium to a new app of each framework with the commands that `vivarium init .` prints, and runs the app in
// development and as a production build. `pages/` has two pages for each: `/` keeps its session in the browser, and the
// server renders `/rendered` for the session in a cookie.

import assert from 'node:assert/strict';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { freeAddress, stopAll, until } from '../../../../tools/harness/process.mjs';
import { BINARY, MANAGERS, TOOLS, User } from './user.js';

/** @typedef {import('../../../../tools/harness/process.mjs').Command} Command */

const FRAMEWORKS = [
  {
    name: 'next',
    manager: MANAGERS.pnpm,
    create: `"${TOOLS}/.bin/create-next-app" app --yes --use-pnpm --disable-git`,
    build: 'pnpm run lint && pnpm run build',
    serve: 'pnpm run start',
    hostOption: '--hostname',
    isRenderedPageLive: false,
  },
  {
    name: 'nuxt',
    manager: MANAGERS.npm,
    // Nuxt's generator downloads its template from GitHub. That template has these packages and scripts.
    create: `mkdir app && cd app && echo '{ "type": "module" }' > package.json
      npm pkg set scripts.dev='nuxt dev' scripts.build='nuxt build'
      npm install nuxt@4.8.0 vue@3 vue-router@5`,
    build: 'npm run build',
    serve: 'node .output/server/index.mjs',
    hostOption: '--host',
    isRenderedPageLive: true,
  },
  {
    name: 'svelte',
    manager: MANAGERS.yarn,
    create: `"${TOOLS}/.bin/sv" create app --template minimal --types ts --no-add-ons --install yarn`,
    build: 'yarn run check && yarn run build',
    serve: 'yarn run preview',
    hostOption: '--host',
    isRenderedPageLive: true,
  },
];

/** The template of Next.js would download its fonts from Google. */
function mockFonts(/** @type {User} */ user) {
  const sheets = ['Geist', 'Geist Mono'].map(family => [
    `https://fonts.googleapis.com/css2?family=${family.replace(' ', '+')}:wght@100..900&display=swap`,
    `@font-face { font-family: '${family}'; src: local('Arial'); }`,
  ]);
  user.env.NEXT_FONT_GOOGLE_MOCKED_RESPONSES = join(user.home, 'fonts.json');
  writeFileSync(user.env.NEXT_FONT_GOOGLE_MOCKED_RESPONSES, JSON.stringify(Object.fromEntries(sheets)));
}

/**
 * Signs in on the page `/`, and returns the session's token.
 * @type {(page: import('playwright-core').Page, dev: Command) => Promise<string>}
 */
async function signIn(page, dev) {
  let isAsked = false;
  page.on('dialog', async dialog => {
    isAsked = true;
    const isCode = dialog.message() === 'Code';
    await dialog.accept(isCode ? await dev.prints(/with the code (\d+),/) : 'ada@example.com');
  });
  const response = page.waitForResponse(each => each.url().endsWith('/auth/sign-in'));
  const button = page.getByRole('button', { name: 'Sign in' });
  // The button does nothing until the page is hydrated.
  await until('the page asks for an address', async () => isAsked || button.click().then(() => isAsked));
  return (await (await response).json()).token;
}

for (const framework of FRAMEWORKS) {
  test(`${framework.name} with ${framework.manager.name}`, async t => {
    const user = new User(t, framework.manager);
    const [host, port] = (await freeAddress()).split(':');
    const site = `http://${host}:${port}`;
    const address = `${framework.hostOption} ${host} --port ${port}`;
    Object.assign(user.env, { HOST: host, PORT: port, VIVARIUM_LISTEN: await freeAddress() });
    mockFonts(user);
    t.afterEach(stopAll);

    await user.run(`exec < /dev/null; ${framework.create}`, user.home);
    const printed = await user.run(`"${BINARY}" init .`);
    const [addClient, addCommand, startDev] = printed.match(/(?<=^ {4}).*/gm) ?? assert.fail(printed);
    assert.ok(addClient.startsWith(`${framework.manager.command} `), printed);
    await user.run(`${addClient} && ${addCommand}`);
    cpSync(new URL(`pages/${framework.name}`, import.meta.url), user.app, { recursive: true });
    cpSync(new URL('pages/tasks.ts', import.meta.url), join(user.app, 'tasks.ts'));

    /** @type {(script: string, name: string) => Promise<void>} */
    async function useBothPages(script, name) {
      const dev = user.start(script);
      // Nuxt answers 503 while it starts.
      const answers = () =>
        fetch(site).then(
          ({ status }) => status !== 503,
          () => false,
        );
      await until('the app answers', () => dev.assertRuns() && answers());
      const page = await user.newPage();
      /** @type {string[]} */
      const errors = [];
      page.on('console', message => /hydrat|unstable/i.test(message.text()) && errors.push(message.text()));
      assert.equal((await page.goto(site))?.status(), 200, dev.output);
      const token = await signIn(page, dev);
      await user.addTask(`First in ${name}`);
      await page.getByText(`First in ${name}`).waitFor();
      await page.reload();
      await page.getByText(`First in ${name}`).waitFor();

      await page.context().addCookies([{ name: 'session', value: token, url: site }]);
      const html = await (await page.goto(`${site}/rendered`))?.text();
      assert.match(html ?? '', new RegExp(`<p[^>]*>First in ${name}</p>`), dev.output);
      if (framework.isRenderedPageLive) {
        await user.addTask(`Second in ${name}`);
        await page.getByText(`Second in ${name}`).waitFor();
      }
      const { SCREENSHOTS } = process.env;
      if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `${framework.name}-${name}.png`) });

      for (const prefix of ['', `/@fs${user.app}`, '/_nuxt', `/_nuxt/@fs${user.app}`]) {
        const served = await fetch(`${site}${prefix}/vivarium/.dev/admin-key`);
        assert.doesNotMatch(await served.text(), /^viv/, prefix);
      }
      await page.close();
      await dev.stop();
      assert.deepEqual(errors, []);
      assert.doesNotMatch(dev.output, /unstable value/);
    }

    const separator = framework.manager === MANAGERS.npm ? '--' : '';
    await t.test('in development', () => useBothPages(`${startDev} ${separator} ${address}`, 'development'));

    await t.test('as a production build', async () => {
      // Here `vivarium dev` stands for the deployed database, and for the variables that a host would set.
      const withDatabase = startDev.replace(/ -- .*/, ' --');
      await user.run(`${withDatabase} sh -c '${framework.build}'`);
      await useBothPages(`${withDatabase} ${framework.serve} ${address}`, 'production');
    });
  });
}
