// The temporary servers of this process: one for each set of options, until a file of its project changes.
// Invariant: a server keeps neither this process alive nor outlives it. It ends with its standard input.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { existsSync, rmSync, statSync } from 'node:fs';
import type { Socket } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { awaitDueJobs } from './test-jobs.js';
import { Listener } from './test-listener.js';
import { type Endpoint, endpoint, now } from './test-platform.js';

export interface ServerOptions {
  /** The app's folder, to which the other paths are relative. Default: the nearest one with `vivarium/schema.graphql`. */
  root?: string | undefined;
  /** The schema, with the seed beside it. Default: `vivarium/schema.graphql`. */
  schema?: string | undefined;
  /** The module. Default: `functions.js` or `functions.ts` beside the schema. */
  functions?: string | undefined;
  /** The configuration. Default: `config.toml` beside the schema. */
  config?: string | undefined;
  /** Values of `tx.env`, which override those of the configuration. */
  env?: Record<string, string> | undefined;
  /** Values for secrets, such as a public key. All other secrets are generated. */
  secrets?: Record<string, string> | undefined;
  /** Vivarium's binary. Default: `VIVARIUM_BINARY`, else the app's own, else the one on the PATH. */
  binary?: string | undefined;
}

/** What `vivarium dev --temporary` prints. */
export interface Description {
  url: string;
  key: string;
  secrets: Record<string, string>;
  account: { createField: string; createType: string; login: string | null; verified: string | null } | null;
  files: string[];
  folder: string;
}

export const SCHEMA = 'vivarium/schema.graphql';
const BINARIES = ['vivarium/cli/binary', 'node_modules/.bin/vivarium'];
/** Of the server's log, for the error of a failed start. */
const LOG_CHARS_MAX = 20_000;
const ROUTINE_LINES = /^\S+Z +(INFO|WARN) .*\n/gm;

const servers = new Map<string, Promise<TestServer>>();

export class TestServer {
  readonly description: Description;
  readonly listener: Listener;
  /** The admin API of the database `main`, which has the seed. */
  readonly admin: Endpoint;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #files: string[];
  readonly #stamps: string | undefined;
  #users = 0;
  #isRetired = false;

  private constructor(started: Started, listener: Listener, root: string, beganMs: number) {
    this.description = started.description;
    this.listener = listener;
    this.admin = endpoint(`${this.description.url}/admin/graphql`, this.description.key);
    this.#child = started.child;
    // A server that is killed cannot delete its folder.
    this.#child.on('exit', () => rmSync(this.description.folder, { recursive: true, force: true }));
    this.#files = this.description.files.map(file => resolve(root, file));

    // The server may have missed a save during its start.
    const times = modificationTimes(this.#files);
    const wasSaved = times.some(time => time !== undefined && Math.floor(time) > beganMs && time <= now());
    this.#stamps = wasSaved ? undefined : times.join();
  }

  /** A server with the current files. The caller must release it. */
  static async acquire(options: ServerOptions): Promise<TestServer> {
    const root = resolve(options.root ?? (options.schema ? '.' : findRoot()));
    const command = commandOf(root, options);
    const key = JSON.stringify([root, command]);

    for (;;) {
      const known = servers.get(key);
      const starting = known ?? TestServer.#start(root, command);
      servers.set(key, starting);
      const forget = () => servers.get(key) === starting && servers.delete(key);
      const server = await starting.catch(error => {
        forget();
        throw error;
      });

      if (!server.#isRetired && (!known || server.#isCurrent())) {
        server.#users++;
        return server;
      }
      forget();
      server.#isRetired = true;
      server.#stopIfUnused();
    }
  }

  release(): void {
    this.#users--;
    this.#stopIfUnused();
  }

  static async #start(root: string, command: Command): Promise<TestServer> {
    const beganMs = now();
    const listener = await Listener.open();
    try {
      const started = await launch(root, [...command, `--capture=${listener.port}`]);
      const server = new TestServer(started, listener, root, beganMs);
      // The jobs of the seed that are due run now. Each copy gets the later ones, which must not run here between two tests.
      await awaitDueJobs(server.admin);
      await server.admin('mutation { pauseJobs }');
      return server;
    } catch (error) {
      listener.close();
      throw error;
    }
  }

  #isCurrent(): boolean {
    const isRunning = this.#child.exitCode === null && this.#child.signalCode === null;
    return isRunning && this.#stamps === modificationTimes(this.#files).join();
  }

  #stopIfUnused(): void {
    if (!this.#isRetired || this.#users > 0) return;
    this.#child.stdin.destroy();
    this.listener.close();
  }
}

type Command = [binary: string, ...words: string[]];

interface Started {
  child: ChildProcessWithoutNullStreams;
  description: Description;
}

export function findRoot(): string {
  for (let folder = process.cwd(); ; folder = dirname(folder)) {
    if (existsSync(join(folder, SCHEMA))) return folder;
    if (folder === dirname(folder)) {
      throw new Error(`There is no ${SCHEMA} in or above ${process.cwd()}. Pass the app's directory as \`root\`.`);
    }
  }
}

export function commandOf(root: string, { schema, functions, config, env, secrets, binary }: ServerOptions): Command {
  const own = BINARIES.map(path => join(root, path)).find(path => existsSync(path));
  const files = Object.entries({ schema, functions, config }).filter(([, path]) => path !== undefined);
  const assignments = (option: string, values: Record<string, string> = {}) =>
    Object.entries(values).map(([name, value]) => `--${option}=${name}=${value}`);

  return [
    binary ?? process.env.VIVARIUM_BINARY ?? own ?? 'vivarium',
    'dev',
    '--temporary',
    ...files.map(([option, path]) => `--${option}=${path}`),
    ...assignments('env', env),
    ...assignments('secret', secrets),
  ];
}

/** Starts a server, and waits until it is seeded. */
function launch(root: string, [binary, ...words]: Command): Promise<Started> {
  // In a group of its own, it survives a kill of the runner's group, and can delete its folder.
  const child = spawn(binary, words, { cwd: root, detached: true });
  let log = '';
  child.stderr.setEncoding('utf8').on('data', text => {
    log = (log + text).slice(-LOG_CHARS_MAX);
  });

  return new Promise((resolve, reject) => {
    child.on('error', cause => {
      const advice = "Run `vivarium init .` in the app's directory, or set VIVARIUM_BINARY.";
      reject(new Error(`Cannot run ${binary} in ${root}. ${advice}`, { cause }));
    });
    child.on('close', () =>
      reject(new Error(`The test database did not start.\n${log.replace(ROUTINE_LINES, '').trim()}`)),
    );

    // The first line describes the server, and the second says that it serves.
    const lines: string[] = [];
    createInterface({ input: child.stdout }).on('line', line => {
      if (lines.push(line) !== 2) return;
      child.unref();
      for (const pipe of [child.stdin, child.stdout, child.stderr]) (pipe as Socket).unref();
      resolve({ child, description: JSON.parse(lines[0] ?? '') });
    });
  });
}

function modificationTimes(files: string[]): (number | undefined)[] {
  return files.map(file => statSync(file, { throwIfNoEntry: false })?.mtimeMs);
}
