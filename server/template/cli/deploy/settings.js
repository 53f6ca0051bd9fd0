// deploy.json, and the questions that fill it. The file holds no secret, and belongs into the repository.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { Failure } from './programs.js';

/**
 * @typedef {object} Settings
 * @property {string} host the destination of ssh
 * @property {string} domain the name of the pages
 * @property {string} databaseDomain
 * @property {string} mailUrl
 * @property {string} mailUser empty for an HTTP API, and for a mail server without a password
 * @property {string} mailFrom
 * @property {string} package the path of the .deb
 * @property {string[]} [secrets] the names of further secrets
 * @property {Record<string, unknown>} [config] further settings of the server's config.toml
 */

/**
 * @typedef {object} Question
 * @property {string} text
 * @property {RegExp} form
 * @property {(settings: Settings) => string | undefined} [known] the answer, if it follows from earlier ones
 */

const FILE = 'deploy.json';
const DOMAIN = /^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z]([a-z0-9-]*[a-z0-9])?$/;
/** An answer with this prefix names the file that has the secret. */
const FROM_FILE = 'file:';
const SECRET_NAME = /^\w[\w.-]*$/;

/** @type {Record<Exclude<keyof Settings, 'secrets' | 'config'>, Question>} */
const QUESTIONS = {
  host: { text: 'The host for ssh, such as root@203.0.113.7', form: /^[^\s-]\S*$/ },
  domain: { text: "The app's domain, in lower case, such as app.example.com", form: DOMAIN },
  databaseDomain: {
    text: "The database's domain, in lower case, such as db.example.com",
    form: DOMAIN,
    known: ({ domain }) => `db.${domain}`,
  },
  mailUrl: {
    text: 'The email service, without a password, such as smtp://smtp.example.com or https://api.resend.com/emails',
    form: /^(smtp|http)s?:\/\/[^\s@?]+$/,
  },
  mailUser: {
    text: 'The user at the email service (it is saved, so do not enter a token), or nothing if it needs no password',
    form: /^.*$/,
    known: ({ mailUrl }) => (mailUrl.startsWith('http') ? '' : undefined),
  },
  mailFrom: { text: 'The sender of emails, such as hello@example.com', form: /^.+@.+$/ },
  package: { text: "The path of Vivarium's .deb, which `make deb` builds", form: /^.+\.deb$/ },
};

/** Reads the settings, and asks for those that the file lacks. Each answer is saved at once. */
export async function loadSettings() {
  const settings = readFile();
  for (const [key, { text, form, known }] of Object.entries(QUESTIONS)) {
    const name = /** @type {keyof typeof QUESTIONS} */ (key);
    if (settings[name] === undefined) {
      settings[name] = known?.(settings) ?? (await ask(text, form));
      writeFile(settings);
    }
    if (typeof settings[name] !== 'string' || !form.test(settings[name])) {
      throw new Failure(`"${name}" in ${FILE} is not valid. ${text}.`);
    }
  }

  const { secrets = [], config = {} } = settings;
  if (settings.domain === settings.databaseDomain) throw new Failure(`The two domains in ${FILE} must differ.`);
  if (!isTable(config)) throw new Failure(`"config" in ${FILE} must be an object.`);
  if (!Array.isArray(secrets) || !secrets.every(name => typeof name === 'string' && SECRET_NAME.test(name))) {
    throw new Failure(`"secrets" in ${FILE} must be a list of names, made of letters, digits, dots and dashes.`);
  }
  return { ...settings, package: expandHome(settings.package) };
}

