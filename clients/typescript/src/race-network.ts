// The network of one run of `race`. It holds every request that a flow sends, until the search releases it.
// Invariant: at most one request of the flows is at the server, and its whole response has arrived before the next leaves.

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import * as timers from 'node:timers/promises';
import { type Operation, operationOf } from './race-request.js';
import { Timers } from './race-timers.js';
import type { Options } from './session.js';
import { loopbackFetch } from './test-fetch.js';
import { now } from './test-platform.js';

// A test's fake timers must not stop the search.
const { setImmediate, setTimeout } = timers;
/** The turns of the event loop without a new request, after which a flow has sent all that it sends at once. */
const QUIET_TURNS = 5;
/** Node publishes each request of `fetch` and of `node:http` there. */
const CHANNELS = ['undici:request:create', 'http.client.request.created'];
/** The paths of any database's GraphQL endpoint, and all those of a test's database. */
const DATABASE_PATH = /\/graphql(\?|$)|^\/db\/test-/;
const OWN_CLIENTS = 'Pass each flow a client of its own from `app.user()`, `app.visitor` or `app.admin`.';
const AWAIT_ALL = 'Let the flow await all its work, and wait for nothing else while one of its requests is open';
const CLEAR_TIMERS = 'Let the flow clear or await its timers';

/**
 * - `lost`: the response is lost, and the client sends the request again under the same idempotency key.
 * - `unknown`: the response is lost, and the client has no retry left.
 * - `dropped`: the request is lost, and the client has no retry left. It cannot tell this from `unknown`.
 * - `late`: the request runs, but its response arrives in a later step.
 * - `closed`: the page closes before the request is sent.
 */
export type Fault = 'lost' | 'unknown' | 'dropped' | 'late' | 'closed';

/** How a flow has ended. One whose page has closed has neither returned nor thrown. */
export type FlowOutcome = PromiseSettledResult<unknown> | { status: 'closed' };

/** The server's whole response. */
export interface Reply {
  ok: boolean;
  text: string;
}

export interface Held {
  flow: string;
  /** Its number among the requests of its flow. */
  number: number;
  operation: Operation;
  hasKey: boolean;
  /** After the fault `late`: the response that is on its way. */
  response?: Response;
  send(): Promise<Response>;
  resolve(response: Response): void;
  reject(reason: unknown): void;
}

export interface Settings {
  ordered: boolean;
  incomplete: boolean;
  timeoutMs: number;
  mayFail: readonly string[];
  /** The names of the schema's actions, which the first run reads. */
  actions?: readonly string[];
}

const context = new AsyncLocalStorage<{ network: Network; flow: string; timers: Timers }>();

/** Follows the timers of all flows. Returns a function that ends this. */
export function watchTimers(): () => void {
  return Timers.watch(context);
}

export class Network {
  /** In the order of the flows, and then of their requests. */
  held: Held[] = [];
  readonly outcomes = new Map<string, FlowOutcome>();
  /** The number of requests that each flow has sent. */
  readonly counts = new Map<string, number>();
  /** Whether a request had no single place in the order, which the option `incomplete` allows. */
  isIrregular = false;
  /** Why the run proves nothing. A flow could catch an exception, so this is kept beside it. */
  problem: string | undefined;
  private readonly settings: Settings;
  private readonly timers = new Map<string, Timers>();
  /** The flow that has just started or got a response. Any other sends a request only because time has passed. */
  private moving: string | undefined;
  /** The signals of the subscriptions that were opened outside the flows. */
  private readonly subscriptions: RequestInit['signal'][] = [];
  private stage: 'setup' | 'flows' | 'check' = 'setup';

  constructor(settings: Settings) {
    this.settings = settings;
  }

  /** The options of one client. It needs no retries, because `release` repeats a request in its place. */
  clientOptions(): Partial<Options> {
    let owner: string | undefined;
    let wasUsedOutside = false;
    const send: typeof fetch = async (url, init = {}) => {
      const store = context.getStore();
      const flow = store?.network === this ? store.flow : undefined;
      const operation = operationOf(String(url), init, this.settings.actions ?? []);
      const pass = () => context.exit(() => loopbackFetch(url, init));

      owner ??= flow;
      wasUsedOutside ||= flow === undefined && this.stage === 'flows';
      if (owner !== undefined && wasUsedOutside) {
        this.problem ??=
          `The client of the flow ${owner} sent a request from outside that flow, so race cannot hold it. ` +
          'Start all work of a flow, also a queue or a timer, inside its function.';
      }
      if (flow === undefined) {
        if (operation.isSubscription) this.subscriptions.push(init.signal);
        return pass();
      }

      if (owner !== flow) this.problem ??= `The flows ${owner} and ${flow} share a client. ${OWN_CLIENTS}`;
      if (operation.irregularity) this.noteIrregular(`The flow ${flow} uses ${operation.irregularity}`);
      return operation.isSubscription ? pass() : this.hold(flow, operation, url, init);
    };
    return { fetch: send, WebSocket: null, ordered: this.settings.ordered, retries: 0, timeoutMs: Infinity };
  }

