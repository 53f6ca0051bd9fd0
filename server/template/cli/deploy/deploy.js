// A deploy, and a restore, which is a deploy that also replaces the data.
//
// 1. Inspect the host, build the pages, show the plan of the schema, and check it against the pages that can still be open.
//    Up to here nothing on the host changes.
// 2. Install the packages, and write the secrets and the files that differ. An upgrade begins with a backup.
// 3. Start what has changed. A restore first replaces the data, and only then installs an earlier release.
// 4. Apply the schema and the functions, after a backup if a migration is pending. Resume what a restore has paused, and
//    switch the pages in one rename.
// 5. Request the app from this machine, and check that the email service accepts the host.
//
// Each run derives its steps from what the host has, so the next run completes one that failed or was interrupted.

import { randomUUID } from 'node:crypto';
import {
  createReadStream,
  existsSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fetchedBackups, ON_HOST, verifyBackup } from './backups.js';
import { filesOf } from './files.js';
import { Host } from './host.js';
import { checkOpenPages, saveOperations } from './open-pages.js';
import { checkNames, ID_FILE, requestApp } from './outside.js';
import { Failure, requireVivarium, run } from './programs.js';
import { askForSecrets, loadSettings, recipientOf, secretsOf } from './settings.js';

/** @typedef {import('./settings.js').Settings} Settings */
/** @typedef {{ accepted: string[], renewedSecrets: string[], isDryRun: boolean, mayBreakPages?: boolean, backup?: string, skipsErasures?: boolean }} Options */
/** @typedef {{ title: string, details?: string, run: () => Promise<unknown> }} Step */
/** @typedef {{ coordinate: string, description: string, safety: 'SAFE' | 'ACCESS' | 'NEEDS_BACKFILL' | 'MIGRATE' | 'BREAKING' }} Change */

/** A package begins with its description, which is far shorter than this. */
const PACKAGE_HEAD_BYTES = 256 * 1024;
/** A restore trusts the host's clock, by which data expires, only if this machine's clock agrees with it. */
const CLOCK_DIFFERENCE_MS_MAX = 10 * 60 * 1000;
const EMAIL_STEP = 'Check that the email service accepts the host';
const SAFETY_LABELS = {
  SAFE: 'safe',
  ACCESS: 'access',
  NEEDS_BACKFILL: 'backfill',
  MIGRATE: 'migrate',
  BREAKING: 'BREAKING',
};

/** @type {(change: { safety: string }) => boolean} */
const isWarning = ({ safety }) => safety === 'WARNING';

/** @param {Options} options */
export async function deploy(options) {
  const settings = await loadSettings();
  const unknown = options.renewedSecrets.find(name => !secretsOf(settings).includes(name));
  if (unknown !== undefined) throw new Failure(`The app has no secret ${unknown}. Add it to "secrets" in deploy.json.`);
  await requireVivarium();
  await Host.use(settings.host, host => new Deployment(settings, options, host).run());
}

class Deployment {
  #settings;
  #options;
  #host;
  #files;
  /** @type {Map<string, string>} What `inspect` of server.sh has found. */
  #facts = new Map();
  /** @type {Map<string, string>} */
  #secrets = new Map();
  /** @type {Change[] | undefined} */
  #shownPlan;
  #hasRestored = false;
  /** It is served with the pages, and tells this host from one that the names pointed to before. */
  #id = randomUUID();

  /** @param {Settings} settings @param {Options} options @param {Host} host */
  constructor(settings, options, host) {
    this.#settings = settings;
    this.#options = options;
    this.#host = host;
    this.#files = filesOf(settings);
  }

