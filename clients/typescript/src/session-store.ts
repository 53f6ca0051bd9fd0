// The user, the connection's status and the number of pending writes, as a store.

import { probe } from './fetch.js';
import type { Session, SessionState } from './session.js';
import { type Store, storeOf } from './store.js';

/** While somebody listens and the status is not `online`, it asks the server. That also checks a stored session. */
export function sessionStore(session: Session): Store<SessionState> {
  const { state } = session;
  const isInDoubt = () => state.listeners.size > 0 && state.value.status !== 'online';
  let isProbing = false;
  const keepProbing = async () => {
    isProbing = true;
    for (let failures = 0; isInDoubt(); failures++) {
      // A subscription or a request of the page usually finds out first.
      await session.pause(session.delayMs(failures));
      if (isInDoubt()) await probe(session);
    }
    isProbing = false;
  };
  const { get, subscribe } = storeOf(state);
  return {
    get,
    subscribe: listener =>
      subscribe(value => {
        if (!isProbing) keepProbing();
        listener(value);
      }),
  };
}
