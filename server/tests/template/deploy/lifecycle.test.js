// An app's life on real servers, from its first deploy to the loss of its machine. Each test builds on those before it.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { chromium } from 'playwright-core';
import { HANG_MS, stopAll, until, untilWithin } from '../../../../tools/harness/process.mjs';
import { add, askForMail, click, enterCode, screenshot, shows } from '../page.js';
import { bash } from '../shell.js';
import { MAIL_PORT, Machine } from './machine.js';

const WORK = process.env.WORK ?? assert.fail('run run.sh');
const APP = join(WORK, 'my app');
const SCHEMA = 'vivarium/schema.graphql';
/** A shell, TOML, systemd and Caddy would each take a part of these for syntax. */
const SECRET = `Bearer k3y-'"$(touch /injected)\\%n{$HOME}`;
const SENDER = `"Ada's $(touch /injected) \`id\` \\ %n é" <hello@example.com>`;
const PUBLIC_FILE = `it's $(touch injected) é.txt`;
const untilDeployed = untilWithin(4 * HANG_MS);

/** @type {{ from: string, to: string, text: string }[]} */
const mails = [];
const mailService = createServer(async (request, response) => {
  const isAllowed = request.headers.authorization === SECRET;
  if (isAllowed) mails.push(/** @type {typeof mails[0]} */ (await json(request)));
  response.writeHead(isAllowed ? 200 : 401).end('{}');
});
await once(mailService.listen(MAIL_PORT, '127.0.0.1').unref(), 'listening');

// The deploy verifies Caddy's certificates, and the browser does not.
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM,
  args: ['--no-proxy-server', '--ignore-certificate-errors', '--host-resolver-rules=MAP *.local 127.0.0.1'],
});
const context = await browser.newContext({ viewport: { width: 640, height: 400 }, ignoreHTTPSErrors: true });
context.setDefaultTimeout(HANG_MS);
const page = await context.newPage();
let machine = await Machine.boot();

after(async () => {
  await browser.close();
  await stopAll();
});

/** Runs a script of the app, and answers its questions. @type {(words: string, answers?: string[]) => ReturnType<typeof bash>} */
function npmRun(words, answers = []) {
  const env = { ...process.env, ANSWERS: answers.join('\n'), npm_config_update_notifier: 'false' };
  return bash(`exec npm run ${words} < <(printf %s "$ANSWERS")`, { cwd: APP, env });
}

const read = (/** @type {string} */ path) => readFileSync(join(APP, path), 'utf8');

/** Returns a function that undoes the change. @type {(path: string, change: (text: string) => string) => () => void} */
function edit(path, change) {
  const text = read(path);
  writeFileSync(join(APP, path), change(text));
  return () => writeFileSync(join(APP, path), text);
}

const configure = (/** @type {object} */ settings) =>
  edit('deploy.json', text => JSON.stringify({ ...JSON.parse(text), ...settings }));

/** Packs the package again, with other fields, and with a compression that an emulated machine undoes quickly. */
function pack(/** @type {string} */ name, /** @type {Record<string, string>} */ fields, { hasFiles = true } = {}) {
  const root = join(WORK, name);
  if (hasFiles) execFileSync('cp', ['-al', join(WORK, 'package'), root]);
  cpSync(join(WORK, 'package/DEBIAN/control'), join(root, 'DEBIAN/control.new'));
  let control = readFileSync(join(root, 'DEBIAN/control.new'), 'utf8');
  for (const [field, value] of Object.entries(fields)) {
    control = control.replace(new RegExp(`^${field}: .*`, 'm'), `${field}: ${value}`);
  }
  writeFileSync(join(root, 'DEBIAN/control.new'), control);
  execFileSync('mv', [join(root, 'DEBIAN/control.new'), join(root, 'DEBIAN/control')]);
  execFileSync('dpkg-deb', ['-Zzstd', '-z1', '--build', root, `${root}.deb`]);
  return `${root}.deb`;
}

/** The files that a deploy could change, with their times. */
const footprint = () =>
  machine.run(`find /etc /srv /var/lib/dpkg/status /var/lib/vivarium-deploy -printf '%p %T@\\n' 2>&1 | md5sum || true`);

/** @type {(words: string, message: RegExp) => Promise<void>} */
async function refuses(words, message) {
  const before = await footprint();
  assert.match(await npmRun(words).ends(1), message);
  assert.equal(await footprint(), before);
}

