// An HTTP proxy on loopback, in front of a server of the tests. A function of the test handles each request.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Random } from './property.js';

export interface Reply {
  status: number;
  headers: OutgoingHttpHeaders;
  body: string | Buffer;
}

export const JSON_TYPE = { 'content-type': 'application/json' };
const FOREIGN_STATUSES = [
  200, 200, 201, 202, 301, 302, 303, 307, 400, 401, 403, 404, 408, 409, 412, 429, 500, 502, 503,
];
const FOREIGN_BODIES: [OutgoingHttpHeaders, string][] = [
  [{ 'content-type': 'text/html' }, '<h1>No backend</h1>'],
  [{}, ''],
  [JSON_TYPE, '{'],
  [JSON_TYPE, '[]'],
  [JSON_TYPE, 'null'],
  [JSON_TYPE, '{"message":"ok"}'],
  [JSON_TYPE, '{"data":{"status":"queued"}}\n'],
  [JSON_TYPE, '{"errors":[{"message":"denied"}]}'],
  [JSON_TYPE, '{"errors":[{"message":"denied","extensions":{"code":"FORBIDDEN"}}]}\n'],
  [{ 'content-type': 'application/problem+json' }, '{"code":"PRECONDITION_FAILED","detail":"stale"}'],
];

export function drawForeignReply(random: Random): Reply {
  const [headers, body] = random.pick(FOREIGN_BODIES);
  return { status: random.pick(FOREIGN_STATUSES), headers, body };
}

export class Exchange {
  constructor(
    private readonly origin: string,
    readonly path: string,
    readonly incoming: IncomingMessage,
    private readonly body: Buffer,
    readonly outgoing: ServerResponse,
  ) {}

  async open(path = this.path, changed: OutgoingHttpHeaders = {}): Promise<IncomingMessage> {
    const headers = { ...this.incoming.headers, 'accept-encoding': 'identity', ...changed };
    const upstream = request(this.origin + path, { method: this.incoming.method, headers, agent: false });
    return (await once(upstream.end(this.body), 'response'))[0];
  }

  async forward(path = this.path, changed: OutgoingHttpHeaders = {}): Promise<Reply> {
    const response = await this.open(path, changed);
    return { status: response.statusCode ?? 0, headers: response.headers, body: await buffer(response) };
  }

  reply({ status, headers, body }: Reply): void {
    this.outgoing.writeHead(status, { ...headers, connection: 'close' }).end(body);
  }
}

type Handler = (exchange: Exchange) => Promise<void>;

export class ScriptedProxy {
  private readonly routes = new Map<string, { handler: Handler; handled: Promise<void> }>();
  private readonly listener = createServer((incoming, outgoing) => this.dispatch(incoming, outgoing));
  private opened = 0;

  private constructor(private readonly origin: string) {}

  static async start(origin: string): Promise<ScriptedProxy> {
    const proxy = new ScriptedProxy(origin);
    await once(proxy.listener.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  stop(): void {
    this.listener.close().closeAllConnections();
  }

  /** Calls `use` with a base URL. Afterwards none of its requests is in flight, and late ones are dropped. */
  async route<T>(handler: Handler, use: (url: string) => Promise<T>): Promise<T> {
    const [name, route] = [`route-${this.opened++}`, { handler, handled: Promise.resolve() }];
    this.routes.set(name, route);
    try {
      return await use(`http://127.0.0.1:${(this.listener.address() as AddressInfo).port}/${name}`);
    } finally {
      this.routes.delete(name);
      await route.handled;
    }
  }

  private async dispatch(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    // A client that has timed out may not have sent its whole body.
    const body = await buffer(incoming).catch(() => undefined);
    const [, name = '', path = ''] = /^\/([^/]+)(.*)$/.exec(incoming.url ?? '') ?? [];
    const route = this.routes.get(name);
    if (!route || !body) return void outgoing.destroy();
    route.handled = route.handled.then(() => route.handler(new Exchange(this.origin, path, incoming, body, outgoing)));
    // `route` rethrows the failure.
    route.handled.catch(() => outgoing.destroy());
  }
}
