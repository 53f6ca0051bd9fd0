// Signs a user in with a mailed code, or with the link in that mail. A new address signs up.

import { useOutbox } from '@vivarium-db/client/react';
import { type SubmitEvent, useState } from 'react';
import { db } from './db';

const tokenOfLink = () => (location.pathname === '/sign-in' ? location.hash.slice(1) : '');

export function SignIn() {
  const [token, setToken] = useState(tokenOfLink);
  const [isMailed, setIsMailed] = useState(false);
  const [error, setError] = useState<Error>();

  async function enter(form: FormData) {
    const email = String(form.get('email'));
    if (token) {
      // A link works once. It waits for a click, because mail scanners open links too.
      history.replaceState(null, '', '/');
      await db.auth.signIn({ token }).finally(() => setToken(''));
    } else if (isMailed) {
      await db.auth.signIn({ email, code: String(form.get('code')) });
    } else {
      await db.auth.sendCode({ email });
      setIsMailed(true);
    }
  }

  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    setError(undefined);
    enter(new FormData(event.currentTarget)).catch(setError);
  }

  return (
    <form className="sign-in" onSubmit={submit}>
      <div>
        <h1>Sign in to Tasks</h1>
        {!token && <p className="hint">You get a code by mail. A new address creates an account.</p>}
      </div>
      {!token && (
        <label>
          Email <input name="email" type="email" autoComplete="email" onChange={() => setIsMailed(false)} required />
        </label>
      )}
      {isMailed && (
        <label>
          Code, from {import.meta.env.DEV ? 'the terminal' : 'your mail'}
          <input name="code" inputMode="numeric" autoComplete="one-time-code" required />
        </label>
      )}
      <button type="submit">{token || isMailed ? 'Sign in' : 'Send a code'}</button>
      {error && <p role="alert">{error.message}</p>}
    </form>
  );
}

/** For a link that is opened while a user is signed in. The client keeps that user's unsent writes. */
export function LinkOffer() {
  const [token, setToken] = useState(tokenOfLink);
  const [error, setError] = useState<Error>();
  const { loading, waiting, failed } = useOutbox(db);

  function close() {
    history.replaceState(null, '', '/');
    setToken('');
  }

  function accept() {
    close();
    db.auth.signIn({ token }).catch(setError);
  }

  if (error) return <p role="alert">{error.message}</p>;
  if (!token || loading) return null;
  return (
    <aside className="link-offer">
      <p>You have opened a sign-in link. If it is for another account, it signs you out of this one.</p>
      {waiting.length + failed.length > 0 && (
        <p>
          <strong>Some of your changes are not saved.</strong> They stay in this browser until you sign in to this
          account again.
        </p>
      )}
      <button type="button" onClick={accept}>
        Sign in with the link
      </button>
      <button type="button" onClick={close}>
        Ignore it
      </button>
    </aside>
  );
}
