// An HTTP proxy before a server of the tests. It records requests, and breaks those that it is told to.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import type { Server } from '../../../server/tests/clients/src/server.js';

export type Fault =
  /** The server answers, and the connection closes before the client gets a byte. */
  | 'lose'
  /** The server answers, and the client gets nothing on a connection that stays open. */
  | 'stall'
  /** The connection closes after this many bytes of the body. */
  | { cutAfter: number }
  /** The proxy answers by itself. */
  | { status: number; headers?: Record<string, string>; body?: string };

export class FaultyProxy {
  url = '';
  readonly requests: IncomingHttpHeaders[] = [];
  /** Each request takes the first. */
  readonly faults: Fault[] = [];
  /** What happens to each request with a larger body. */
  limit: { bytes: number; fault: Fault } | undefined;
  private readonly listener = createServer((incoming, outgoing) => this.forward(incoming, outgoing));

  private constructor(private readonly server: Server) {}

  static async start(context: TestContext, server: Server): Promise<FaultyProxy> {
    const proxy = new FaultyProxy(server);
    await once(proxy.listener.listen(0, '127.0.0.1'), 'listening');
    proxy.url = `http://127.0.0.1:${(proxy.listener.address() as AddressInfo).port}`;
    context.after(() => proxy.listener.close().closeAllConnections());
    return proxy;
  }

  disconnect(): void {
    this.listener.closeAllConnections();
  }

  /** The value of a header in each request so far. */
  sent(name: string): unknown[] {
    return this.requests.map(headers => headers[name]);
  }

  private forward(incoming: IncomingMessage, outgoing: ServerResponse): void {
    this.requests.push(incoming.headers);
    const isTooLarge = this.limit && Number(incoming.headers['content-length']) > this.limit.bytes;
    const planned = isTooLarge ? this.limit?.fault : this.faults.shift();
    const fault = planned ?? (this.server.isRunning ? { cutAfter: Infinity } : { status: 502 });
    if (typeof fault === 'object' && 'status' in fault) {
      outgoing.writeHead(fault.status, fault.headers).end(fault.body ?? 'from the proxy');
      return;
    }
    const { method, headers } = incoming;
    const upstream = request(this.server.origin + incoming.url, { method, headers, agent: false }, answer => {
      answer.on('error', () => outgoing.destroy());
      if (fault === 'lose') outgoing.destroy();
      else if (fault !== 'stall') relay(answer, outgoing, fault.cutAfter);
    });
    outgoing.on('close', () => upstream.destroy());
    incoming.pipe(upstream.on('error', () => outgoing.destroy()));
  }
}

function relay(answer: IncomingMessage, outgoing: ServerResponse, bytesMax: number): void {
  let left = bytesMax;
  outgoing.writeHead(answer.statusCode ?? 502, answer.headers);
  answer.on('data', (chunk: Buffer) => {
    if (left <= 0) return;
    const isLast = chunk.length >= left;
    outgoing.write(chunk.subarray(0, left), () => isLast && outgoing.destroy());
    left -= chunk.length;
  });
  answer.on('end', () => left > 0 && outgoing.end());
}
