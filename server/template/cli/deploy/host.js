// One ssh connection to the host. It runs the steps of server.sh, and forwards a port to the database.
//
// The script, its arguments and its data all travel on standard input. So the remote command line is always the same,
// and neither a process list nor the log of sudo shows a secret.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Failure, run } from './programs.js';

const SCRIPT = readFileSync(new URL('server.sh', import.meta.url), 'utf8').replaceAll('\r\n', '\n');
const INTERPRETER = `bash -c 'read -r -d "" script && eval "$script"'`;

/** @type {(word: string) => string} */
const quote = word => `'${word.replaceAll("'", "'\\''")}'`;

async function freePort() {
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (listener.address());
  await once(listener.close(), 'close');
  return port;
}

export class Host {
  #name;
  #socket;
  #port;
  #sudo = '';

  /** @param {string} name @param {string} socket @param {number} port */
  constructor(name, socket, port) {
    this.#name = name;
    this.#socket = socket;
    this.#port = port;
  }

  /**
   * Keeps a connection open during `work`, so that ssh asks for a passphrase only once.
   * @param {string} name
   * @param {(host: Host) => Promise<void>} work
   */
  static async use(name, work) {
    // The path of a socket must be short, and the usual temporary folder of macOS is not.
    const folder = mkdtempSync('/tmp/vivarium-ssh-');
    const host = new Host(name, join(folder, 'socket'), await freePort());
    const settings = ['ControlPersist=no', 'ExitOnForwardFailure=yes', 'ServerAliveInterval=30'];
    const options = ['-M', '-L', `127.0.0.1:${host.#port}:127.0.0.1:4000`, ...settings.flatMap(each => ['-o', each])];
    // `cat` ends with its input, and so the connection ends with this process, even if that is killed.
    const master = spawn('ssh', [...options, ...host.#words('id -u && cat')], { stdio: ['pipe', 'pipe', 'inherit'] });
    try {
      await once(master, 'spawn').catch(error => Promise.reject(new Failure(`Cannot run ssh: ${error.message}.`)));
      const { value: user } = await createInterface({ input: master.stdout })[Symbol.asyncIterator]().next();
      if (user === undefined) throw new Failure(`Cannot connect. Check that \`ssh ${name}\` works.`);
      if (!/^\d+$/.test(user)) throw new Failure(`The login scripts of ${name} must print nothing, as for scp.`);
      if (user !== '0') host.#sudo = 'sudo -n ';
      await work(host);
    } finally {
      master.kill();
      rmSync(folder, { recursive: true, force: true });
    }
  }

  /**
   * Runs a function of server.sh as root, and returns what it has printed.
   * @param {string} step
   * @param {string[]} [words]
   * @param {{ input?: import('./programs.js').Input, output?: 'inherit' | number }} [streams]
   */
  step(step, words = [], { input = [], output } = {}) {
    async function* scriptAndInput() {
      yield `${SCRIPT}\n${[step, ...words].map(quote).join(' ')}\0`;
      yield* input;
    }
    const failure = `The step ${step} failed on ${this.#name}. Fix the cause above, and run the command again.`;
    const command = ['-o', 'ControlMaster=no', ...this.#words(this.#sudo + INTERPRETER)];
    return run('ssh', command, { failure, input: scriptAndInput(), output });
  }

  /**
   * Runs this machine's `vivarium` as an admin of the host's database, and returns the JSON that it prints.
   * @param {string[]} words
   * @param {string} failure
   * @returns {Promise<unknown>}
   */
  async vivarium(words, failure) {
    const key = await this.step('print_admin_key');
    const env = { VIVARIUM_URL: `http://127.0.0.1:${this.#port}`, VIVARIUM_KEY: key.trim() };
    return JSON.parse(await run('vivarium', [...words, '--json'], { failure, env }));
  }

  /** The name or the address that ssh connects to, after its own configuration. */
  async address() {
    const settings = await run('ssh', ['-G', '--', this.#name], { failure: 'The configuration of ssh is not valid.' });
    return /^hostname (.*)$/m.exec(settings)?.[1] ?? this.#name;
  }

  /** @param {string} command */
  #words(command) {
    return ['-T', '-S', this.#socket, '--', this.#name, command];
  }
}
