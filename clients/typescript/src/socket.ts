// One WebSocket with the protocol `graphql-transport-ws`, for one node and one credential.
// Invariant: each subscription on it gets its frames in order, and then one `close` unless it has left.

import type { ResponseErrors, Result } from './errors.js';
import { parse } from './json.js';
import { HANDSHAKE_MS_MAX, LINGER_MS, OPERATIONS_MAX } from './limits.js';
import { deferred, listen } from './platform.js';
import type { Session, Token } from './session.js';

export type Frame =
  | { type: 'next'; payload: Result }
  | { type: 'error'; payload: ResponseErrors }
  | { type: 'close' | 'complete'; code?: number | undefined; reason?: string | undefined };

type Receiver = (frame: Frame) => void;

export interface Socket {
  /** From the acknowledgement. */
  operationsMax: number;
  receivers: Map<string, Receiver>;
  /** Starts a subscription, whose `payload` is JSON text. Returns a function that ends it. */
  subscribe(payload: string, receiver: Receiver): () => void;
}

/** Resolves at the acknowledgement, or with the code of an earlier close. `onClose` is for a later one. */
export function openSocket(session: Session, node: string, token: Token, onClose: () => void) {
  const Implementation = session.WebSocket as typeof WebSocket;
  const socket = new Implementation(`${node.replace('http', 'ws')}/graphql`, 'graphql-transport-ws');
  const [opened, settle] = deferred<Socket | number>();
  const receivers = new Map<string, Receiver>();
  let state: 'opening' | 'open' | Frame = 'opening';
  let lastId = 0;
  let silence: ReturnType<typeof setTimeout>;
  let idleness: typeof silence;
  const send = (frame: object) => socket.send(JSON.stringify(frame));
  const close = ({ code = 0, reason }: { code?: number; reason?: string } = {}) => {
    if (typeof state === 'object') return;
    if (state === 'open') onClose();
    state = { type: 'close', code, reason };
    clearTimeout(silence);
    clearTimeout(idleness);
    unlisten();
    socket.onmessage = null;
    socket.close();
    settle(code);
    for (const receiver of receivers.values()) receiver(state);
    receivers.clear();
  };
  const closeWhenIdle = () => {
    clearTimeout(idleness);
    idleness = setTimeout(() => receivers.size || close(), LINGER_MS);
  };
  const subscribe: Socket['subscribe'] = (payload, receiver) => {
    const id = String(++lastId);
    if (typeof state === 'object') receiver(state);
    else {
      receivers.set(id, receiver);
      socket.send(`{"type":"subscribe","id":"${id}","payload":${payload}}`);
    }
    return () => {
      if (!receivers.delete(id)) return;
      send({ type: 'complete', id });
      closeWhenIdle();
    };
  };
  socket.onopen = () => send({ type: 'connection_init', payload: token ? { authorization: `Bearer ${token}` } : {} });
  socket.onmessage = ({ data }) => {
    clearTimeout(silence);
    // A page sees none of the server's ping frames. Two timers, since a hidden tab may run the first one late.
    silence = setTimeout(() => {
      send({ type: 'ping' });
      silence = setTimeout(close, session.timeoutMs / 2);
    }, session.timeoutMs / 2);
    try {
      const frame = parse(data) as { type: string; id: string; payload?: object };
      if (frame.type !== 'connection_ack') return receivers.get(frame.id)?.(frame as Frame);
      state = 'open';
      closeWhenIdle();
      settle({ operationsMax: OPERATIONS_MAX, ...frame.payload, receivers, subscribe });
    } catch {
      close();
    }
  };
  socket.onclose = close;
  // Node reports a failed handshake only so.
  socket.onerror = () => close();
  silence = setTimeout(close, Math.min(session.timeoutMs, HANDSHAKE_MS_MAX));
  const unlisten = listen('offline', () => close());
  return opened;
}
