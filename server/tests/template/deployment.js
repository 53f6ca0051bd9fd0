// Follows the steps of docs/operating/deploying-an-app.md, with a folder and loopback in place of a machine.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { bash, codeBlocks } from './shell.js';

/** @typedef {import('../../../tools/harness/process.mjs').Command} Command */

const PAGE = new URL('../../../docs/operating/deploying-an-app.md', import.meta.url);
const UNITS = new URL('../../../deploy/systemd/', import.meta.url);
/** Both machines are this one, and its programs are installed. */
const STAND_INS = `
sudo() { "$@"; }
apt() { :; }
ssh() { shift; "$@"; }
scp() { cp "\${@#app.test:}"; }
`;

/** @param {import('node:http').Server} server */
async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return /** @type {import('node:net').AddressInfo} */ (server.address()).port;
}

/** Two ports that are free, and differ. */
export async function freePorts() {
  const servers = [createServer(), createServer()];
  const [caddy, vivarium] = await Promise.all(servers.map(listen));
  await Promise.all(servers.map(server => once(server.close(), 'close')));
  return { caddy, vivarium };
}

export class Deployment {
  /** @type {{ from: string, to: string, text: string }[]} What the mail service has accepted. */
  mails = [];
  /** @type {Map<string, Command>} */
  #services = new Map();
  #mailUrl = '';
  #root;
  #ports;
  #env;

