// The parts of `npm run deploy` that need no host. deploy/ has the tests with one.

import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { Command, startServer, stopAll } from '../../../tools/harness/process.mjs';
import { filesOf } from '../../template/cli/deploy/files.js';
import { recipientOf } from '../../template/cli/deploy/settings.js';
import { bash, codeBlocks } from './shell.js';

const BINARY = process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh');
const SCRIPTS = new URL('../../template/cli/deploy/', import.meta.url);
const PAGE = new URL('../../../docs/operating/deploying-an-app.md', import.meta.url);
const SETTINGS = {
  host: 'root@203.0.113.7',
  domain: 'app.example.com',
  databaseDomain: 'db.app.example.com',
  mailUrl: 'https://api.resend.com/emails',
  mailUser: '',
  mailFrom: 'hello@example.com',
  package: 'vivarium.deb',
};

const folder = mkdtempSync(join(tmpdir(), 'vivarium-deploy-'));
const saved = join(folder, 'deploy.json');

after(async () => {
  await stopAll();
  rmSync(folder, { recursive: true });
});

/** Runs the questions alone, which connects to nothing. */
function answer(/** @type {string[]} */ ...answers) {
  const script = `(await import(${JSON.stringify(new URL('settings.js', SCRIPTS))})).loadSettings()`;
  const env = { PATH: process.env.PATH, ANSWERS: answers.join('\n'), SCRIPT: script };
  return bash('node --input-type module --eval "await $SCRIPT" < <(printf %s "$ANSWERS")', { cwd: folder, env });
}

test('each question is asked once, also if the first run ends among them', async () => {
  assert.match(await answer(SETTINGS.host, SETTINGS.domain).ends(1), /The question got no answer/);
  await answer(SETTINGS.mailUrl, SETTINGS.mailFrom, SETTINGS.package).ends();
  assert.deepEqual(JSON.parse(readFileSync(saved, 'utf8')), SETTINGS);
  assert.equal(await answer().ends(), '');
});

test('a setting that would become syntax, or that holds a password, is refused', async () => {
  const wrong = {
    host: '-v',
    domain: 'app.example.com {',
    mailUrl: 'smtps://ada:password@smtp.example.com',
    secrets: ['../name'],
    domian: 'app.example.com',
  };
  for (const [name, value] of Object.entries(wrong)) {
    writeFileSync(saved, JSON.stringify({ ...SETTINGS, [name]: value }));
    assert.match(await answer().ends(1), new RegExp(`^Failure.*"${name}"`, 'm'));
  }
  rmSync(saved);
  await answer(SETTINGS.host, SETTINGS.domain, wrong.mailUrl).ends(1);
  assert.ok(existsSync(saved) && !readFileSync(saved, 'utf8').includes('password'));
});

/** Asks for one secret, and prints it as JSON. */
function answerSecret(/** @type {string} */ name, /** @type {string} */ answers) {
  const script = `const { askForSecrets, loadSettings } = await import(${JSON.stringify(new URL('settings.js', SCRIPTS))});
    console.log(JSON.stringify([...(await askForSecrets(['${name}'], await loadSettings())).values()]))`;
  const env = { PATH: process.env.PATH, ANSWERS: answers, SCRIPT: script };
  return bash('node --input-type module --eval "$SCRIPT" < <(printf %s "$ANSWERS")', { cwd: folder, env });
}

test('a secret of several lines is read from its file, and is never cut', async () => {
  writeFileSync(saved, JSON.stringify(SETTINGS));
  assert.match(await answerSecret('keys', 'first\nsecond\n').ends(1), /An answer has several lines/);
  writeFileSync(join(folder, 'keys'), 'first\nsecond\n');
  assert.match(await answerSecret('keys', 'file:keys\n\n').ends(), /^\["first\\nsecond"\]$/m);
});

test("a token that is the mail service's user too leaves the file", async () => {
  writeFileSync(saved, JSON.stringify({ ...SETTINGS, mailUrl: 'smtp://smtp.example.com', mailUser: 't0ken' }));
  assert.match(await answerSecret('mail', 't0ken').ends(1), /The user is also the password/);
  assert.doesNotMatch(readFileSync(saved, 'utf8'), /t0ken/);
});

test('the secret of the mail service is for one service and one user', () => {
  const changes = [{}, { mailUrl: 'https://mail.example.com/emails' }, { mailUser: 'ada' }];
  assert.equal(new Set(changes.map(change => recipientOf('mail', { ...SETTINGS, ...change }))).size, changes.length);
});

test('the manual shows the files that a deploy writes, and Caddy reads its own', async () => {
  const shown = codeBlocks(readFileSync(PAGE, 'utf8')).filter(({ words }) => words[1] === 'file');
  const files = filesOf(SETTINGS);
  assert.deepEqual(
    shown.map(({ words, text }) => [words[2], text]),
    files.map(({ path, text }) => [path, text.slice(text.indexOf('\n') + 1)]),
  );
  writeFileSync(join(folder, 'Caddyfile'), files[2].text);
  await new Command('caddy', ['adapt', '--config', 'Caddyfile'], { cwd: folder }).ends();
});

test("the server starts with the settings for SMTP, and the author's texts reach its functions", async () => {
  const text = `"Ada's" \\ $(id) \n\t\x7f\x01 é 🌿 # [table]`;
  const config = { functions: { env: { [text]: text } }, auth: { admin_key_file: join(folder, 'key') } };
  const [file] = filesOf({ ...SETTINGS, mailUrl: 'smtp://127.0.0.1:1025', mailUser: 'ada', config });
  writeFileSync(join(folder, 'config.toml'), file.text.replace('/run/credentials/vivarium.service', folder));
  writeFileSync(join(folder, 'mail'), 'password');
  writeFileSync(join(folder, 'schema.graphql'), 'type Query { env: String! @function(role: "user") }');
  writeFileSync(join(folder, 'functions.js'), 'export const env = (_, tx) => JSON.stringify(tx.env);');

  const words = 'serve --data data --config config.toml --schema schema.graphql --functions functions.js'.split(' ');
  const url = await startServer(BINARY, words, { cwd: folder, env: {} }).listens();
  const query = ['query', '--url', url, '--key-file', 'key', '{ env }'];
  const data = JSON.parse(await new Command(BINARY, query, { cwd: folder, env: {} }).ends());
  assert.deepEqual(JSON.parse(data.env), {
    SITE: 'https://app.example.com',
    MAIL_FROM: SETTINGS.mailFrom,
    [text]: text,
  });
});