  async run() {
    try {
      await this.#run();
    } catch (error) {
      if (!(error instanceof Failure && this.#hasRestored)) throw error;
      const advice = 'But the data is restored, so run `npm run deploy`: another restore would undo new writes.';
      const pause = 'Jobs and sign-in emails stay paused until the schema and the functions are applied.';
      throw new Failure(`${error.message}\n${advice}\n${pause}`);
    }
  }

  async #run() {
    const { domain, databaseDomain, host } = this.#settings;
    const { backup, isDryRun } = this.#options;
    await this.#inspect();
    if (backup !== undefined) {
      const { bytes, version } = await verifyBackup(backup, this.#host);
      await this.#host.step('check_room_for_restore', [String(bytes), version, ...this.#wordsOfRestore(backup)]);
    }
    const addresses = this.#facts.get('addresses')?.split(' ').filter(Boolean) ?? [];
    const areNamesRight = await checkNames(this.#settings, [await this.#host.address(), ...addresses]);
    if (!isDryRun) this.#secrets = await askForSecrets(this.#neededSecrets(), this.#settings);

    using folder = mkdtempDisposableSync(join(tmpdir(), 'vivarium-deploy-'));
    const applied = backup === undefined ? await this.#fetchSchema(folder.path) : undefined;
    // With the host's schema, the checks of the build accept every change that only closes access.
    const env = {
      VITE_VIVARIUM_URL: `https://${databaseDomain}`,
      ...(applied && { VIVARIUM_APPLIED_SCHEMA: applied }),
    };
    await run('npm', ['run', 'build'], { env, output: 'inherit', failure: 'The build failed. Nothing was changed.' });
    if (!existsSync('dist/index.html')) throw new Failure('The build wrote no dist/index.html. Nothing was changed.');
    const operations = await saveOperations(folder.path);
    if (backup === undefined) await this.#review(folder.path, applied);
    else console.log('A restore does not check the operations of open pages.');

    if (isDryRun) console.log(`\nThis is a dry run. These steps would run on ${host}:`);
    for (const step of [...this.#setupSteps(), ...this.#releaseSteps(operations)]) {
      console.log(`==> ${step.title}`);
      if (!isDryRun) await step.run();
      else if (step.details) console.log(step.details.replace(/^(?=.)/gm, '    '));
    }
    if (isDryRun) return console.log(`==> ${EMAIL_STEP}`);

    await requestApp(this.#settings, { areNamesRight, id: this.#id });
    if (backup === undefined && !this.#facts.has('data') && fetchedBackups().length > 0) {
      console.warn('Warning: The database on this host is new and empty. To restore a backup, run: npm run restore');
    }
    console.log(`==> ${EMAIL_STEP}`);
    await this.#host.step('check_email', [this.#settings.mailFrom]);
    console.log(`\nThe app is at https://${domain}`);
  }

  async #inspect() {
    const path = this.#settings.package;
    const hasPackage = existsSync(path) && statSync(path).isFile();
    const input = hasPackage ? createReadStream(path, { end: PACKAGE_HEAD_BYTES }) : [];
    const paths = this.#files.map(file => file.path);
    const command = this.#options.backup === undefined ? 'deploy' : 'restore';
    const printed = await this.#host.step('inspect', [command, this.#settings.domain, ...paths], { input });
    for (const [, name = '', value = ''] of printed.matchAll(/^(\S+) ?(.*)$/gm)) this.#facts.set(name, value);

    if (!hasPackage) {
      const installed = this.#facts.get('installed');
      if (!installed) throw new Failure(`There is no package ${path}. Correct "package" in deploy.json.`);
      console.warn(`Warning: There is no package ${path}, so the host keeps Vivarium ${installed}.`);
    }
    const clockDifferenceMs = Math.abs(Number(this.#facts.get('time')) * 1000 - Date.now());
    if (this.#completesRestore() && clockDifferenceMs > CLOCK_DIFFERENCE_MS_MAX) {
      throw new Failure('The clocks of the host and of this machine differ. Correct them. Nothing was changed.');
    }
  }

  /** Whether this run is a restore, or follows one that ended before it had resumed the jobs. */
  #completesRestore() {
    return this.#options.backup !== undefined || this.#facts.has('paused');
  }

  #neededSecrets() {
    const { renewedSecrets } = this.#options;
    return secretsOf(this.#settings).filter(
      name => renewedSecrets.includes(name) || this.#facts.get(`secret:${name}`) !== recipientOf(name, this.#settings),
    );
  }

  /** The path of a file with the host's schema, if it has one. @param {string} folder a temporary one */
  async #fetchSchema(folder) {
    const sdl = await this.#host.step('print_schema');
    if (!sdl.trim()) return undefined;

    const file = join(folder, 'applied.graphql');
    writeFileSync(file, sdl);
    return file;
  }

  /**
   * Shows all that needs the author's consent, and fails if any is missing.
   * @param {string} folder a temporary one
   * @param {string | undefined} applied the file with the host's schema
   */
  async #review(folder, applied) {
    const changes = this.#facts.has('running') ? await this.#earlyPlan() : undefined;
    if (changes) this.#showPlan(changes);
    const breaksPages = await checkOpenPages(this.#host, folder, applied);
    this.#requireConsent({ changes, breaksPages }, 'Nothing was changed.');
  }

  /** The installed release may not understand a schema that is written for the new one. The plan then waits for the upgrade. */
  #earlyPlan() {
    return this.#plan().catch(error => {
      if (!this.#facts.has('install')) throw error;
      console.warn('Warning: The installed release cannot plan this schema. The plan follows the upgrade.');
      return undefined;
    });
  }

  async #plan() {
    const changes = await this.#host.vivarium(['schema', 'diff', 'vivarium/'], 'The schema has no plan.');
    return /** @type {Change[]} */ (changes).filter(change => !isWarning(change));
  }

