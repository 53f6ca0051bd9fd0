// Signs a user in with an emailed code. A new email address signs up.

import { type SubmitEvent, useEffect, useState } from 'react';
import { db, SIGNED_IN } from './db';
import { useRequest } from './useRequest';

/** The server sends an address at most one email in this time. */
const RESEND_MS = 60_000;

export function SignIn() {
  const [email, setEmail] = useState('');
  const [code, setCode] = useState('');
  const [isSent, setIsSent] = useState(false);
  const [mayResend, setMayResend] = useState(false);
  const { run, isBusy, failure } = useRequest();

  useEffect(() => {
    if (!isSent || mayResend) return;
    const timer = setTimeout(() => setMayResend(true), RESEND_MS);
    return () => clearTimeout(timer);
  }, [isSent, mayResend]);

  async function sendCode() {
    await db.auth.sendCode({ email });
    setCode('');
    setIsSent(true);
    setMayResend(false);
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    run(isSent ? () => db.auth.signIn({ email, code }) : sendCode);
  }

  return (
    <form className="sign-in" onSubmit={submit}>
      <div>
        <h1>Sign in to Tasks</h1>
        <p className="hint">You get a code by email. A new email address creates an account.</p>
      </div>
      {localStorage.getItem(SIGNED_IN) && (
        <aside>Your session has ended. Unsent changes are saved when you sign in to the same account.</aside>
      )}
      <label>
        Email
        <input
          type="email"
          autoComplete="email"
          value={email}
          onChange={event => {
            setEmail(event.target.value);
            setIsSent(false);
          }}
          readOnly={isBusy}
          required
        />
      </label>
      {isSent && (
        <label>
          Code, from {import.meta.env.DEV ? 'the terminal' : 'your inbox'}
          <input
            ref={focus}
            inputMode="numeric"
            autoComplete="one-time-code"
            value={code}
            onChange={event => setCode(event.target.value)}
            required
          />
        </label>
      )}
      <button type="submit" aria-disabled={isBusy}>
        {isBusy ? 'Please wait…' : isSent ? 'Sign in' : 'Send a code'}
      </button>
      {isSent && (
        <button type="button" disabled={!mayResend} onClick={() => run(sendCode)}>
          Send a new code{!mayResend && ' (after a minute)'}
        </button>
      )}
      {failure && <p role="alert">{failure}</p>}
    </form>
  );
}

function focus(input: HTMLInputElement | null) {
  input?.focus();
}