const processOf = (/** @type {string} */ unit) => machine.run(`systemctl show --value --property MainPID ${unit}`);
const admin = (/** @type {string} */ words) =>
  machine.run(`vivarium ${words} --key-file /var/lib/vivarium-keys/admin-key`);
const ticks = async () => JSON.parse(await admin(`query '{ ticks { totalCount } }'`)).ticks.totalCount;

async function signIn() {
  const earlier = mails.length;
  await page.goto('https://app.local');
  await askForMail(page, 'cy@example.com');
  const mail = await until('a mail', () => mails[earlier]);
  assert.deepEqual([mail.from, mail.to], [SENDER, 'cy@example.com']);
  await enterCode(page, /code is (\d+)/.exec(mail.text)?.[1] ?? assert.fail(mail.text));
  await page.getByLabel('New task').waitFor();
}

test('a dry run asks its questions, prints its steps, and changes nothing', async () => {
  const before = await footprint();
  const answers = ['server', 'elsewhere.local', `http://127.0.0.1:${MAIL_PORT}/emails`, SENDER, pack('first', {})];
  const printed = await npmRun('deploy -- --dry-run', answers).ends();
  assert.match(printed, /==> Install Caddy\n==> Install Vivarium .*reverse_proxy.*==> Switch the pages/s);
  assert.match(
    printed,
    /Warning: elsewhere\.local points to 127\.0\.0\.2.*\nWarning: db\.elsewhere\.local has no address/,
  );
  assert.equal(await footprint(), before);

  // An emulated machine runs a debug build far too slowly for the usual time limits.
  const limits = { timeout_ms: HANG_MS, function_time_ms: 30_000 };
  configure({ domain: 'app.local', databaseDomain: 'db.app.local', config: { limits } });
});

test("it stops before any change if the package does not fit, or if a file is somebody else's", async () => {
  const withoutFiles = { hasFiles: false };
  const undo = configure({ package: pack('arm', { Architecture: 'arm64' }, withoutFiles) });
  await refuses('deploy', /The package is for arm64, but the host is amd64/);
  configure({ package: pack('modern', { Depends: 'libc6 (>= 99)' }, withoutFiles) });
  await refuses('deploy', /The package needs libc6 \(>= 99\)/);
  undo();

  await machine.run('mkdir /etc/vivarium && echo mine > /etc/vivarium/config.toml');
  await refuses('deploy', /A deploy did not write \/etc\/vivarium\/config\.toml/);
  await machine.run('rm -r /etc/vivarium');
});

test('the first deploy goes on after it was killed in each of its steps', async t => {
  mkdirSync(join(APP, 'public'));
  writeFileSync(join(APP, 'public', PUBLIC_FILE), 'public');
  const interrupted = new Set();
  for (let last = ''; !last.startsWith('Check the nightly backup');) {
    const deploy = npmRun('deploy', [SECRET]);
    const newSteps = () => (deploy.output.match(/(?<=^==> ).*(?=\n)/gm) ?? []).filter(step => !interrupted.has(step));
    last = await untilDeployed('a new step', () => newSteps()[0] ?? (deploy.assertRuns() && ''));
    // Waits until the step has begun on the host. Wherever the kill lands, the next run must succeed.
    await machine.run('for _ in {1..20}; do flock --nonblock /run/vivarium-deploy.lock sleep 0.1 || break; done');
    await deploy.stop('SIGKILL');
    assert.ok(!deploy.output.includes('k3y'));
    interrupted.add(last);
  }
  t.diagnostic(`killed in: ${[...interrupted].join('; ')}`);

  const printed = await npmRun('deploy').ends();
  assert.match(printed, /The app is at https:\/\/app\.local\n$/);
  assert.doesNotMatch(printed, /warning/i);
  assert.match(await machine.run('ls /var/lib/vivarium-backups/'), /\.backup$/);
});

test('a user signs in with a mailed code, and texts have stayed texts', async () => {
  await signIn();
  await add(page, 'First');
  await shows(page, ['First']);
  await screenshot(page, 'deployed');

  const get = (/** @type {string} */ path) => fetch(`https://app.local/${path}`);
  assert.equal(await (await get(encodeURIComponent(PUBLIC_FILE))).text(), 'public');
  assert.equal((await get('some/page')).headers.get('cache-control'), 'no-cache');
  assert.equal((await get('assets/missing.js')).status, 404);
  assert.equal((await fetch('http://app.local', { redirect: 'manual' })).headers.get('location'), 'https://app.local/');
  assert.equal((await fetch('https://db.app.local/admin/export?collection=User')).status, 401);

  const traces = `test ! -e /injected; journalctl | grep -c k3y || true; grep -rl k3y /etc/{vivarium,caddy,systemd} /srv /var/log`;
  assert.equal(await machine.run(traces), '0\n/etc/vivarium/secrets/mail');
  assert.equal(await machine.run('stat -c %a /etc/vivarium/{secrets/mail,backup-key}'), '600\n600');
  assert.ok(!read('deploy.json').includes('k3y'));
});

