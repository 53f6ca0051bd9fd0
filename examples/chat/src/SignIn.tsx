// One form for signing in and signing up.

import { type SubmitEvent, useState } from 'react';
import { db } from './db';

export function SignIn() {
  const [isNew, setIsNew] = useState(false);
  const [isBusy, setIsBusy] = useState(false);
  const [error, setError] = useState<Error>();

  async function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const email = String(form.get('email'));
    const password = String(form.get('password'));
    setIsBusy(true);
    try {
      if (isNew) await db.auth.signUp({ email, password, data: { name: form.get('name') } });
      else await db.auth.signIn({ email, password });
    } catch (failure) {
      setError(failure as Error);
    }
    setIsBusy(false);
  }

  function toggle() {
    setIsNew(!isNew);
    setError(undefined);
  }

  return (
    <form className="sign-in" onSubmit={submit}>
      <h1>{isNew ? 'Join the chat' : 'Sign in to the chat'}</h1>
      {isNew && (
        <label>
          Name
          <input name="name" autoComplete="nickname" required />
        </label>
      )}
      <label>
        Email
        <input name="email" type="email" autoComplete="username" required />
      </label>
      <label>
        Password {isNew && <small>at least 8 characters</small>}
        <input name="password" type="password" autoComplete={isNew ? 'new-password' : 'current-password'} required />
      </label>
      {error && <p role="alert">{error.message}</p>}
      <button type="submit" disabled={isBusy}>
        {isNew ? 'Sign up' : 'Sign in'}
      </button>
      <button type="button" onClick={toggle}>
        {isNew ? 'I have an account' : 'Create an account'}
      </button>
    </form>
  );
}
