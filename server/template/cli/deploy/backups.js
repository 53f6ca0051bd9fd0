// Fetches a backup into backups/, and finds the one that a restore names.
//
// A file in backups/ has its final name only after it has been restored and checked on this machine.

import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Host } from './host.js';
import { Failure, requireVivarium, run } from './programs.js';
import { loadSettings } from './settings.js';

const FOLDER = 'backups';
/** With this prefix, a path names a backup on the host. */
export const ON_HOST = 'host:';

export async function fetchBackup() {
  const settings = await loadSettings();
  await requireVivarium();
  mkdirSync(FOLDER, { recursive: true, mode: 0o700 });
  // A backup has all data and keys.
  if (!existsSync(join(FOLDER, '.gitignore'))) writeFileSync(join(FOLDER, '.gitignore'), '*\n');

  const path = join(FOLDER, `vivarium-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.backup`);
  const work = mkdtempSync(join(FOLDER, 'unchecked-'));
  const fetched = join(work, 'backup');
  const output = openSync(fetched, 'wx', 0o600);
  try {
    await Host.use(settings.host, async host => {
      await host.step('print_backup', [settings.domain], { output });
    });
    fsyncSync(output);

    // The cause of a failed check may be on this machine, such as a full disk.
    const unchecked = `${path}.unchecked`;
    renameSync(fetched, unchecked);
    const failure = `The backup did not pass its check. It stays in ${unchecked}.`;
    await run('vivarium', ['restore', unchecked, '--data', join(work, 'data'), '--quiet'], { failure });
    await run('vivarium', ['check', '--data', join(work, 'data')], { failure, output: 'inherit' });
    renameSync(unchecked, path);
  } finally {
    closeSync(output);
    rmSync(work, { recursive: true });
  }
  console.log(`\nThe backup is verified. To restore it, run: npm run restore -- ${path}`);
}

/** The paths of the checked backups on this machine, the oldest first. */
export function fetchedBackups() {
  const names = existsSync(FOLDER) ? readdirSync(FOLDER).filter(name => name.endsWith('.backup')) : [];
  return names.sort().map(name => join(FOLDER, name));
}

/**
 * Fails unless the backup exists and is intact. No backup is the default: on a new host, the newest would be empty.
 * @param {string} backup
 * @param {Host} host
 * @returns {Promise<{ bytes: number, version: string }>}
 */
export async function verifyBackup(backup, host) {
  const paths = (await host.step('list_backups')).split('\n').filter(Boolean);
  const onHost = paths.map(path => ON_HOST + path);
  if (onHost.includes(backup)) {
    return JSON.parse(await host.step('verify_backup', [backup.slice(ON_HOST.length)]));
  } else if (existsSync(backup)) {
    const failure = `${backup} is not an intact backup. Nothing was changed.`;
    return JSON.parse(await run('vivarium', ['backup', 'verify', '--json', '--', backup], { failure }));
  } else {
    const commands = [...fetchedBackups(), ...onHost].map(each => `\n  npm run restore -- ${each}`);
    const problem = backup ? `There is no backup ${backup}.` : 'Specify the backup to restore.';
    const choice =
      commands.length > 0 ? `Choose one:\n${commands.join('')}` : `Neither ${FOLDER}/ nor the host has one.`;
    throw new Failure(`${problem} Nothing was changed. ${choice}`);
  }
}
