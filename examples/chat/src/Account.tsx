// The user's ways to sign in, and its address. The server allows changes for ten minutes after a sign-in.

import { useState } from 'react';
import { db } from './db';
import { useAction } from './useAction';
import { optionsOf, useMethods } from './ways';

export function Account() {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setIsOpen(true)}>
        Account
      </button>
      {isOpen && (
        <dialog className="sign-in" ref={dialog => dialog?.showModal()} onClose={() => setIsOpen(false)}>
          <Ways />
          <NewAddress />
          <button type="button" onClick={() => setIsOpen(false)}>
            Done
          </button>
        </dialog>
      )}
    </>
  );
}

function Ways() {
  const [methods, reload] = useMethods();
  const { error, run } = useAction();
  const change = (action: () => Promise<unknown>) => () => run(() => action().then(reload));
  const ways = [
    ...(methods?.identities.map(({ id, provider, email }) => ({ id, name: `${provider} ${email ?? ''}` })) ?? []),
    ...(methods?.passkeys.map(({ id, createdAt }) => ({ id, name: `Passkey of ${createdAt.slice(0, 10)}` })) ?? []),
  ];
  return (
    <>
      <h1>Your account</h1>
      <ul aria-label="Ways to sign in">
        {ways.map(({ id, name }) => (
          <li key={id}>
            {name}
            <button type="button" onClick={change(() => db.auth.unlink(id))}>
              Remove
            </button>
          </li>
        ))}
      </ul>
      <div className="ways">
        <button type="button" onClick={change(db.auth.addPasskey)}>
          Add a passkey
        </button>
        {methods?.providers.map(provider => (
          <button
            key={provider}
            type="button"
            onClick={change(() => db.auth.linkProvider(provider, optionsOf(provider)))}
          >
            Link {provider}
          </button>
        ))}
      </div>
      {error && <p role="alert">{error.message}</p>}
    </>
  );
}

function NewAddress() {
  const [isMailed, setIsMailed] = useState(false);
  const { isBusy, error, submit } = useAction();

  const change = submit(async field => {
    await db.auth.changeEmail(isMailed ? { token: field('token').trim() } : { email: field('email') });
    setIsMailed(!isMailed);
  });

  return (
    <form onSubmit={change}>
      <label>
        New address
        <input name="email" type="email" onChange={() => setIsMailed(false)} required />
      </label>
      {isMailed && (
        <label>
          Token{' '}
          <small>{import.meta.env.DEV ? 'from the terminal' : 'or follow the link that we have mailed there'}</small>
          <input name="token" autoComplete="off" required />
        </label>
      )}
      {error && <p role="alert">{error.message}</p>}
      <button type="submit" disabled={isBusy}>
        Change the address
      </button>
    </form>
  );
}
