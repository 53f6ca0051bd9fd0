// Signing in and up: with a password, a mailed code, a passkey or a provider.

import { useState } from 'react';
import { CodeForm } from './CodeForm';
import { db } from './db';
import { useAction } from './useAction';
import { optionsOf, useMethods, welcome } from './ways';

type Form = 'password' | 'new' | 'code';

export function SignIn() {
  const [form, setForm] = useState<Form>('password');
  const [methods] = useMethods();
  const { error, run } = useAction();
  const withProvider = (provider: string) => db.auth.withProvider(provider, optionsOf(provider)).then(welcome);
  return (
    <div className="sign-in">
      <h1>{form === 'new' ? 'Join the chat' : 'Sign in to the chat'}</h1>
      {form === 'code' ? <CodeForm /> : <PasswordForm key={form} isNew={form === 'new'} />}
      <div className="ways">
        <button type="button" onClick={() => setForm(form === 'code' ? 'password' : 'code')}>
          {form === 'code' ? 'Use a password' : 'Use a mailed code'}
        </button>
        <button type="button" onClick={() => run(() => db.auth.withPasskey())}>
          Use a passkey
        </button>
        {methods?.providers.map(provider => (
          <button key={provider} type="button" onClick={() => run(() => withProvider(provider))}>
            Continue with {provider}
          </button>
        ))}
      </div>
      {error && <p role="alert">{error.message}</p>}
      <button type="button" onClick={() => setForm(form === 'new' ? 'password' : 'new')}>
        {form === 'new' ? 'I have an account' : 'Create an account'}
      </button>
    </div>
  );
}

function PasswordForm({ isNew }: { isNew: boolean }) {
  const [isMailed, setIsMailed] = useState(false);
  const { isBusy, error, submit } = useAction();

  const enter = submit(async field => {
    const [email, password] = [field('email'), field('password')];
    if (isMailed) await db.auth.verify({ token: field('token').trim(), password });
    if (isNew && !isMailed) {
      await db.auth.signUp({ email, password, data: { name: field('name') } });
      setIsMailed(true);
    } else await db.auth.signIn({ email, password });
  });

  return (
    <form onSubmit={enter}>
      {isNew && (
        <label>
          Name
          <input name="name" autoComplete="nickname" readOnly={isMailed} required />
        </label>
      )}
      <label>
        Email
        <input name="email" type="email" autoComplete="username" readOnly={isMailed} required />
      </label>
      <label>
        Password {isNew && <small>at least 8 characters</small>}
        <input name="password" type="password" autoComplete={isNew ? 'new-password' : 'current-password'} required />
      </label>
      {isMailed && (
        <label>
          Token{' '}
          <small>{import.meta.env.DEV ? 'from the terminal' : 'or follow the link that we have mailed you'}</small>
          <input name="token" autoComplete="off" required />
        </label>
      )}
      {error && <p role="alert">{error.message}</p>}
      <button type="submit" disabled={isBusy}>
        {isNew && !isMailed ? 'Sign up' : 'Sign in'}
      </button>
    </form>
  );
}
