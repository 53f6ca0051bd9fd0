// The commands `npm run deploy`, `npm run backup` and `npm run restore`. They need only Node, ssh and the app's packages.

import { parseArgs } from 'node:util';
import { fetchBackup } from './backups.js';
import { deploy } from './deploy.js';
import { Failure } from './programs.js';

const USAGE = `Usage:
  npm run deploy [-- OPTIONS]          Put the app on the host of deploy.json. The first run asks for that host.
  npm run backup                       Take a backup, fetch it into backups/, and check it.
  npm run restore -- BACKUP [OPTIONS]  Deploy, and replace the data with a backup. The host may be a new one.

Options:
  --dry-run            Print what would be done, and change nothing on the host.
  --accept COORDINATE  Allow a breaking change of this type or field, such as Task.done. May be repeated.
  --break-open-pages   Deploy although the schema breaks pages that users can still have open.
  --secret NAME        Ask again for a secret that the host has, such as mail. May be repeated.
  --without-erasures   With restore: also bring back the records that were erased since the backup.`;

/** Unlike npm, pnpm passes the `--` on. */
const WORDS = process.argv.slice(2).filter(word => word !== '--');

function readCommandLine() {
  const options = /** @type {const} */ ({
    accept: { type: 'string', multiple: true },
    'break-open-pages': { type: 'boolean' },
    'dry-run': { type: 'boolean' },
    help: { type: 'boolean', short: 'h' },
    secret: { type: 'string', multiple: true },
    'without-erasures': { type: 'boolean' },
  });
  try {
    return parseArgs({ args: WORDS, options, allowPositionals: true });
  } catch (error) {
    throw new Failure(`${/** @type {Error} */ (error).message}\n\n${USAGE}`);
  }
}

async function main() {
  const { values, positionals } = readCommandLine();
  const [command, ...rest] = positionals;
  const options = {
    accepted: values.accept ?? [],
    mayBreakPages: values['break-open-pages'],
    renewedSecrets: values.secret ?? [],
    // Without the `--`, npm takes this option for its own, and runs the script all the same.
    isDryRun: values['dry-run'] || process.env.npm_config_dry_run === 'true',
    skipsErasures: values['without-erasures'],
  };

  if (values.help) return console.log(USAGE);
  if (command === 'deploy' && rest.length === 0 && !options.skipsErasures) return deploy(options);
  if (command === 'restore' && rest.length <= 1) return deploy({ ...options, backup: rest[0] ?? '' });
  if (command === 'backup' && WORDS.length === 1 && !options.isDryRun) return fetchBackup();
  throw new Failure(`The command does not take these arguments.\n\n${USAGE}`);
}

try {
  await main();
} catch (error) {
  if (!(error instanceof Failure)) throw error;
  console.error(`\nerror: ${error.message}`);
  process.exitCode = 1;
} finally {
  process.stdin.destroy();
}
