// The pages to which mails and providers lead.

import { useEffect } from 'react';
import { useReport } from './Alerts';
import { db } from './db';
import { useAction } from './useAction';
import { welcome } from './ways';

/** At /back/PROVIDER. It shows nothing, and leaves that address when it is done. */
export function ProviderReturn() {
  const report = useReport();
  useEffect(() => {
    if (!location.pathname.startsWith('/back/')) return;
    db.auth
      .finish()
      .then(welcome)
      .catch(report)
      .finally(() => history.replaceState(null, '', '/'));
  }, [report]);
  return null;
}

/** At /mail#KIND=TOKEN. It waits for a click, because mail scanners open links too. */
export function MailReturn() {
  const [kind, token = ''] = location.hash.slice(1).split('=');
  const { isBusy, error, submit } = useAction();

  const redeem = submit(async field => {
    if (kind === 'VERIFY') await db.auth.verify({ token, password: field('password') });
    else if (kind === 'RESET') await db.auth.setPassword({ token, new: field('password') });
    else if (kind === 'NEW_EMAIL') await db.auth.changeEmail({ token });
    else await db.auth.signIn({ token });
    location.replace('/');
  });

  return (
    <form className="sign-in" onSubmit={redeem}>
      <h1>{kind === 'VERIFY' || kind === 'NEW_EMAIL' ? 'Confirm your address' : 'Sign in to the chat'}</h1>
      {(kind === 'VERIFY' || kind === 'RESET') && (
        <label>
          {kind === 'RESET' ? 'New password' : 'Password'}
          <input name="password" type="password" required />
        </label>
      )}
      {error && <p role="alert">{error.message}</p>}
      <button type="submit" disabled={isBusy}>
        Continue
      </button>
    </form>
  );
}
