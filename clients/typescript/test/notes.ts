// A server with the schema of the tests, and operations on it.

import type { TestContext } from 'node:test';
import { type Client, connect, type Document } from '@vivarium-db/client';
import { Server } from '../../../server/tests/clients/src/server.js';

export const Create: Document<{ createNote: { note: { id: string } } }, { text: string }> =
  'mutation ($text: String!) { createNote(data: { text: $text }) { note { id } } }';

export const Count: Document<{ notes: { totalCount: number } }, { text: string }> =
  'query ($text: String!) { notes(where: { text: { eq: $text } }) { totalCount } }';

/** A client subscribes over HTTP, unless its test passes this. */
export const { WebSocket } = globalThis;
Reflect.deleteProperty(globalThis, 'WebSocket');

let started = 0;

export async function startServer(
  context?: TestContext,
  schema = 'test/schema.graphql',
  options: string[] = [],
): Promise<Server> {
  const server = new Server(`server-${started++}`, ['--schema', schema, ...options]);
  context?.after(() => server.stop());
  await server.start();
  return server;
}

export const direct = (server: Server): Client => connect({ url: server.origin });

/** How many notes have this text. */
export async function count(server: Server, text: string): Promise<number> {
  return (await direct(server).request(Count, { text })).notes.totalCount;
}
