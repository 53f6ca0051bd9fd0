// The page of the link in a sign-in email. A link works once, and mail scanners open links, so this waits for a click.

import { useOutbox, useSession } from '@vivarium-db/client/react';
import type { SubmitEvent } from 'react';
import { db } from './db';
import { useRequest } from './useRequest';

export const tokenOfLink = () => (location.pathname === '/sign-in' ? location.hash.slice(1) : '');

export function SignInLink({ onClose }: { onClose(): void }) {
  const { user } = useSession(db);
  const { loading, waiting, failed } = useOutbox(db);
  const { run, isBusy, failure } = useRequest();

  function submit(event: SubmitEvent) {
    event.preventDefault();
    // The client revokes the session that this replaces.
    run(() => db.auth.signIn({ token: tokenOfLink() }).then(onClose));
  }

  if (loading) return null;
  return (
    <form className="sign-in" onSubmit={submit}>
      <h1>Sign in to Tasks</h1>
      {user && <p>You are already signed in. If this link is for another account, it signs you out of this one.</p>}
      {user && waiting.length + failed.length > 0 && (
        <aside>
          Some of your changes are not saved. They stay in this browser until you sign in to this account again.
        </aside>
      )}
      <button type="submit" aria-disabled={isBusy}>
        {isBusy ? 'Please wait…' : 'Sign in with the link'}
      </button>
      {/* A sign-in that has been sent cannot be cancelled. */}
      <button type="button" disabled={isBusy} onClick={onClose}>
        Continue without it
      </button>
      {failure && <p role="alert">{failure}</p>}
    </form>
  );
}
