// `testDatabase`: a real database for one test, which is a copy of the seeded one on a temporary server.

/// <reference lib="esnext.disposable" preserve="true" />

import { randomUUID } from 'node:crypto';
import { type Client, connect } from './client.js';
import type { Options } from './session.js';
import { loopbackFetch } from './test-fetch.js';
import { Jobs } from './test-jobs.js';
import { applyProject } from './test-migrations.js';
import { type Handler, type Mail, Outside, type SentRequest } from './test-outside.js';
import { AdminError, type Endpoint, endpoint, now, until } from './test-platform.js';
import { type ServerOptions, TestServer } from './test-server.js';

export interface TestOptions extends ServerOptions {
  /** Further options of `connect`. It is called for each client that the app hands out. */
  client?: (() => Partial<Options>) | undefined;
  /** The name of a migration. The database starts with that migration's schema, and without the seed and the functions. */
  before?: string | undefined;
}

/** The item of `localStorage` with which a page starts signed in. */
export interface TestSession {
  name: string;
  value: string;
}

/** One test's database. `await using` closes it. */
export interface TestApp extends AsyncDisposable {
  /** The URL of the database, for `connect` in a page. */
  readonly url: string;
  /** The admin key, for other tools. */
  readonly key: string;
  /** A new client with the admin key, which obeys no rules. */
  readonly admin: Client;
  /** A new client without a credential. */
  readonly visitor: Client;
  /** A new client that is signed in as this user. Unless the user exists, it is created, verified, with `data`. */
  user(login: string, data?: Record<string, unknown>): Promise<Client>;
  /** The same for a browser: a new session, as the item of `localStorage` that a page's client reads. */
  session(login: string, data?: Record<string, unknown>): Promise<TestSession>;
  /** Answers the requests to a destination from now on, by default with 200. A request without an answer fails the test. */
  destination(name: string, handler?: Handler): void;
  /** The requests that a destination has received so far. `runJobs` waits for those of `tx.send`. */
  sent(destination: string): SentRequest[];
  /** Waits for the next request to a destination that this method has not returned yet. */
  nextRequest(destination: string): Promise<SentRequest>;
  /** Waits for the next email about an account. With `@account(mail:)`, that function sends requests instead. */
  nextMail(): Promise<Mail>;
  /** The value of a secret, with which a test can sign a webhook. */
  secret(name: string): string;
  /**
   * Waits for the jobs and requests that are due. Then it runs those that are due `within` an ISO 8601 duration, in the
   * order of their times. They see the real time. It throws the error of a job that fails.
   */
  runJobs(options?: { within?: string | undefined }): Promise<void>;
  /** Runs the export of a `@schedule` once. No schedule runs by itself. */
  runSchedule(name: string): Promise<void>;
  /** After `before`: runs that migration and all later ones, and applies the schema. It throws the error of a failed one. */
  migrate(): Promise<void>;
  /** Waits for the jobs that are due, as `runJobs` does, and deletes the database. */
  close(): Promise<void>;
}

const CREATE = 'mutation ($name: String!) { createDatabase(name: $name) { name } }';
const COPY = 'mutation ($name: String!) { copyDatabase(name: $name, from: { database: "main" }) { name } }';
const COPY_STATE = 'query ($name: String!) { databaseCopy(name: $name) { copy { state failure } } }';
const OPEN = 'mutation ($name: String!) { openDatabase(name: $name) { name } }';
const DELETE = 'mutation ($name: String!) { dropDatabase(name: $name) { name } purgeDatabase(name: $name) { name } }';
const FIND_USER = 'query ($login: String!) { user(user: $login) { id verified } }';
const START_SESSION = 'mutation ($id: String!) { startSession(user: $id) }';
/** Longer than any test, so that no client refreshes its session. */
const SESSION_MS = 30 * 86_400_000;

/** Creates a database with the app's schema, functions and seed. Nothing that it sends leaves this machine. */
export async function testDatabase(options: TestOptions = {}): Promise<TestApp> {
  const server = await TestServer.acquire(options);
  try {
    const name = `test-${randomUUID()}`;
    if (options.before === undefined) {
      await copySeeded(server, name);
    } else {
      await server.admin(CREATE, { name });
      await applyProject(server, name, options, options.before);
    }
    const app = new App(server, name, options);
    await app.resumeJobs();
    return app;
  } catch (error) {
    server.release();
    throw error;
  }
}

async function copySeeded({ admin }: TestServer, name: string): Promise<void> {
  await admin(COPY, { name });
  await until('a copy of the seeded database', async () => {
    type State = { databaseCopy: { copy: { state: string; failure: string | null } } };
    const { state, failure } = (await admin<State>(COPY_STATE, { name })).databaseCopy.copy;
    if (failure !== null) throw new Error(`The seeded database cannot be copied: ${failure}`);
    return state === 'WHOLE' || undefined;
  });
  await admin(OPEN, { name });
}

class App implements TestApp {
  readonly url: string;
  readonly key: string;
  readonly #server: TestServer;
  readonly #name: string;
  readonly #options: TestOptions;
  readonly #clientOptions: () => Partial<Options>;
  readonly #admin: Endpoint;
  readonly #outside = new Outside();
  readonly #jobs: Jobs;
  /** By login: the user's id, and the data that it was created with. */
  readonly #users = new Map<string, { id: Promise<string>; data: string }>();
  #closing: Promise<void> | undefined;

