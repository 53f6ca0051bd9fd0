//! The application's users: add one, manage its credentials, view as it, end its sessions, block or unblock it.

import { useState } from 'preact/hooks';
import { changeUser, loadUser, loadUsers, type User, type UserChange } from '../../api/access';
import { copyNames } from '../../api/copies';
import { messageOf } from '../../api/errors';
import { isUnrestricted, session } from '../../state/session';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { onDemand } from '../../ui/onDemand';
import { ShortId } from '../../ui/ShortId';
import { toast } from '../../ui/Toast';
import { Listing, usePages } from './Listing';
import { viewData } from './view-data';

const AddUser = onDemand(() => import('./AddUser'));
const Credentials = onDemand(() => import('./Credentials'));
const SetPassword = onDemand(() => import('./SetPassword'));

const COLUMNS = ['login', 'id', 'signs in with', 'sessions', 'state', 'actions'];

const CHANGES: Record<UserChange, { verb: string; done: string; effect: string }> = {
  signOutUser: {
    verb: 'Sign out',
    done: 'Signed out',
    effect: 'All sessions of the user are revoked. The user can sign in again.',
  },
  blockUser: {
    verb: 'Block',
    done: 'Blocked',
    effect: 'The server denies the user access until you unblock the account. No records are deleted.',
  },
  unblockUser: { verb: 'Unblock', done: 'Unblocked', effect: 'The user can sign in again.' },
};

interface Request {
  change: UserChange;
  /** Without one the dialog asks for a login, which reaches users on any page of the list. */
  user?: User;
}

const nameOf = (user: User) => user.login ?? user.id;

function waysOf({ hasPassword, identities, passkeys, subject }: User): string {
  const providers = new Set(identities.map(identity => identity.provider));
  const ways = [hasPassword && 'password', ...providers, passkeys.length && 'passkey', subject && `JWT (${subject})`];
  return ways.filter(Boolean).join(', ') || '–';
}

export function Users() {
  const { rows, error, reload, pager } = usePages(loadUsers);
  const [request, setRequest] = useState<Request>();
  const [dialog, setDialog] = useState<'add' | 'find' | { passwordOf?: string }>();
  const [owner, setOwner] = useState<User>();
  const hasPasswords = session.value?.accounts;
  const ends = { onDone: reload, onClose: () => setDialog(undefined) };
  const button = (change: UserChange, user?: User) => (
    <button
      type="button"
      class={user ? 'ghost' : 'plain'}
      aria-label={user && `${CHANGES[change].verb} ${nameOf(user)}`}
      onClick={() => setRequest({ change, user })}
    >
      {CHANGES[change].verb}
      {!user && ' a user…'}
    </button>
  );
  return (
    <>
      <div class="bar wraps">
        {hasPasswords && isUnrestricted.value && (
          <button type="button" class="plain" onClick={() => setDialog('add')}>
            Add a user…
          </button>
        )}
        {hasPasswords && (
          <button type="button" class="plain" onClick={() => setDialog({})}>
            Set a password…
          </button>
        )}
        <button type="button" class="plain" onClick={() => setDialog('find')}>
          Credentials of a user…
        </button>
        {button('signOutUser')}
        {button('blockUser')}
        {button('unblockUser')}
      </div>
      <Listing
        label="Users"
        columns={COLUMNS}
        error={error}
        empty="No users yet. Users are the records of the collection with @account."
      >
        {rows?.map(user => (
          <tr key={user.id}>
            <td>{user.login}</td>
            <td>
              <ShortId id={user.id} />
            </td>
            <td>{waysOf(user)}</td>
            <td class="mono">{user.sessions}</td>
            <td>{user.blocked ? <span class="bad">⊘ blocked</span> : <span class="ok">● active</span>}</td>
            <td class="row-actions">
              <button
                type="button"
                class="ghost"
                aria-label={`View as ${nameOf(user)}`}
                onClick={() => viewData({ kind: 'user', name: nameOf(user) })}
              >
                View as
              </button>
              {hasPasswords && user.login && (
                <button
                  type="button"
                  class="ghost"
                  aria-label={`Set password of ${user.login}`}
                  onClick={() => setDialog({ passwordOf: nameOf(user) })}
                >
                  Set password
                </button>
              )}
              {button('signOutUser', user)}
              {button(user.blocked ? 'unblockUser' : 'blockUser', user)}
              {user.identities.length + user.passkeys.length > 0 && (
                <button
                  type="button"
                  class="ghost"
                  aria-label={`Credentials of ${nameOf(user)}`}
                  onClick={() => setOwner(user)}
                >
                  Credentials
                </button>
              )}
            </td>
          </tr>
        ))}
      </Listing>
      {pager}
      {dialog === 'add' && <AddUser {...ends} />}
      {typeof dialog === 'object' && <SetPassword login={dialog.passwordOf} {...ends} />}
      {dialog === 'find' && (
        <FormDialog
          title="Identities and passkeys of a user"
          action="Show"
          isReadOnly
          onSubmit={async values => setOwner(await loadUser(values('user').trim()))}
          onClose={ends.onClose}
        >
          <TextField label="Login or id" name="user" />
        </FormDialog>
      )}
      {owner && <Credentials user={owner} onDone={reload} onClose={() => setOwner(undefined)} />}
      {request && <ChangeDialog {...request} onDone={reload} onClose={() => setRequest(undefined)} />}
    </>
  );
}

async function warnOfCopies(user: string): Promise<void> {
  const names = await copyNames(user);
  if (names.length > 0) toast(`The block does not reach these copies, which have the user too: ${names.join(', ')}.`);
}

function ChangeDialog({ change, user, onDone, onClose }: Request & { onDone(): void; onClose(): void }) {
  const { verb, done, effect } = CHANGES[change];
  const submit = async (values: FormValues) => {
    const typed = values('user').trim();
    await changeUser(change, user?.id ?? typed);
    toast(`${done} ${user ? nameOf(user) : typed}.`);
    if (change === 'blockUser') warnOfCopies(user?.id ?? typed).catch(error => toast(messageOf(error)));
    onDone();
  };
  return (
    <FormDialog
      title={user ? `${verb} ${nameOf(user)}?` : `${verb} a user`}
      action={verb}
      destructive={change !== 'unblockUser'}
      onSubmit={submit}
      onClose={onClose}
    >
      {!user && <TextField label="Login or id" name="user" />}
      <p>{effect}</p>
    </FormDialog>
  );
}