  /** @param {Change[]} changes */
  #showPlan(changes) {
    this.#shownPlan = changes;
    console.log(changes.length > 0 ? '\nThe plan of the schema:' : '\nThe schema and the functions are unchanged.');
    const width = Math.max(0, ...changes.map(change => change.coordinate.length));
    for (const { safety, coordinate, description } of changes) {
      console.log(`  ${SAFETY_LABELS[safety].padEnd(8)}  ${coordinate.padEnd(width)}  ${description}`);
    }
    console.log();
  }

  /**
   * @param {{ changes?: Change[] | undefined, breaksPages?: boolean }} effects
   * @param {string} state what the host is like if the author has not accepted them
   */
  #requireConsent({ changes = [], breaksPages }, state) {
    const { accepted, mayBreakPages } = this.#options;
    const breaking = new Set(changes.filter(change => change.safety === 'BREAKING').map(change => change.coordinate));
    const reasons = [];
    if (!breaking.isSubsetOf(new Set(accepted)))
      reasons.push('The plan loses data, or breaks clients that use what it changes.');
    if (breaksPages && !mayBreakPages) {
      reasons.push(
        'The schema breaks open pages. Keep what they use until 30 days after the deploy that replaces them.',
      );
    }
    if (reasons.length === 0) return;

    const options = [...breaking].map(coordinate => `--accept ${coordinate}`);
    if (breaksPages || mayBreakPages) options.push('--break-open-pages');
    throw new Failure(`${reasons.join(' ')} ${state}\nTo deploy anyway, run: npm run deploy -- ${options.join(' ')}`);
  }

  #setupSteps() {
    const host = this.#host;
    const { domain } = this.#settings;
    const version = this.#facts.get('install');
    const isRestore = this.#options.backup !== undefined;
    /** @type {Step[]} */
    const steps = [];
    if (!this.#facts.has('reserved')) {
      steps.push({ title: `Reserve the host for ${domain}`, run: () => host.step('reserve', [domain]) });
    }
    if (isRestore) steps.push({ title: 'Begin the restore', run: () => host.step('begin_restore') });
    if (!this.#facts.has('caddy')) steps.push({ title: 'Install Caddy', run: () => host.step('install_caddy') });
    // A restore keeps the replaced folder, which may be too damaged for a backup.
    if (version && this.#facts.has('data') && !isRestore) {
      steps.push({ title: 'Back up before the upgrade', run: () => host.step('back_up_before_upgrade') });
    }
    if (version) {
      const goesBack = isRestore && this.#facts.has('earlier') && this.#facts.has('data');
      const [step, title] = goesBack
        ? ['hold_package', `Upload Vivarium ${version}, to install it when the data is replaced`]
        : ['install_vivarium', `Install Vivarium ${version}`];
      steps.push({ title, run: () => host.step(step, [], { input: createReadStream(this.#settings.package) }) });
    }

    for (const name of this.#neededSecrets()) {
      const words = [name, recipientOf(name, this.#settings)];
      const store = () => host.step('store_secret', words, { input: [this.#secrets.get(name) ?? ''] });
      steps.push({ title: `Store the secret ${name}`, run: store });
    }
    for (const { path, text, checksum } of this.#files) {
      if (this.#facts.get(`file:${path}`) === checksum) continue;
      steps.push({ title: `Write ${path}`, details: text, run: () => host.step('write_file', [path, text]) });
    }
    return steps;
  }

  /** @param {Buffer} operations those of the new pages */
  #releaseSteps(operations) {
    const host = this.#host;
    const { backup } = this.#options;
    /** @type {Step[]} */
    const steps = [];
    if (backup !== undefined)
      steps.push({ title: `Replace the data with ${backup}`, run: () => this.#restore(backup) });
    steps.push(
      { title: 'Start Vivarium and Caddy, unless they run with these settings', run: () => host.step('start') },
      { title: 'Apply the schema and the functions', run: () => this.#applySchema() },
    );
    if (this.#completesRestore()) {
      steps.push({ title: 'Resume the jobs and expiry', run: () => host.step('resume_after_restore') });
    }
    steps.push(
      {
        title: 'Switch the pages',
        run: () => host.step('switch_pages', [], { input: builtFiles(this.#id, operations) }),
      },
      { title: 'Check the nightly backup, the jobs and expiry', run: () => host.step('check_background_work') },
    );
    return steps;
  }

  /** The arguments of the step `restore`. @param {string} backup */
  #wordsOfRestore(backup) {
    const path = backup.startsWith(ON_HOST) ? backup.slice(ON_HOST.length) : '-';
    return this.#options.skipsErasures ? [path, 'without-erasures'] : [path];
  }

  /** @param {string} backup */
  async #restore(backup) {
    const input = backup.startsWith(ON_HOST) ? [] : createReadStream(backup);
    await this.#host.step('restore', this.#wordsOfRestore(backup), { input });
    this.#hasRestored = true;
  }

  async #applySchema() {
    const state = 'The database runs, but the schema and the pages were not deployed.';
    if (!this.#shownPlan) {
      const changes = await this.#plan();
      this.#showPlan(changes);
      this.#requireConsent({ changes }, state);
    }
    const migration = this.#shownPlan?.find(change => change.safety === 'MIGRATE')?.coordinate;
    if (migration !== undefined && this.#options.backup === undefined) {
      console.log(`==> Back up, and run the migrations from ${migration}`);
      await this.#host.step('back_up_before_migration', [migration]);
    }

    const accepted = this.#options.accepted.map(coordinate => `--accept=${coordinate}`);
    const applied = await this.#host.vivarium(['schema', 'apply', 'vivarium/', ...accepted], state);
    const { changes } = /** @type {{ changes: Change[] }} */ (applied);
    for (const { description } of changes.filter(isWarning)) console.warn(description);
  }
}

/**
 * The input of `switch_pages`: the operations with their size, and then each file of dist/ with its name and its size. An empty
 * name ends the list.
 * @param {string} id
 * @param {Buffer} operations
 */
function* builtFiles(id, operations) {
  yield `${operations.length}\0`;
  yield operations;
  yield `${ID_FILE}\0${id.length}\0${id}`;
  for (const name of readdirSync('dist', { recursive: true, encoding: 'utf8' })) {
    if (!statSync(join('dist', name)).isFile()) continue;
    const bytes = readFileSync(join('dist', name));
    yield `${name}\0${bytes.length}\0`;
    yield bytes;
  }
  yield '\0';
}
