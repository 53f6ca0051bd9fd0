// `db.auth`. Signing out is here, and the other calls are loaded on demand.

import type { Auth } from './auth-types.js';
import { VivariumError } from './errors.js';
import { onDemand } from './on-demand.js';
import { revoke } from './revocation.js';
import type { Session } from './session.js';

const LOADED = [
  'signUp',
  'signIn',
  'refresh',
  'sendCode',
  'sendMail',
  'verify',
  'setPassword',
  'changeEmail',
  'withProvider',
  'linkProvider',
  'finish',
  'withPasskey',
  'addPasskey',
  'methods',
  'unlink',
] as const;

export function authOf(session: Session): Auth {
  const auth = {
    async signOut(options?: { discard?: boolean }) {
      try {
        if (session.device) await (await session.device).clear(options);
      } catch (error) {
        // A storage that fails must not keep the user signed in.
        if (!(error instanceof VivariumError)) await endSession(session);
        throw error;
      }
      await endSession(session);
    },
  } as Record<keyof Auth, unknown>;
  for (const name of LOADED) {
    auth[name] = async (...given: [never, never]) =>
      (await onDemand(import('./sign-in.js'))).callsOf(session)[name](...given);
  }
  return auth as Auth;
}

async function endSession(session: Session): Promise<void> {
  const own = session.account.read();
  session.account.replace(own);
  const token = own ?? (await session.token());
  if (token) await revoke(session, token);
}
