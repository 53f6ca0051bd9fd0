//! One form for signing in and signing up.

import { type SubmitEvent, useState } from 'react';
import { startSession } from './vivarium';

export function SignIn({ notice, onSignedIn }: { notice: string; onSignedIn(token: string): void }) {
  const [isNew, setIsNew] = useState(false);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState(notice);

  const submit = (event: SubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    setBusy(true);
    setError('');
    startSession(isNew ? 'sign-up' : 'sign-in', String(form.get('email')), String(form.get('password')))
      .then(onSignedIn, (failure: Error) => setError(failure.message))
      .finally(() => setBusy(false));
  };
  const toggle = () => {
    setIsNew(!isNew);
    setError('');
  };

  return (
    <form className="card sign-in" onSubmit={submit}>
      <h1>{isNew ? 'Create your account' : 'Sign in to your to-dos'}</h1>
      <label>
        Email
        <input name="email" type="email" autoComplete="username" required />
      </label>
      <label>
        Password{isNew && ' (at least 8 characters)'}
        <input name="password" type="password" autoComplete={isNew ? 'new-password' : 'current-password'} required />
      </label>
      {error && <p role="alert">{error}</p>}
      <button type="submit" disabled={busy}>
        {isNew ? 'Sign up' : 'Sign in'}
      </button>
      <button type="button" onClick={toggle}>
        {isNew ? 'I already have an account' : 'Create an account'}
      </button>
    </form>
  );
}
