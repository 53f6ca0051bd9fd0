// The app of `vivarium init` with Mailpit, configured as docs/guide/smtp.md says.

import assert from 'node:assert/strict';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { freeAddress, until } from '../../../../tools/harness/process.mjs';
import { BINARY, MANAGERS, User } from './user.js';

const PAGE = readFileSync(new URL('../../../../docs/guide/smtp.md', import.meta.url), 'utf8');
const CONFIG = PAGE.match(/^## Email during development$.*?```toml\n(.*?)```/ms)?.[1] ?? assert.fail('no settings');

test('a user signs in with a code that Mailpit has received', async t => {
  const user = new User(t, MANAGERS.npm);
  const smtp = await freeAddress();
  const inbox = await freeAddress();
  const options = `--smtp ${smtp} --listen ${inbox} --database mail.db --disable-version-check --smtp-disable-rdns`;
  await user.start(`exec mailpit ${options}`, user.home).prints(/accessible via (\S+)/);

  await user.run(`"${BINARY}" init app`, user.home);
  appendFileSync(join(user.app, 'vivarium/config.toml'), CONFIG.replace('127.0.0.1:1025', smtp));
  await user.run('npm install');
  const dev = user.start('npm run dev -- --host 127.0.0.1 --port 0');
  const page = await user.newPage();
  await page.goto(await dev.prints(/Local: +(http:\S+)\n/));

  await page.getByLabel('Email').fill('ada@example.com');
  await page.getByRole('button', { name: 'Send a code' }).click();
  const latest = () => fetch(`http://${inbox}/api/v1/message/latest`);
  await until('Mailpit has the mail', async () => (await latest()).ok);
  const mail = await (await latest()).json();
  assert.deepEqual([mail.From.Address, mail.To[0].Address], ['hello@example.com', 'ada@example.com']);

  await page.getByLabel('Code').fill(mail.Text.match(/\d{8}/)[0]);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByLabel('New task').waitFor();
});
