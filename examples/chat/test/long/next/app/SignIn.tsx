'use client';

import { useActionState } from 'react';
import { signIn } from './actions';

export function SignIn() {
  const [refusal, action, isPending] = useActionState(signIn, '');
  return (
    <form action={action}>
      <input name="email" type="email" aria-label="Email" />
      <input name="password" type="password" aria-label="Password" />
      <button type="submit">Sign in</button>
      {refusal && !isPending && <p role="alert">{refusal}</p>}
    </form>
  );
}