  /**
   * @param {string} root a new folder, for the files of the server
   * @param {string} binary
   * @param {{ caddy: number, vivarium: number }} ports
   */
  constructor(root, binary, ports) {
    this.#root = root;
    this.#ports = ports;
    for (const folder of ['bin', 'home', 'etc/caddy']) mkdirSync(join(root, folder), { recursive: true });
    symlinkSync(binary, join(root, 'bin/vivarium'));
    this.#env = {
      PATH: `${root}/bin:${process.env.PATH}`,
      HOME: join(root, 'home'),
      USER: String(process.getuid?.()),
      // In place of the default address.
      VIVARIUM_LISTEN: `127.0.0.1:${ports.vivarium}`,
      VIVARIUM_URL: `http://127.0.0.1:${ports.vivarium}`,
      npm_config_offline: 'true',
      npm_config_update_notifier: 'false',
    };
  }

  /** The page's steps. The app is used between the lists, so that the backup has some of the records. */
  static steps() {
    const [deploying, backingUp, restoring] = readFileSync(PAGE, 'utf8')
      .split(/^## (?:\d\. Back up|Restoring a backup)$/m)
      .map(codeBlocks);
    return { deploying, backingUp, restoring };
  }

  async startMailService() {
    const service = createServer(async (request, response) => {
      const isAllowed = request.headers.authorization === 'Bearer THE-KEY' && request.url === '/emails';
      if (isAllowed) this.mails.push(/** @type {Deployment['mails'][0]} */ (await json(request)));
      response.writeHead(isAllowed ? 200 : 401).end('{}');
    });
    this.#mailUrl = `http://127.0.0.1:${await listen(service.unref())}`;
  }

  /**
   * Returns what the commands on the user's own machine have printed.
   * @param {ReturnType<typeof codeBlocks>} steps
   * @param {string} app the app's root
   */
  async follow(steps, app) {
    let output = '';
    for (const { words, text } of steps) {
      const [, kind, path] = words;
      if (kind === 'file') this.#save(path, this.#localised(text));
      else if (kind === 'app') output += await this.onOwnMachine(text, app).ends();
      else if (kind === 'server') await this.onServer(text);
      else assert.fail(`The page has a block that this test would skip: ${text}`);
    }
    return output;
  }

  /** @type {(script: string, cwd: string) => Command} */
  onOwnMachine(script, cwd) {
    const VIVARIUM_CA_FILE = join(this.#env.HOME, '.local/share/caddy/pki/authorities/local/root.crt');
    return bash(STAND_INS + this.#localised(script), { cwd, env: { ...this.#env, VIVARIUM_CA_FILE } });
  }

  /** @param {string} script */
  async onServer(script) {
    for (const line of script.trim().split(/(?<!\|)\n/)) {
      if (line.startsWith('sudo systemctl ')) await this.#systemctl(line.replace('sudo systemctl ', ''));
      else await bash(STAND_INS + this.#localised(line), { cwd: this.#root, env: this.#env }).ends();
    }
  }

  /** Only the browser resolves the names in `.test`, so the command line reaches Caddy as `localhost`. */
  #localised(/** @type {string} */ text) {
    const local = text
      .replace(/(?<=[\s"=:]|^)\/(?=(etc|run|srv|var)\/)/g, `${this.#root}/`)
      .replace(' VIVARIUM_URL=https://db.example.com', ` VIVARIUM_URL=https://localhost:${this.#ports.caddy}`)
      .replace(/^db\.example\.com \{/m, 'db.test, localhost {')
      .replace(/\b(app|db)\.example\.com/g, '$1.test')
      .replace('https://api.resend.com', this.#mailUrl)
      .replaceAll('127.0.0.1:4000', this.#env.VIVARIUM_LISTEN);
    assert.doesNotMatch(local, /https?:\/\/(?!(app\.test|db\.test|localhost|127\.0\.0\.1)\b)/);
    return local;
  }

  /** @type {(path: string, text: string) => void} */
  #save(path, text) {
    const loopback = `{
      admin off
      local_certs
      skip_install_trust
      auto_https disable_redirects
      default_bind 127.0.0.1
      https_port ${this.#ports.caddy}
    }\n`;
    writeFileSync(join(this.#root, path), path.endsWith('Caddyfile') ? loopback + text : text);
  }

  /** @param {string} words */
  async #systemctl(words) {
    if (words === 'daemon-reload') return;
    if (words === 'enable --now vivarium-backup.timer') return assert.ok(existsSync(new URL(words.slice(13), UNITS)));
    if (words === 'start vivarium-backup') return void (await this.#startUnit('vivarium-backup').ends());
    if (words === 'reload caddy') return this.#startCaddy();
    assert.match(words, /^(enable --now|start|stop|restart) vivarium$/);
    if (/^(stop|restart) /.test(words)) await this.#services.get('vivarium')?.stop();
    if (words !== 'stop vivarium') await this.#startUnit('vivarium').listens();
  }

  async #startCaddy() {
    const caddy = bash('exec caddy run --config etc/caddy/Caddyfile', { cwd: this.#root, env: this.#env });
    this.#services.set('caddy', caddy);
    for (const name of ['app.test', 'db.test', 'localhost']) {
      await caddy.prints(new RegExp(`certificate obtained successfully.*"(${name})"`));
    }
  }

  /** Runs the command of the package's unit, with the variables, the folders and the credentials that systemd would give it. */
  #startUnit(/** @type {string} */ name) {
    const dropIn = join(this.#root, `etc/systemd/system/${name}.service.d/app.conf`);
    const packaged = this.#localised(readFileSync(new URL(`${name}.service`, UNITS), 'utf8'));
    const unit = packaged + (existsSync(dropIn) ? readFileSync(dropIn, 'utf8') : '');
    const values = (/** @type {string} */ key) => unit.match(new RegExp(`(?<=^${key}=).*`, 'gm')) ?? [];
    const credentials = join(this.#root, `run/credentials/${name}.service`);
    mkdirSync(credentials, { recursive: true, mode: 0o700 });
    // The units have DynamicUser, with which a state directory is a link into /var/lib/private.
    for (const state of values('StateDirectory')) {
      const link = join(this.#root, 'var/lib', state);
      mkdirSync(join(this.#root, 'var/lib/private', state), { recursive: true, mode: 0o700 });
      if (!existsSync(link)) symlinkSync(join('private', state), link);
    }
    for (const [id, path] of values('LoadCredential').map(value => value.split(':'))) {
      writeFileSync(join(credentials, id), readFileSync(path), { mode: 0o600 });
    }
    const script = `export VIVARIUM_BACKUP_OPTIONS= ${values('Environment').join(' ')}; exec ${values('ExecStart')}`;
    const service = bash(script, { cwd: this.#root, env: this.#env });
    this.#services.set(name, service);
    return service;
  }
}