test('another app neither takes the host, nor fetches its data', async () => {
  const undo = configure({ domain: 'elsewhere.local' });
  for (const command of ['deploy', 'backup']) await refuses(command, /The host serves app\.local/);
  undo();
});

test('a change is deployed under an open page, which keeps its script, and nothing restarts', async () => {
  const script = await page.evaluate(() => document.scripts[0].src);
  const code = await (await fetch(script)).text();
  const process = await processOf('vivarium');
  edit('src/Tasks.tsx', text => text.replace('New task', 'New task to do'));
  const schedule =
    'extend schema @schedule(run: "tick", every: "PT20S")\ntype Tick @collection { id: ID! note: String }\n';
  appendFileSync(join(APP, SCHEMA), schedule);
  const tick = `export const tick: Functions['tick'] = async (_, tx) => {
    await tx.admin('mutation { createTick(data: { note: "tick" }) { tick { id } } }');
  };\n`;
  appendFileSync(join(APP, 'vivarium/functions.ts'), tick);

  assert.match(await npmRun('deploy').ends(), /The plan of the schema:.*Tick +Adds the collection.*==> Switch/s);
  assert.equal(await (await fetch(script)).text(), code);
  assert.equal(await processOf('vivarium'), process);
  await add(page, 'Second');
  await shows(page, ['Second', 'First']);
  await page.reload();
  await page.getByLabel('New task to do').waitFor();
  await until('a run of the schedule', ticks);
});

test('a migration is deployed under an open page, after a backup', async () => {
  edit(SCHEMA, text => text.replace('  deletedAt: DateTime\n', '$&  letters: Int @readOnly\n'));
  const folder = join(APP, 'vivarium/migrations/0001-letters');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'schema.graphql'), read(SCHEMA));
  const update = 'mutation ($id: ID!, $n: Int) { updateTask(by: { id: $id }, data: { letters: $n }) { __typename } }';
  const code = `export const Task = async ({ id, text }, tx) => { await tx.admin('${update}', { id, n: text.length }); };`;
  writeFileSync(join(folder, 'migrate.js'), code);
  appendFileSync(join(APP, SCHEMA), 'extend schema @migrated(to: "0001-letters")\n');

  assert.match(await npmRun('deploy').ends(), /migrate +0001-letters.*breaks none.*==> Back up, and run.*==> Switch/s);
  const { tasks } = JSON.parse(
    await admin(`query '{ tasks(first: 9, orderBy: { createdAt: ASC }) { nodes { letters } } }'`),
  );
  assert.deepEqual(tasks.nodes, [{ letters: 5 }, { letters: 6 }]);
  assert.match(await machine.run('ls /var/lib/vivarium-deploy/before-migration'), /\.backup$/);

  // The box changes only once the page has stored the mutation.
  for (const checked of [true, false]) {
    await page.getByRole('checkbox', { name: 'First' }).press('Space');
    await page.getByRole('checkbox', { name: 'First', checked }).waitFor();
    await shows(page, ['Second', 'First']);
    const done = JSON.parse(await admin(`query '{ tasks(where: { done: { eq: true } }) { totalCount } }'`));
    assert.equal(done.tasks.totalCount, Number(checked));
  }
});

test('a breaking change needs --accept, and stops an upgrade too, which begins with a backup', async () => {
  edit(SCHEMA, text => text.replace('note: String }', 'text: String }'));
  edit('vivarium/functions.ts', text => text.replace('note:', 'text:'));
  const older = JSON.parse(read('deploy.json')).package;
  configure({ package: pack('newer', { Version: '99.0.0' }) });
  await refuses('deploy', /BREAKING +Tick\.note.*Nothing was changed.*npm run deploy -- --accept Tick\.note/s);

  const process = await processOf('vivarium');
  assert.match(await npmRun('deploy -- --accept Tick.note').ends(), /==> Back up .*==> Install Vivarium 99\.0\.0/s);
  assert.equal(await machine.run(`dpkg-query --show --showformat '\${Version}' vivarium`), '99.0.0');
  assert.notEqual(await processOf('vivarium'), process);
  assert.match(await machine.run('ls /var/lib/vivarium-deploy/before-upgrade'), /\.backup$/);

  const undo = configure({ package: older });
  await refuses('deploy', /the host has the newer 99\.0\.0/);
  undo();
});

