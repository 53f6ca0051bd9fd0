//! The top bar's controls for the database, the view and the caller, with their dialogs and commands.

import { credential, database } from '../api/connection';
import { isAdmin, refusal, session } from '../state/session';
import { useCommands } from '../ui/commands';
import { DatabaseDialog } from './Databases';
import { openDialog, type ShellDialog, shellDialog } from './dialogs';
import { AccountDialog, callerName, SignInDialog } from './SignIn';
import { ViewAsDialog } from './ViewAs';

const DIALOGS = { 'sign-in': SignInDialog, account: AccountDialog, database: DatabaseDialog, 'view-as': ViewAsDialog };

const isSignedIn = () => !refusal.value && credential() !== undefined;

export function DatabaseButton() {
  return (
    <button
      type="button"
      class="plain ellipsis identity"
      aria-label={`Database: ${database}. Switch database`}
      onClick={() => openDialog('database')}
    >
      {database} <span class="muted">▾</span>
    </button>
  );
}

export function CallerButtons() {
  const name = (session.value && callerName()) || 'Account';
  return (
    <>
      {isAdmin.value && (
        <button type="button" class="ghost" onClick={() => openDialog('view-as')}>
          View as
        </button>
      )}
      {isSignedIn() ? (
        <button
          type="button"
          class="plain ellipsis identity"
          aria-label={`Signed in as ${name}`}
          onClick={() => openDialog('account')}
        >
          {name}
        </button>
      ) : (
        <button type="button" class="ghost" onClick={() => openDialog('sign-in')}>
          Sign in
        </button>
      )}
    </>
  );
}

export function IdentityDialogs() {
  const command = (name: string, dialog: ShellDialog) => ({ name, detail: 'command', act: () => openDialog(dialog) });
  useCommands(
    'identity',
    [
      command('Switch database', 'database'),
      isSignedIn() ? command('Sign out', 'account') : command('Sign in', 'sign-in'),
      ...(isAdmin.value ? [command('View as a role or user', 'view-as')] : []),
    ],
    [session.value, refusal.value],
  );
  const Open = shellDialog.value && DIALOGS[shellDialog.value];
  return Open ? <Open /> : null;
}