  /** Starts the flows one by one, and waits until each has ended or is held. */
  async start(flows: Record<string, () => unknown>): Promise<void> {
    // A store ends its subscription in a timer, after its last listener has left.
    if (this.subscriptions.length > 0) await setTimeout(1).then(quietTurns);
    if (this.subscriptions.some(signal => !signal?.aborted)) this.noteIrregular('The setup leaves a subscription open');

    this.stage = 'flows';
    for (const channel of CHANNELS) subscribe(channel, this.noteBypass);
    for (const [flow, run] of Object.entries(flows)) {
      const timers = new Timers(() => !this.isSettled(flow));
      this.timers.set(flow, timers);
      this.counts.set(flow, 0);
      this.moving = flow;
      const end = (outcome: FlowOutcome) => this.outcomes.has(flow) || this.outcomes.set(flow, outcome);
      context
        .run({ network: this, flow, timers }, async () => run())
        .then(
          value => end({ status: 'fulfilled', value }),
          reason => end({ status: 'rejected', reason }),
        );
      await this.settle(flow);
    }
  }

  /** Lets one request go, and waits until its flow has ended or is held again. Returns the response if the request has run now. */
  async release(request: Held, fault: Fault | undefined): Promise<Reply | undefined> {
    if (fault === 'closed') {
      // Its requests never settle, so no `catch` or `finally` runs.
      this.held = this.held.filter(other => other.flow !== request.flow);
      this.outcomes.set(request.flow, { status: 'closed' });
      this.timers.delete(request.flow);
      return undefined;
    }

    let reply: Reply | undefined;
    let { response } = request;
    if (!response && fault !== 'dropped') {
      const sent = await request.send();
      const body = await sent.arrayBuffer();
      reply = { ok: sent.ok, text: new TextDecoder().decode(body) };
      response = new Response(body.byteLength > 0 ? body : null, { status: sent.status, headers: sent.headers });
    }
    if (response && fault === 'late') request.response = response;
    if (fault === 'late' || fault === 'lost') return reply;

    this.held = this.held.filter(other => other !== request);
    this.moving = request.flow;
    if (response && fault !== 'unknown') request.resolve(response);
    else request.reject(new TypeError('race has cut the connection'));
    await this.settle(request.flow);
    return reply;
  }

  end(): void {
    this.stage = 'check';
    for (const channel of CHANNELS) unsubscribe(channel, this.noteBypass);
  }

  /** Waits for the timers that the flows have left behind, because one may still send a request. */
  async drain(): Promise<void> {
    const deadline = now() + this.settings.timeoutMs;
    for (const [flow, timers] of this.timers) {
      while (timers.isPending && !this.problem && !this.isIrregular) {
        if (now() > deadline) this.noteIrregular(`The flow ${flow} finished with a running timer`, CLEAR_TIMERS);
        await setTimeout(1);
        await quietTurns();
      }
    }
  }

  private hold(flow: string, operation: Operation, url: RequestInfo | URL, init: RequestInit): Promise<Response> {
    if (this.outcomes.get(flow)?.status === 'closed') return new Promise(() => {});
    if (flow !== this.moving || this.timers.get(flow)?.hasStrayFired) {
      this.noteIrregular(`The flow ${flow} sent ${operation.name} after a timer or another flow`, AWAIT_ALL);
    }

    const number = this.counts.get(flow) ?? 0;
    this.counts.set(flow, number + 1);
    const headers = new Headers(init.headers);
    // With this header, a slow action would take several requests.
    headers.delete('prefer');
    const send = () => loopbackFetch(url, { ...init, headers, signal: AbortSignal.timeout(this.settings.timeoutMs) });
    return new Promise((resolve, reject) => {
      const request = { flow, number, operation, hasKey: headers.has('idempotency-key'), send, resolve, reject };
      const flows = [...this.counts.keys()];
      this.held = [...this.held, request].sort((a, b) => flows.indexOf(a.flow) - flows.indexOf(b.flow));
      init.signal?.addEventListener('abort', () => {
        // A write that its caller has given up may still commit.
        if (!operation.isWrite) this.held = this.held.filter(other => other !== request);
        reject(init.signal?.reason);
      });
    });
  }

  private isSettled(flow: string): boolean {
    return this.outcomes.has(flow) || this.held.some(request => request.flow === flow);
  }

  private async settle(flow: string): Promise<void> {
    const { timeoutMs } = this.settings;
    const deadline = now() + timeoutMs;
    while (!this.problem) {
      const [count, wasSettled] = [this.counts.get(flow), this.isSettled(flow)];
      await quietTurns();
      if (wasSettled && this.isSettled(flow) && count === this.counts.get(flow)) break;

      if (now() > deadline) {
        this.problem =
          `The flow ${flow} has neither finished nor sent a request for ${timeoutMs} ms. Let it wait for nothing but ` +
          `its own requests, or raise \`timeoutMs\`. ${OWN_CLIENTS}`;
      }
      if (!this.isSettled(flow)) await setTimeout(1);
    }
    this.moving = undefined;
    this.timers.get(flow)?.leave();
  }

  private noteIrregular(fact: string, remedy = 'Remove it from the test'): void {
    this.isIrregular = true;
    if (this.settings.incomplete) return;
    this.problem ??= `${fact}, so race cannot try every order. ${remedy}, or pass { incomplete: true } to run it anyway.`;
  }

  private readonly noteBypass = (message: unknown): void => {
    const { network, flow } = context.getStore() ?? {};
    const { path } = (message as { request: { path: string } }).request;
    if (network !== this || !DATABASE_PATH.test(path)) return;
    this.problem ??= `The flow ${flow} sent a request that race cannot hold, as a global client does. ${OWN_CLIENTS}`;
  };
}

async function quietTurns(): Promise<void> {
  for (let turn = 0; turn < QUIET_TURNS; turn++) await setImmediate();
}