test('an invalid setting fails the start, is an error in the journal, and gives way to the earlier settings', async () => {
  const undo = configure({ config: { no_such_setting: 1 } });
  const printed = await npmRun('deploy -- --secret mail', ['Bearer other']).ends(1);
  assert.match(printed, /The replaced secret stays in.*no_such_setting.*It runs again with the earlier ones/s);
  undo();
  assert.equal(await machine.run('cat /etc/vivarium/secrets/mail'), SECRET);
  const errors = await machine.run('journalctl --unit vivarium --priority err --output cat');
  assert.match(errors, /^error: .*no_such_setting/ms);
  assert.doesNotMatch(errors, /INFO/);
  assert.equal((await fetch('https://db.app.local/health/ready')).status, 200);
});

test('the app comes back after a reboot, under the open page', async () => {
  await machine.reboot();
  await add(page, 'Third');
  await shows(page, ['Third', 'Second', 'First']);
  await machine.run('systemctl is-active vivarium-backup.timer');
});

test('a backup is fetched and checked, also a second time', async () => {
  await click(page, 'Sign out');
  await page.getByLabel('Email').waitFor();
  await npmRun('backup').ends();

  // The next backup will be three days old when it is restored.
  const before = await ticks();
  await machine.run(`systemctl stop vivarium; date --set '3 days ago'; systemctl start vivarium`);
  assert.ok((await ticks()) >= before);
  await npmRun('backup').ends();
  const names = readdirSync(join(APP, 'backups'));
  assert.deepEqual(
    names.map(name => name.replace(/\d+T\d+Z/, 'TIME')),
    ['.gitignore', 'vivarium-TIME.backup', 'vivarium-TIME.backup'],
  );
  assert.equal(statSync(join(APP, 'backups', names[1])).mode & 0o777, 0o600);
});

test('after the loss of the machine, one command brings the app back on a new one', async t => {
  await machine.lose();
  machine = await Machine.boot();
  const backup = `backups/${readdirSync(join(APP, 'backups')).at(-1)}`;
  await refuses('restore -- backups/missing.backup', /There is no backup backups\/missing\.backup.*Choose one/s);
  writeFileSync(join(APP, 'short.backup'), readFileSync(join(APP, backup)).subarray(0, -100));
  await refuses('restore -- short.backup', /short\.backup is not an intact backup/);

  const ownSite = 'http://elsewhere.local {\n\trespond mine\n}';
  await machine.run(`mkdir /etc/caddy && echo '${ownSite}' > /etc/caddy/Caddyfile`);
  const began = Date.now();
  assert.match(await npmRun(`restore -- ${backup}`, [SECRET]).ends(), /Confirmed the clock.*The app is at/s);
  t.diagnostic(`from a new machine to the restored app: ${(Date.now() - began) / 1000} s`);
  assert.equal(await machine.run('cat /etc/caddy/Caddyfile'), `${ownSite}\n\nimport /etc/caddy/vivarium.caddy`);

  await signIn();
  await shows(page, ['Third', 'Second', 'First']);
  const restored = await ticks();
  await until('a run of the schedule', async () => (await ticks()) > restored);
});

test("the host's own nightly backup undoes a mistake, but no erasure", async () => {
  const second = '{ tasks(first: 1, where: { text: { eq: "Second" } }) { nodes { id } } }';
  const { tasks } = JSON.parse(await admin(`query '${second}'`));
  await admin(`erase Task ${tasks.nodes[0].id}`);
  await admin(`query 'mutation { deleteTasks(where: { done: { eq: false } }) { affectedCount } }'`);
  await shows(page, []);
  await click(page, 'Sign out');
  await page.getByLabel('Email').waitFor();

  await machine.run('touch /var/lib/vivarium-deploy/restoring');
  await refuses('deploy', /A restore did not finish/);

  const nightly = /host:\S+/.exec(await npmRun('restore').ends(1))?.[0];
  assert.match(await npmRun(`restore -- ${nightly}`).ends(), /The replaced data stays in/);
  await signIn();
  await shows(page, ['Third', 'First']);
  await machine.run('systemctl start vivarium-backup');
});