/** @param {unknown} value @returns {value is Record<string, unknown>} */
export function isTable(value) {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The names of all secrets that the host needs. */
export function secretsOf(/** @type {Settings} */ { mailUrl, mailUser, secrets = [] }) {
  const hasMailSecret = mailUrl.startsWith('http') || mailUser !== '';
  return [...new Set(hasMailSecret ? ['mail', ...secrets] : secrets)];
}

/**
 * Whom a secret is for. If that changes, the secret is asked again, so that no service gets the key of another.
 * @type {(name: string, settings: Settings) => string}
 */
export function recipientOf(name, { mailUrl, mailUser }) {
  return name === 'mail' ? JSON.stringify([mailUrl.split('/')[2], mailUser]) : '';
}

/** @type {(names: string[], settings: Settings) => Promise<Map<string, string>>} */
export async function askForSecrets(names, settings) {
  const secrets = new Map();
  if (names.length === 0) return secrets;
  console.log(`Secrets stay hidden. No backup has them, so keep your own copies. For a file, enter ${FROM_FILE}PATH.`);
  for (const name of names) secrets.set(name, await askForSecret(name, settings));
  for await (const line of pipedLines ?? []) if (line.trim()) throw severalLines();

  if (secrets.has('mail') && secrets.get('mail') === settings.mailUser) {
    writeFile({ ...readFile(), mailUser: undefined });
    throw new Failure(`The user is also the password, so it was removed from ${FILE}. Use a pair that differs.`);
  }
  return secrets;
}

/** @type {(name: string, settings: Settings) => Promise<string>} */
async function askForSecret(name, { mailUrl }) {
  const ofMail = mailUrl.startsWith('http')
    ? "The email service's Authorization header, such as Bearer THE-KEY"
    : 'The password at the email service';
  process.stdout.write(`${name === 'mail' ? ofMail : `The secret ${name}`}: `);
  const answer = await readLine('', new Writable({ write: (_echo, _encoding, done) => done() }));
  if (process.stdin.isTTY) console.log();

  const secret = answer.startsWith(FROM_FILE) ? readSecret(answer.slice(FROM_FILE.length)) : answer;
  if (!secret) throw new Failure(`The secret ${name} is empty. Nothing was changed.`);
  return secret;
}

function readSecret(/** @type {string} */ path) {
  try {
    return readFileSync(expandHome(path), 'utf8').trim();
  } catch (error) {
    // The path is not printed, since it may be a part of a secret.
    const { code } = /** @type {NodeJS.ErrnoException} */ (error);
    throw new Failure(`Cannot read the file of the secret (${code}). Nothing was changed.`);
  }
}

function severalLines() {
  return new Failure(`An answer has several lines. For such a secret, enter ${FROM_FILE}PATH. Nothing was changed.`);
}

/** @type {(path: string) => string} */
const expandHome = path => path.replace(/^~\//, () => join(homedir(), '/'));

function writeFile(/** @type {object} */ settings) {
  writeFileSync(FILE, `${JSON.stringify(settings, null, 2)}\n`);
}

/** @returns {Settings} */
function readFile() {
  let settings;
  try {
    settings = existsSync(FILE) ? JSON.parse(readFileSync(FILE, 'utf8')) : {};
  } catch (error) {
    throw new Failure(`Cannot read ${FILE}: ${/** @type {Error} */ (error).message}.`);
  }
  if (!isTable(settings)) throw new Failure(`${FILE} must hold an object.`);

  const names = [...Object.keys(QUESTIONS), 'secrets', 'config'];
  const unknown = Object.keys(settings).find(name => !names.includes(name));
  if (unknown) throw new Failure(`${FILE} has the unknown setting "${unknown}". The settings: ${names.join(', ')}.`);
  return /** @type {Settings} */ (settings);
}

/** @type {(question: string, form: RegExp) => Promise<string>} */
async function ask(question, form) {
  for (;;) {
    const answer = await readLine(`${question}: `, process.stdout);
    if (form.test(answer)) return answer;
    if (!process.stdin.isTTY) throw new Failure('That answer does not have the form of the example.');
    console.log('That answer does not have the form of the example.');
  }
}

/** @type {AsyncIterableIterator<string> | undefined} A pipe may deliver all answers at once, so they have one reader. */
let pipedLines;

/** @type {(prompt: string, echo: NodeJS.WritableStream) => Promise<string>} */
async function readLine(prompt, echo) {
  let line;
  if (process.stdin.isTTY) {
    // Between questions the terminal stays free, because ssh may ask its own.
    const terminal = createInterface({ input: process.stdin, output: echo, prompt, terminal: true });
    let entered = 0;
    terminal.on('line', text => {
      if (text.trim()) entered++;
    });
    terminal.prompt();
    line = await terminal[Symbol.asyncIterator]().next();
    terminal.close();
    // A pasted text arrives at once.
    if (entered > 1 || terminal.line.trim()) throw severalLines();
  } else {
    console.log(prompt);
    pipedLines ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    line = await pipedLines.next();
  }
  if (line.done) throw new Failure('The question got no answer. Nothing was changed on the host.');
  return line.value.trim();
}
