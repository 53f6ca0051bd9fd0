// Puts the subscriptions of a client on a shared socket, and finds out whether sockets pass at all.
// Invariant: an outage is not taken for a lack of sockets, since six HTTP streams use up a browser's connections.

import type { Attempt } from './attempt.js';
import { localError, NetworkError, VivariumError } from './errors.js';
import { probe } from './fetch.js';
import { BLOCKED_MS, UNREAD_MAX } from './limits.js';
import { type Interruption, interruptionOf, type Message, messageOf } from './message.js';
import { deferred, onAbort, untilAborted } from './platform.js';
import type { Session, Token } from './session.js';
import { type Frame, openSocket, type Socket } from './socket.js';

/** The close codes for a message that the server cannot take. Over HTTP it says which and why. */
const BAD_MESSAGE_CODES: unknown[] = [1009, 4400];
const UNAVAILABLE_CODES: unknown[] = [1012, 1013];
const FORBIDDEN_CODE = 4403;

/** `http`: this subscription needs the other transport. `again`: nothing has failed, so it resumes at once. */
type End = Interruption | 'http' | 'again';
type Opening = Promise<Socket | Interruption | undefined>;

/** The messages of one connection. `body` is the operation as a JSON object. */
export async function* overSocket<Data>(
  session: Session,
  attempt: Attempt,
  token: Token,
  body: string,
  after: string | undefined,
): AsyncGenerator<Message<Data>, End> {
  const { sockets } = session;
  // A further socket takes what exceeds the server's limit for one.
  for (let index = 0; session.WebSocket && performance.now() >= session.socketsBlockedUntil; index++) {
    const key = `${index} ${attempt.node} ${token}`;
    if (!sockets.has(key))
      sockets.set(
        key,
        open(session, attempt.node, token, () => sockets.delete(key)),
      );
    const socket = await untilAborted(sockets.get(key) as Opening, attempt.ended);
    if (socket && 'error' in socket) return socket;
    if (!socket) break;
    if (socket.receivers.size >= socket.operationsMax) continue;
    const payload = after ? `${body.slice(0, -1)},"extensions":${JSON.stringify({ after })}}` : body;
    return yield* receive<Data>(socket, attempt, payload);
  }
  return 'http';
}

/** Browsers hide why a handshake failed. Sockets do not pass if one fails both before and after a request succeeds. */
async function open(session: Session, node: string, token: Token, forget: () => void): Opening {
  const dial = async () => {
    try {
      const socket = await openSocket(session, node, token, forget);
      if (typeof socket !== 'number') return socket;
      return UNAVAILABLE_CODES.includes(socket) ? closed(node, socket) : undefined;
    } catch {
      // A page's security policy forbids it.
      return undefined;
    }
  };
  const outcome = (await dial()) ?? (await probe(session)) ?? (await dial());
  if (!outcome) session.socketsBlockedUntil = performance.now() + BLOCKED_MS;
  if (!outcome || 'error' in outcome) forget();
  else session.reconnected.set(undefined);
  return outcome;
}

async function* receive<Data>(socket: Socket, attempt: Attempt, payload: string): AsyncGenerator<Message<Data>, End> {
  const unread: (Frame | undefined)[] = [];
  let wake = () => {};
  const push = (frame?: Frame) => {
    if (unread.push(frame) === UNREAD_MAX) stop();
    wake();
  };
  const stop = () => {
    leave();
    push();
  };
  const leave = socket.subscribe(payload, push);
  onAbort(attempt.ended, stop);
  for (let isFirst = true; ; isFirst = false) {
    const [arrival, arrive] = deferred();
    wake = arrive;
    if (unread.length === 0) await arrival;
    const frame = unread.shift();
    if (!frame) return 'again';
    if (frame.type === 'next') yield messageOf(frame.payload);
    else if (frame.type === 'error') return interruptionOf(new VivariumError(frame.payload));
    else
      return isFirst && BAD_MESSAGE_CODES.includes(frame.code)
        ? 'http'
        : closed(attempt.node, frame.code, frame.reason);
  }
}

function closed(node: string, code: number | undefined, reason?: string): Interruption {
  const message = reason || `${node} closed the stream.`;
  if (code === FORBIDDEN_CODE) return interruptionOf(localError('UNAUTHENTICATED', message));
  const isUnavailable = UNAVAILABLE_CODES.includes(code);
  return interruptionOf(isUnavailable ? localError('UNAVAILABLE', message) : new NetworkError(message));
}
