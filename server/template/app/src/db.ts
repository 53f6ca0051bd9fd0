import { connect } from '@vivarium-db/client';

if (!import.meta.env.VITE_VIVARIUM_URL) {
  const message = "VITE_VIVARIUM_URL is not set. Build the app with the database's URL in it, or run `npm run dev`.";
  document.body.textContent = message;
  throw new Error(message);
}

/** With `offline`, the last results and the writes of `db.write` survive a reload. */
export const db = connect({ url: import.meta.env.VITE_VIVARIUM_URL, session: localStorage, offline: true });

/** This item of localStorage stays until the user signs out. If it is there without a user, the session has ended. */
export const SIGNED_IN = 'signed-in';