  constructor(server: TestServer, name: string, options: TestOptions) {
    this.url = `${server.description.url}/db/${name}`;
    this.key = server.description.key;
    this.#server = server;
    this.#name = name;
    this.#options = options;
    // A simulated DOM breaks Node's WebSocket too.
    this.#clientOptions = () => ({ fetch: loopbackFetch, WebSocket: null, ...options.client?.() });
    this.#admin = endpoint(`${this.url}/admin/graphql`, this.key);
    this.#jobs = new Jobs(this.#admin, this.#outside);
    server.listener.outsides.set(name, this.#outside);
  }

  /** The queue of a copy is paused. */
  async resumeJobs(): Promise<void> {
    await this.#admin('mutation { resumeJobs }');
  }

  get admin(): Client {
    return connect({ ...this.#clientOptions(), url: this.url, token: this.key });
  }

  get visitor(): Client {
    return connect({ ...this.#clientOptions(), url: this.url });
  }

  async user(login: string, data?: Record<string, unknown>): Promise<Client> {
    const { name, value } = await this.session(login, data);
    const items = new Map([[name, value]]);
    const session = {
      getItem: (key: string) => items.get(key) ?? null,
      setItem: (key: string, text: string) => void items.set(key, text),
      removeItem: (key: string) => void items.delete(key),
    };
    return connect({ ...this.#clientOptions(), url: this.url, session });
  }

  async session(login: string, data?: Record<string, unknown>): Promise<TestSession> {
    const id = await this.#userId(login, data);
    const { startSession: token } = await this.#admin<{ startSession: string }>(START_SESSION, { id });
    const expiresAt = new Date(now() + SESSION_MS).toISOString();
    return { name: `vivarium:${this.url}`, value: JSON.stringify({ token, expiresAt, user: { id } }) };
  }

  destination(name: string, handler: Handler = () => {}): void {
    this.#outside.handlers.set(name, handler);
  }

  sent(destination: string): SentRequest[] {
    const requests = this.#outside.sent(destination);
    // With a misspelled name, a test that expects no request could never fail.
    if (requests.length > 0 || this.#outside.handlers.has(destination)) return requests;
    throw new Error(
      `The test has no mock for the destination ${destination}. Call app.destination('${destination}') first.`,
    );
  }

  nextRequest(destination: string): Promise<SentRequest> {
    return this.#outside.next(`a request to ${destination}`, () => this.#outside.sent(destination));
  }

  nextMail(): Promise<Mail> {
    return this.#outside.next('an email', () => this.#outside.mails);
  }

  secret(name: string): string {
    const { secrets } = this.#server.description;
    const value = Object.hasOwn(secrets, name) ? secrets[name] : undefined;
    if (value === undefined) {
      throw new Error(`The app has no secret ${name}. It has: ${Object.keys(secrets).join(', ') || 'none'}.`);
    }
    return value;
  }

  runJobs({ within }: { within?: string | undefined } = {}): Promise<void> {
    return this.#jobs.run(within);
  }

  runSchedule(name: string): Promise<void> {
    return this.#jobs.runSchedule(name);
  }

  migrate(): Promise<void> {
    return applyProject(this.#server, this.#name, this.#options);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    try {
      // Otherwise a request that no test answers would fail a test only if it arrived in time.
      await this.#jobs.settle();
    } finally {
      this.#server.listener.outsides.delete(this.#name);
      await this.#server.admin(DELETE, { name: this.#name }).finally(() => this.#server.release());
    }
  }

  #userId(login: string, data: Record<string, unknown> | undefined): Promise<string> {
    const text = JSON.stringify(data ?? {});
    const known = this.#users.get(login);
    if (known) return data && text !== known.data ? Promise.reject(userExists(login)) : known.id;

    const id = this.#findOrCreate(login, data);
    this.#users.set(login, { id, data: text });
    id.catch(() => this.#users.delete(login));
    return id;
  }

  async #findOrCreate(login: string, data: Record<string, unknown> | undefined): Promise<string> {
    const { account } = this.#server.description;
    if (!account?.login) throw new Error('The schema has no users: it needs a collection with @account(login:).');

    const find = async () =>
      (await this.#admin<{ user: { id: string; verified: boolean | null } }>(FIND_USER, { login })).user;
    const found = await find().catch(error => {
      if (!(error instanceof AdminError && error.code === 'NOT_FOUND')) throw error;
    });
    if (found && data) throw userExists(login);
    if (found?.verified === false) {
      throw new Error(
        `The user ${login} is not verified, and so cannot sign in. Set its ${account.verified} in the seed, or with app.admin.`,
      );
    }
    if (found) return found.id;

    const verified = account.verified && { [account.verified]: new Date(now()).toISOString() };
    const create = `mutation ($data: ${account.createType}!) { ${account.createField}(data: $data) { __typename } }`;
    await endpoint(`${this.url}/graphql`, this.key)(create, { data: { ...verified, ...data, [account.login]: login } });
    return (await find()).id;
  }
}

function userExists(login: string): Error {
  return new Error(`The user ${login} exists, so it cannot get this data. Change it with app.admin.`);
}
