// A built app of `vivarium init`, with its web server and its database, which a test can stop and start again.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { extname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { freeAddress, startServer } from '../../../tools/harness/process.mjs';
import { bash } from './shell.js';

/** @typedef {import('node:http').IncomingMessage} IncomingMessage */
/** @typedef {{ status: number, headers: import('node:http').IncomingHttpHeaders, body: Buffer }} Reply */
/** @typedef {(body: string, forward: () => Promise<Reply>) => Promise<Reply>} Interceptor */

const LOCK = new URL('../../../examples/chat/package-lock.json', import.meta.url);
/** @type {Record<string, string>} */
const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' };

export class Site {
  /** @type {Interceptor | undefined} Gets each POST of a page to the database. */
  intercept;
  url = '';
  #isReachable = true;
  /** @type {Set<import('node:stream').Duplex>} */
  #sockets = new Set();
  #databaseUrl = '';
  #address = '';
  /** @type {import('../../../tools/harness/process.mjs').Command | undefined} */
  #database;
  #pages = createServer((incoming, outgoing) => this.#serveFile(incoming, outgoing));
  #proxy = createServer((incoming, outgoing) => this.#relay(incoming, outgoing).catch(() => outgoing.destroy()));
  #binary;
  #env;

  /** @param {string} folder a new one @param {string} binary */
  constructor(folder, binary) {
    this.folder = folder;
    this.app = join(folder, 'app');
    this.#binary = binary;
    // The tests must not reach a developer's own server, or take its settings.
    const inherited = Object.entries(process.env).filter(([name]) => !/^((VITE_)?VIVARIUM|NODE_TEST)_/.test(name));
    this.#env = { ...Object.fromEntries(inherited), npm_config_update_notifier: 'false' };
    this.#proxy.on('upgrade', (incoming, socket) => this.#tunnel(incoming, socket));
  }

  /** The URL at which pages reach the database. It has another origin than theirs. */
  get databaseUrl() {
    return this.#databaseUrl;
  }

  /** Whether pages reach the database. Their own files stay reachable. */
  set isReachable(/** @type {boolean} */ isReachable) {
    this.#isReachable = isReachable;
    if (!isReachable) for (const socket of this.#sockets) socket.destroy();
  }

  async install() {
    this.#address = await freeAddress();
    this.url = `http://${await freeAddress()}/`;
    this.#databaseUrl = `http://${await freeAddress()}`;
    await bash(`"${this.#binary}" init app`, { cwd: this.folder, env: this.#env }).ends();
    copyFileSync(LOCK, join(this.app, 'package-lock.json'));
    await this.run('npm install --prefer-offline --no-audit --no-fund');
  }

  /** Runs a script in the app, and returns its output. */
  run(/** @type {string} */ script) {
    return bash(script, { cwd: this.app, env: { ...this.#env, VITE_VIVARIUM_URL: this.#databaseUrl } }).ends();
  }

  async start() {
    this.#database = startServer(this.#binary, ['dev'], { address: this.#address, cwd: this.app, env: this.#env });
    await this.#database.listens();
    await this.#listen();
  }

  /** Serves the pages with another database behind the same URL. */
  async startWith(/** @type {string} */ address) {
    this.#address = address;
    await this.#listen();
  }

  async #listen() {
    await once(this.#pages.listen(Number(new URL(this.url).port), '127.0.0.1'), 'listening');
    await once(this.#proxy.listen(Number(new URL(this.#databaseUrl).port), '127.0.0.1'), 'listening');
  }

  async stop() {
    for (const server of [this.#pages, this.#proxy]) server.close().closeAllConnections();
    await this.#database?.stop();
  }

  /** The code that was last mailed to an address, after `earlier` others. */
  codeOf(/** @type {string} */ email, earlier = 0) {
    const mail = `"${email}", with the code`;
    return (this.#database ?? assert.fail()).prints(new RegExp(`(?:${mail}[^]*?){${earlier}}${mail} (\\d+),`));
  }

  /** Requests an email for a new address, and returns its sign-in link. */
  async linkOf(/** @type {string} */ email) {
    await this.#post('/auth/mail', '', { email, kind: 'SIGN_IN' });
    const printed = new RegExp(`"${email}", with the code \\d+, for \\S+ (\\S+)\\n`);
    return `${this.url}sign-in#${await (this.#database ?? assert.fail()).prints(printed)}`;
  }

  /** Whether a token is that of a valid session. */
  async accepts(/** @type {string} */ token) {
    const { data, errors } = await this.#post('/graphql', token, { query: '{ me { id } }' });
    if (errors) assert.equal(errors[0].extensions.code, 'UNAUTHENTICATED');
    return Boolean(data?.me);
  }

  /** Runs an operation as an admin, and returns its data. */
  async admin(/** @type {string} */ query) {
    const key = readFileSync(join(this.app, 'vivarium/.dev/admin-key'), 'utf8').trim();
    const { data, errors } = await this.#post('/graphql', key, { query });
    assert.equal(errors, undefined);
    return data;
  }

  /** Goes directly to the database. @param {string} path @param {string} token @param {object} body */
  async #post(path, token, body) {
    const headers = { 'content-type': 'application/json', authorization: token && `Bearer ${token}` };
    const init = { method: 'POST', headers, body: JSON.stringify(body) };
    return (await fetch(`http://${this.#address}${path}`, init)).json();
  }

  /** @type {import('node:http').RequestListener} */
  #serveFile = (incoming, outgoing) => {
    const { pathname } = new URL(incoming.url ?? '', this.url);
    // Like many hosts, it sends the page in place of any missing file.
    const isFile = extname(pathname) && existsSync(join(this.app, 'dist', pathname));
    const path = join(this.app, 'dist', isFile ? pathname : 'index.html');
    if (!existsSync(path)) return void outgoing.writeHead(404).end();
    outgoing
      .writeHead(200, { 'content-type': TYPES[extname(path)], 'cache-control': 'no-store' })
      .end(readFileSync(path));
  };

  /** @param {IncomingMessage} incoming @param {import('node:http').ServerResponse} outgoing */
  async #relay(incoming, outgoing) {
    const { method, headers, url } = incoming;
    const body = await buffer(incoming);
    if (!this.#isReachable) return void outgoing.destroy();
    const forward = async () => {
      const upstream = request(`http://${this.#address}${url}`, { method, headers, agent: false });
      const [response] = await once(upstream.end(body), 'response');
      return { status: response.statusCode, headers: response.headers, body: await buffer(response) };
    };
    const reply = await (method === 'POST' && this.intercept ? this.intercept(String(body), forward) : forward());
    outgoing.writeHead(reply.status, reply.headers).end(reply.body);
  }

  /** @param {IncomingMessage} incoming @param {import('node:stream').Duplex} socket */
  #tunnel({ url, headers }, socket) {
    if (!this.#isReachable) return void socket.destroy();
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    const upstream = connect(Number(this.#address.split(':')[1]), '127.0.0.1');
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET ${url} HTTP/1.1\r\n${lines.join('')}\r\n`);
    socket.pipe(upstream).pipe(socket);
    for (const end of [socket, upstream]) end.on('error', () => end.destroy());
    socket.on('close', () => upstream.destroy());
    upstream.on('close', () => socket.destroy());
  }
}
