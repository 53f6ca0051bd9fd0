//! Signing in with a key or as a user, and signing out.

import { useState } from 'preact/hooks';
import { endSession, startSession, verifyKey } from '../api/auth';
import { credential, database, forgetCredentials, switchCredential } from '../api/connection';
import { isRefusal } from '../api/errors';
import { unkeptChanges } from '../state/leaving';
import { session } from '../state/session';
import { FormDialog, type FormValues, TextField } from '../ui/FormDialog';
import { named, Tabs } from '../ui/Tabs';
import { closeDialog } from './dialogs';

export function SignInDialog() {
  const [method, setMethod] = useState(credential()?.kind === 'session' ? 'User' : 'Key');
  const submit = async (values: FormValues) =>
    switchCredential(
      await (method === 'Key'
        ? verifyKey(values('key').trim())
        : startSession(values('email').trim(), values('password'))),
    );
  return (
    <FormDialog title={`Sign in to ${database}`} action="Sign in" isReadOnly onSubmit={submit} onClose={closeDialog}>
      {session.value?.accounts !== false && (
        <Tabs small label="Sign-in method" tabs={named('Key', 'User')} value={method} onChange={setMethod} />
      )}
      {method === 'Key' ? (
        <>
          <TextField key="key" label="API key or JWT" name="key" secret autofocus />
          <p class="muted">
            The first admin key is in the file <code>admin-key</code> of the server's data directory.
          </p>
        </>
      ) : (
        <>
          <TextField
            key="email"
            label="Email"
            name="email"
            autocomplete="username"
            defaultValue={credential()?.login}
          />
          <TextField label="Password" name="password" autocomplete="current-password" secret />
        </>
      )}
      {unkeptChanges.exists() && (
        <p class="warn">Signing in reloads the page, and discards your uncommitted changes to records.</p>
      )}
      <p class="muted">Only this browser tab is signed in.</p>
    </FormDialog>
  );
}

export const callerName = (): string =>
  credential()?.login ?? session.value?.name.replace(/^(cluster-)?key:/, '') ?? '';

export function AccountDialog() {
  const [hasFailed, setFailed] = useState(false);
  const isUser = credential()?.kind === 'session';
  const signOut = async () => {
    if (isUser && !hasFailed) {
      await endSession().catch(error => {
        if (isRefusal(error)) return;
        setFailed(true);
        throw new Error(
          'The server could not confirm that the session was revoked, so it may stay valid until it expires.',
        );
      });
    }
    forgetCredentials();
  };
  return (
    <FormDialog
      title={`Signed in as ${callerName()}`}
      action={hasFailed ? 'Sign out of this tab only' : 'Sign out'}
      onSubmit={signOut}
      onClose={closeDialog}
    >
      <p>
        Roles: <code>{session.value?.roles.join(', ')}</code>
      </p>
      <p class="muted">
        Signing out {isUser ? 'revokes the session' : 'removes the key from this tab'} and discards uncommitted changes
        to records. Your operations and their history stay in this browser.
      </p>
    </FormDialog>
  );
}
