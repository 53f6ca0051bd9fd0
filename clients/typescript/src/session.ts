// State shared by the requests of one client: the nodes, the credential, the retry limits and the newest version seen.

import { hasStreamingFetch, normalizeUrl, onAbort, resolveUrl } from './platform.js';

export interface Options {
  /** The server, as in `https://db.example.com`, or several nodes of one cluster. In a page it may be relative. */
  url: string | readonly string[];
  /** The database, unless it is `main` or `url` ends in `/db/NAME`. */
  database?: string | undefined;
  /** An API key, a session or a JWT. A function is called before every attempt. */
  token?: string | (() => Token | Promise<Token>) | undefined;
  /** The maximum number of retries of a request. Default: 8. */
  retries?: number | undefined;
  /** The time after the first attempt within which a retry may begin. Default: 60,000. */
  retryWindowMs?: number | undefined;
  /** How long an attempt waits for its response, and a subscription for any data. Default: 35,000. */
  timeoutMs?: number | undefined;
  /** Whether requests carry the newest version seen as `Prefer-Version`. Default: true. */
  readYourWrites?: boolean | undefined;
  /** Called before each wait for a retry or a reconnect. */
  onRetry?: ((error: Error, delayMs: number) => void) | undefined;
  /** Replaces the global `fetch`. */
  fetch?: typeof fetch | undefined;
}

type Token = string | null | undefined;

/** Captures the origin and the path. */
const BASE_URL = /^(https?:\/\/[^/?#@]+)(\/[^?#]*)?\??(?:#.*)?$/i;
const RETRIES = 8;
const RETRY_WINDOW_MS = 60_000;
/** Above the server's deadline of 30 seconds, and above two of its keep-alive intervals. */
const TIMEOUT_MS = 35_000;
const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 5_000;
/** How long hints are ignored after a change of nodes: the leader may be the only one that can be reached. */
const STAY_MS = 60_000;
/** `setTimeout` fires immediately for longer delays. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export class Session {
  /** The base URL of the database at each node, without a trailing slash. */
  readonly nodes: readonly [string, ...string[]];
  readonly timeoutMs: number;
  /** The node that gets the next attempt. */
  node: string;
  version: bigint | undefined;
  private staysUntil = 0;

  constructor(private readonly options: Options) {
    const [first, ...others] = [options.url].flat().map(url => baseUrl(url, options.database));
    if (first === undefined) throw new TypeError('`url` must contain at least one server.');
    this.nodes = [first, ...new Set(others.filter(url => url !== first))];
    this.node = first;
    this.timeoutMs = Math.min(options.timeoutMs ?? TIMEOUT_MS, TIMER_MS_MAX);
  }

  /** False if `fetch` is known to wait for the end of a body. */
  get mayStream(): boolean {
    return this.options.fetch !== undefined || hasStreamingFetch();
  }

  async token(): Promise<Token> {
    const { token } = this.options;
    return typeof token === 'function' ? token() : token;
  }

  /** The caller's headers, with the session's as defaults. */
  headers(given: HeadersInit | undefined, token: Token): Headers {
    const headers = new Headers(given);
    if (token && !headers.has('authorization')) headers.set('authorization', `Bearer ${token}`);
    if (this.version !== undefined && this.options.readYourWrites !== false && !headers.has('prefer-version')) {
      headers.set('prefer-version', String(this.version));
    }
    return headers;
  }

  send(url: string, init: RequestInit): Promise<Response> {
    // Browsers refuse a call of `fetch` as a method of another object.
    const send = this.options.fetch ?? fetch;
    return send(url, init);
  }

  observe(version: string | null | undefined): void {
    if (version && /^\d+$/.test(version) && BigInt(version) > (this.version ?? -1n)) this.version = BigInt(version);
  }

  /** Switches to the next node after a failure, unless a concurrent request has already done so. */
  avoid(node: string): void {
    if (this.node === node) this.advance(1);
  }

  /** Follows a node's hint to use another one. A random choice spreads its clients. */
  spare(node: string): void {
    if (this.node !== node || performance.now() < this.staysUntil) return;
    this.advance(1 + Math.floor(Math.random() * (this.nodes.length - 1)));
  }

  private advance(steps: number): void {
    this.node = this.nodes[(this.nodes.indexOf(this.node) + steps) % this.nodes.length] ?? this.nodes[0];
    this.staysUntil = performance.now() + STAY_MS;
  }

  /** Exponential backoff with jitter, added to the delay that the server requested. */
  delayMs(failures: number, askedMs: number): number {
    const ceiling = Math.min(BACKOFF_MS_MIN * 2 ** failures, BACKOFF_MS_MAX);
    return Math.min(askedMs + (ceiling * (1 + Math.random())) / 2, TIMER_MS_MAX);
  }

  /** Whether the limits allow another retry. */
  mayRetry(retries: number, elapsedMs: number): boolean {
    return retries < (this.options.retries ?? RETRIES) && elapsedMs <= (this.options.retryWindowMs ?? RETRY_WINDOW_MS);
  }

  /** Waits before a retry. An abort ends the wait early, and the caller checks for it. */
  async pause(error: Error, delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.options.onRetry?.(error, delayMs);
    if (signal?.aborted) return;
    await new Promise<void>(resolve => {
      const end = () => {
        clearTimeout(timer);
        release();
        resolve();
      };
      const timer = setTimeout(end, delayMs);
      const release = onAbort(signal, end);
    });
  }
}

function baseUrl(url: string, database: string | undefined): string {
  // Checked before it is normalized, because the error of `Request` would include a password.
  if (!BASE_URL.test(resolveUrl(url).trim())) {
    throw new TypeError('`url` must be an http or https URL without a user name or a query.');
  }
  const [, origin = '', pathname = ''] = BASE_URL.exec(normalizeUrl(url)) ?? [];
  const isDatabaseNamedGraphql = /^\/db\/graphql\/?$/.test(pathname);
  const path = pathname.replace(isDatabaseNamedGraphql ? /\/$/ : /\/graphql\/?$|\/+$/, '');
  if (database === undefined) return origin + path;
  if (!/^[\w-]+$/.test(database)) throw new TypeError(`${JSON.stringify(database)} is not a valid database name.`);
  return `${origin}${path.replace(/\/db\/[^/]+$/, '')}/db/${database}`;
}
