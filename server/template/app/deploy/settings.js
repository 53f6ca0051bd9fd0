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
    text: 'The mail service, without a password, such as smtps://smtp.example.com or https://api.resend.com/emails',
    form: /^(smtp|http)s?:\/\/[^\s@?]+$/,
  },
  mailUser: {
    text: 'The user at the mail service, or nothing if it needs no password',
    form: /^.*$/,
    known: ({ mailUrl }) => (mailUrl.startsWith('http') ? '' : undefined),
  },
  mailFrom: { text: 'The sender of mails, such as hello@example.com', form: /^.+@.+$/ },
  package: { text: "The path of Vivarium's .deb, which `make deb` builds", form: /^.+\.deb$/ },
};

/** Reads the settings, and asks for those that the file lacks. Each answer is saved at once. */
export async function loadSettings() {
  const settings = readFile();
  for (const [key, { text, form, known }] of Object.entries(QUESTIONS)) {
    const name = /** @type {keyof typeof QUESTIONS} */ (key);
    if (settings[name] === undefined) {
      settings[name] = known?.(settings) ?? (await ask(text, form));
      writeFileSync(FILE, `${JSON.stringify(settings, null, 2)}\n`);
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
  return { ...settings, package: settings.package.replace(/^~\//, () => join(homedir(), '/')) };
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

/** @type {(name: string, settings: Settings) => Promise<string>} */
export async function askForSecret(name, { mailUrl }) {
  const ofMail = mailUrl.startsWith('http')
    ? "The mail service's Authorization header, such as Bearer THE-KEY"
    : 'The password at the mail service';
  process.stdout.write(`${name === 'mail' ? ofMail : `The secret ${name}`} (hidden, and kept only on the host): `);
  const secret = await readLine('', new Writable({ write: (_echo, _encoding, done) => done() }));
  if (process.stdin.isTTY) console.log();
  if (!secret) throw new Failure(`The secret ${name} is empty. Nothing was changed.`);
  return secret;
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

/** @type {AsyncIterator<string> | undefined} A pipe may deliver all answers at once, so one reader serves all questions. */
let pipedLines;

/** @type {(prompt: string, echo: NodeJS.WritableStream) => Promise<string>} */
async function readLine(prompt, echo) {
  let line;
  if (process.stdin.isTTY) {
    // Between questions the terminal stays free, because ssh may ask its own.
    const terminal = createInterface({ input: process.stdin, output: echo, prompt, terminal: true });
    terminal.prompt();
    line = await terminal[Symbol.asyncIterator]().next();
    terminal.close();
  } else {
    console.log(prompt);
    pipedLines ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    line = await pipedLines.next();
  }
  if (line.done) throw new Failure('The question got no answer. Nothing was changed on the host.');
  return line.value.trim();
}
