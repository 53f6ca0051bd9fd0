// Restores and backups of `npm run deploy`, on a host that is a temporary folder.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, lstatSync, readdirSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { createServer } from 'node:http';
import { describe, test } from 'node:test';
import { Command, freeAddress, until } from '../../../tools/harness/process.mjs';
import { MockHost } from './mock-host.js';

const USERS = 'type User @collection { id: ID! name: String! }';

/** @type {(host: MockHost, name: string) => Promise<string>} */
const addUser = async (host, name) =>
  (await host.query(`mutation { createUser(data: { name: "${name}" }) { user { id } } }`)).createUser.user.id;

/** @type {(host: MockHost) => Promise<string[]>} */
async function names(host) {
  const { users } = await host.query('{ users { nodes { name } } }');
  return users.nodes.map((/** @type {{ name: string }} */ user) => user.name).sort();
}

const pauseOf = async (/** @type {MockHost} */ host) => JSON.parse(await host.admin('jobs', '--json')).paused;

// Each test has its own host, and mostly waits for its disk and its server.
describe('a host', { concurrency: 3 }, () => {
  test("a restore never runs the backup's functions, and the next deploy completes one that stopped", async t => {
    const host = await MockHost.start(t);
    const schema = `${USERS} extend schema @schedule(run: "tidy", every: "PT1S")`;
    const tidy = (/** @type {string} */ name) => `export const tidy = async (_, tx) => {
    await tx.admin('mutation { deleteUsers(where: { name: { eq: "${name}" } }) { affectedCount } }');
  };`;
    await host.apply(schema, tidy('ada'));
    await host.admin('jobs', 'pause');
    await addUser(host, 'ada');
    await addUser(host, 'spam');
    await host.backUp();

    host.writeApp(schema.replace('tidy', 'missing'), tidy('spam'));
    assert.match(await host.npmRun('restore', 'backup').ends(1), /the data is restored.*stay paused/s);
    assert.equal(await pauseOf(host), 'RESTORED');

    host.writeApp(schema);
    assert.match(await host.npmRun('deploy').ends(), /==> Apply the schema.*==> Resume the jobs/s);
    await until('a run of the schedule', async () => !(await names(host)).includes('spam'));
    assert.deepEqual(await names(host), ['ada']);

    await host.admin('jobs', 'pause');
    await host.npmRun('deploy').ends();
    assert.equal(await pauseOf(host), 'BY_ADMIN');
  });

  test("expiry resumes after the restore of an old backup, with the app's @ttl, and a deploy warns of its pause", async t => {
    const host = await MockHost.start(t, { isThreeDaysAgo: true });
    const schema = (/** @type {string} */ after) =>
      `type User @collection @ttl(field: "at", after: "${after}") { id: ID! name: String! at: DateTime! @default(now: true) }`;
    const clockJump = async () => JSON.parse(await host.admin('expiry', 'status', '--json')).clockJump;
    await host.apply(schema('P1D'));
    await addUser(host, 'ada');
    // The first round of expiry after a start records the time.
    await host.step('LD_PRELOAD=$ROOT/clock.so systemctl restart vivarium').ends();
    await host.backUp();

    await host.step('systemctl restart vivarium').ends();
    await until('the jump of the clock', clockJump);
    assert.match(await host.npmRun('deploy').ends(), /Warning: Deletion is paused/);

    host.writeApp(schema('P30D'));
    assert.doesNotMatch(await host.npmRun('restore', 'backup', '--accept', 'User').ends(), /is paused/);
    assert.equal(await clockJump(), null);
    await until('the record that the old @ttl hid', async () => (await names(host)).includes('ada'));
  });

  test('a deploy ends with an error if the email service rejects the host', async t => {
    const address = await freeAddress();
    let status = 401;
    const service = createServer((_, response) => response.writeHead(status).end());
    await once(service.listen(Number(address.split(':')[1]), '127.0.0.1').unref(), 'listening');
    const host = await MockHost.start(t, { config: `functions.destinations.mail.url = "http://${address}"` });
    host.writeApp(USERS);
    assert.match(await host.npmRun('deploy').ends(1), /==> Switch the pages.*401.*users cannot sign in/s);

    status = 422;
    assert.match(
      await host.npmRun('deploy').ends(),
      /==> Check that the email service accepts the host\n\nThe app is at/,
    );
  });

  test('a restore goes on after the loss of its connection', async t => {
    const host = await MockHost.start(t);
    await host.apply(USERS);
    await addUser(host, 'ada');
    await host.backUp();
    await addUser(host, 'bob');

    // Without a terminal, sshd closes the pipes. With one, the step also gets SIGHUP.
    const script = 'export AFTER_STOP="kill -HUP $$"; . "$ROOT/server.sh"; begin_restore; restore "$ROOT/backup"';
    const step = spawn('bash', ['--norc', '-c', script], { env: host.env });
    for (const stream of [step.stdin, step.stdout, step.stderr]) stream.destroy();
    assert.deepEqual(await once(step, 'exit'), [0, null]);
    assert.deepEqual(await names(host), ['ada']);
  });

  test('no erasure is acknowledged while a restore unpacks', async t => {
    const host = await MockHost.start(t);
    await host.apply(USERS);
    const id = await addUser(host, 'ada');
    await host.backUp();

    const eraseFirst = `vivarium() {
    if [ "$1" = restore ]; then admin erase User ${id} && echo acknowledged || echo refused; fi
    command vivarium "$@"
  }`;
    assert.match(await host.step(`${eraseFirst}; begin_restore; restore "$ROOT/backup"`).ends(), /^refused$/m);
    assert.deepEqual(await names(host), ['ada']);
  });

  test('a step that fails after it has stopped the database starts it again', async t => {
    const host = await MockHost.start(t);
    await host.apply(USERS);
    await host.backUp();
    await addUser(host, 'ada');
    host.stub('mv', '[[ $* != *-replaced-* ]] && PATH=$(getconf PATH) mv "$@"');
    await host.npmRun('restore', 'backup').ends(1);
    assert.deepEqual(await names(host), ['ada']);
  });

  for (const [name, value] of Object.entries({
    key_file: '/run/credentials/vivarium.service/master',
    key_command: `printf '%s\\n' "$(cat /run/credentials/vivarium.service/master)"`,
  })) {
    test(`a restore repeats the erasure of an encrypted record, with encryption.${name}`, async t => {
      const host = await MockHost.start(t, { config: `encryption.${name} = ${JSON.stringify(value)}` });
      await host.apply(USERS.replace('String!', 'String! @encrypted'));
      await addUser(host, 'ada');
      const erased = await addUser(host, 'bob');
      await host.backUp();
      await host.admin('erase', 'User', erased);

      // systemd removes the credentials of a stopped service.
      await host.step('systemctl stop vivarium').ends();
      await host.npmRun('restore', 'backup').ends();
      assert.deepEqual(await names(host), ['ada']);
    });
  }

  test('an erasure that cannot be repeated stops a restore, unless the author waives the erasures', async t => {
    const host = await MockHost.start(t);
    await host.apply(`${USERS} type Order @collection { id: ID! user: User! }`);
    const ids = [await addUser(host, 'ada'), await addUser(host, 'bob')];
    await host.query(`mutation { createOrder(data: { user: { connect: { id: "${ids[0]}" } } }) { order { id } } }`);
    await host.backUp();
    await host.query('mutation { deleteOrders(where: { id: { isNull: false } }) { affectedCount } }');
    for (const id of ids) await host.admin('erase', 'User', id);
    await addUser(host, 'cy');

    assert.match(await host.npmRun('restore', 'backup').ends(1), /The data was not replaced.*--without-erasures/s);
    assert.deepEqual(await names(host), ['cy']);

    await host.npmRun('restore', 'backup', '--without-erasures').ends();
    assert.deepEqual(await names(host), ['ada', 'bob']);
  });

  test('a restore that cannot read the erasures says how to waive them', async t => {
    const host = await MockHost.start(t);
    await host.apply(USERS);
    await host.backUp();
    await host.step('systemctl stop vivarium; rm $DATA/identity; mkdir $DATA/identity').ends();
    assert.match(await host.npmRun('restore', 'backup').ends(1), /The data was not replaced.*--without-erasures/s);
  });

  test('an upgrade is undone with its erasures, and the newer release stays until that is certain', async t => {
    const host = await MockHost.start(t);
    const isUndone = () => !lstatSync(host.path('bin/vivarium')).isSymbolicLink();
    await host.apply(USERS);
    await addUser(host, 'ada');
    const erased = await addUser(host, 'bob');
    await host.backUp();
    await host.admin('erase', 'User', erased);
    await addUser(host, 'cy');
    host.write('var/lib/private/vivarium/newer', '');
    host.nameEarlierPackage();

    const fromAfterUpgrade =
      'vivarium() { command vivarium "$@" && if [ $1 = restore ]; then : > $DATA-restoring/newer; fi; }';
    const restore = `${fromAfterUpgrade}; begin_restore; hold_package < "$ROOT/vivarium.deb"; restore "$ROOT/backup"`;
    assert.match(await host.step(restore).ends(1), /The data was not replaced.*from before the upgrade/s);
    assert.deepEqual([await names(host), isUndone()], [['ada', 'cy'], false]);

    assert.doesNotMatch(await host.npmRun('restore', 'backup').ends(), /are back/);
    assert.deepEqual([await names(host), isUndone()], [['ada'], true]);
  });

  test("a step deletes the copies of a killed one, and a restore warns if it has taken the database's reserve", async t => {
    const host = await MockHost.start(t, { config: 'storage.reserve_bytes = 1000000' });
    await host.apply(USERS);
    await host.backUp();
    await host.step('cp "$ROOT/backup" "$work"; trap - EXIT').ends();
    host.stub('df', 'if [[ $* == *size,* ]]; then echo 10000000 999999; else echo 999999; fi');
    assert.match(await host.npmRun('restore', 'backup').ends(), /Warning: .* rejects writes.*vivarium-replaced-/s);
    assert.deepEqual(readdirSync(host.path('var/tmp')), []);
  });

  test('a restore without room says so before it begins, and a full disk is no reason to waive the erasures', async t => {
    const host = await MockHost.start(t);
    await host.apply(USERS);
    await addUser(host, randomBytes(60_000).toString('hex'));
    const erased = await addUser(host, 'bob');
    await host.backUp();
    const spare = 'var/lib/vivarium-backups/vivarium-20200101T000000Z.backup';
    for (const name of [spare, spare.replace('2020', '2021')]) cpSync(host.path('backup'), host.path(name));
    host.write('var/lib/private/vivarium-replaced-1/FORMAT', '');

    // The upload, the snapshot of the present data and the new folder fit. A further copy for an erasure does not.
    host.stub('df', `echo ${Math.round(3.5 * statSync(host.path('backup')).size)}`);
    await host.npmRun('restore', 'backup', '--dry-run').ends();
    await host.admin('erase', 'User', erased);
    const refusal = await host.npmRun('restore', 'backup').ends(1);
    assert.match(refusal, /needs at least 1 MiB.*vivarium-20200101T000000Z\.backup.*vivarium-replaced-1/s);
    assert.doesNotMatch(refusal, /vivarium-2021|--without-erasures/);
    assert.ok(!existsSync(host.path('var/lib/vivarium-deploy/restoring')));

    const full = 'unpack() { echo "No space left on device" >&2; return 1; }';
    const failure = await host.step(`${full}; restore "$ROOT/backup"`).ends(1);
    assert.match(failure, /The data was not replaced.*vivarium-replaced-1/s);
    assert.doesNotMatch(failure, /--without-erasures/);
    assert.equal((await names(host)).length, 1);
  });

  for (const [state, change] of Object.entries({
    'is unreadable': 'echo damage > $DATA/identity',
    'does not continue the backup': 'rm -r $DATA $ADMIN_KEY; start_vivarium',
    'is missing, or has no FORMAT file': 'rm $DATA/FORMAT',
  })) {
    test(`a restore replaces data that ${state}, with a warning`, async t => {
      const host = await MockHost.start(t);
      await host.apply(USERS);
      await addUser(host, 'ada');
      await host.backUp();
      await host.step(`systemctl stop vivarium; ${change}`).ends();
      assert.match(await host.npmRun('restore', 'backup').ends(), new RegExp(`Warning: The replaced data ${state}`));
      assert.deepEqual(await names(host), ['ada']);
    });
  }

  test("backups stay out of the database's reserve, keep the newest intact one, and warn at the next deploy", async t => {
    const host = await MockHost.start(t, { config: 'storage.reserve_bytes = 1000000' });
    const folder = host.path('var/lib/vivarium-backups');
    const backups = () =>
      readdirSync(folder)
        .filter(name => name.startsWith('vivarium-'))
        .sort();
    const grow = () => addUser(host, randomBytes(60_000).toString('hex'));
    /** A disk of 10 MB, of which the reserve and the tenth take 2 MB. */
    const leaveRoom = (/** @type {number} */ bytes) =>
      host.stub(
        'df',
        `used=$(find "$ROOT/var/lib" -name '*.backup' -exec cat {} + | wc -c)
      echo 10000000 $((2000000 + ${Math.round(bytes)} - used))`,
      );
    await host.apply(USERS);
    await grow();
    await host.npmRun('deploy').ends();

    const unit = readFileSync(host.path('etc/systemd/system/vivarium-backup.service.d/deploy.conf'), 'utf8');
    const command = /^ExecStart=(.+)$/m.exec(unit)?.[1] ?? assert.fail(unit);
    const settings = { VIVARIUM_BACKUP_DIR: folder, VIVARIUM_BACKUP_KEEP: '14' };
    const env = { ...host.env, ...settings, VIVARIUM_KEY_FILE: host.path('etc/vivarium/backup-key') };
    const night = () => new Command('sh', ['-c', command], { env });

    leaveRoom(1_000_000);
    for (let count = 0; count < 3; count++) await night().ends();
    const first = backups();
    const { size } = statSync(`${folder}/${first[0]}`);
    leaveRoom(3.5 * size);
    await night().ends();
    assert.deepEqual(backups().slice(0, -1), first.slice(1));
    assert.match(await host.npmRun('deploy').ends(), /Warning: The host's disk is low on space/);

    // The data has outgrown the room, and the newest backup is damaged.
    await grow();
    await grow();
    const [spare, intact, damaged] = backups();
    truncateSync(`${folder}/${damaged}`, size - 100);
    assert.match(await night().ends(1), /enough free space for a backup/);
    assert.match(await host.step('back_up_before_upgrade').ends(1), /enough free space for a backup/);
    assert.deepEqual(backups(), [spare, intact, damaged]);

    leaveRoom(1_000_000);
    await night().ends();
    assert.ok(!existsSync(`${folder}/short-of-room`));
    leaveRoom(7 * size);
    const onAnotherDisk =
      'stat() { if [[ $* == *%d*vivarium-backups ]]; then echo other; else command stat "$@"; fi; }';
    assert.match(await host.step(`${onAnotherDisk}; back_up_before_upgrade`).ends(1), /enough free space for a backup/);
    assert.equal(backups().length, 4);
    assert.match(await host.step('back_up_before_upgrade').ends(), /was deleted early/);

    // Other files have filled a disk of 10 GB. A small backup may use the margin for growth, but not the reserve.
    const kept = backups();
    host.stub('df', 'echo 10000000000 500000');
    assert.match(await night().ends(1), /^The disk does not have enough free space for a backup/);
    assert.deepEqual(backups(), kept);
    host.stub('df', 'echo 10000000000 900000000');
    assert.match(await night().ends(), /Warning: The disk is low on space, so the backup took/);
    assert.deepEqual(backups().slice(0, -1), kept);
    assert.ok(existsSync(`${folder}/short-of-room`));
  });
});
