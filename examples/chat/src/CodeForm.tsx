// Signing in or up with a mailed code.

import { useState } from 'react';
import { db } from './db';
import { useAction } from './useAction';

export function CodeForm() {
  const [isMailed, setIsMailed] = useState(false);
  const { isBusy, error, submit } = useAction();

  const enter = submit(async field => {
    const email = field('email');
    if (isMailed)
      await db.auth.signIn({ email, code: field('code'), data: { name: email.split('@')[0]?.slice(0, 40) } });
    else await db.auth.sendCode({ email });
    setIsMailed(true);
  });

  return (
    <form onSubmit={enter}>
      <label>
        Email
        <input name="email" type="email" autoComplete="username" onChange={() => setIsMailed(false)} required />
      </label>
      {isMailed && (
        <label>
          Code <small>8 digits, from {import.meta.env.DEV ? 'the terminal' : 'your mail'}</small>
          <input name="code" inputMode="numeric" autoComplete="one-time-code" required />
        </label>
      )}
      {error && <p role="alert">{error.message}</p>}
      <button type="submit" disabled={isBusy}>
        {isMailed ? 'Sign in' : 'Send a code'}
      </button>
    </form>
  );
}
