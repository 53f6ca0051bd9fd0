//! Creating, rotating and revoking a key. A new token is shown once.

import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import { createKey, type IssuedKey, type Key, loadGrants, revokeKey, rotateKey } from '../../api/access';
import { database, storeCredential } from '../../api/connection';
import { parseRoles, rolesOf } from '../../roles';
import { look } from '../../state/server';
import { privileges, session } from '../../state/session';
import { Dialog } from '../../ui/Dialog';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { useLoaded } from '../../ui/useLoaded';

/** Outside the components: the first key can lock this page for a moment, and its token must survive that. */
const issued = signal<IssuedKey | undefined>(undefined);

/** Whether this tab is signed in with the key. */
export const isOwn = (key: Key): boolean =>
  session.value?.name === `${key.database === null ? 'cluster-key' : 'key'}:${key.name}`;

function present(result: IssuedKey): void {
  issued.value = result;
  if (!result.first && !isOwn(result.key)) return;
  storeCredential({ kind: 'key', token: result.token });
  void look();
}

export function CreateDialog({ isFirst, onClose }: { isFirst: boolean; onClose(): void }) {
  const { value: grants = [] } = useLoaded(loadGrants);
  const roles = ['admin', 'monitor', ...rolesOf(grants).filter(role => role !== 'public' && role !== 'user')];
  const submit = async (values: FormValues) => {
    const days = Number(values('days'));
    present(
      await createKey({
        name: values('name').trim(),
        roles: parseRoles(values('roles')),
        cluster: isFirst || values('cluster') !== '',
        expiresInSeconds: days ? String(days * 86_400) : undefined,
        neverExpires: !days,
      }),
    );
  };
  return (
    <FormDialog
      title={isFirst ? 'Create the first key' : `Create a key for ${database}`}
      action="Create key"
      onSubmit={submit}
      onClose={onClose}
    >
      <TextField label="Name" name="name" defaultValue={isFirst ? 'admin' : ''} />
      <TextField
        label="Roles, separated by commas"
        name="roles"
        defaultValue={isFirst ? 'admin' : ''}
        readOnly={isFirst}
        suggestions={roles}
      />
      {isFirst ? (
        <p class="warn">
          ⚠ The first key permanently closes all databases, except in the demo and with --dev. Programs without a
          credential then get only what rules open to the public. This tab signs in with the new key.
        </p>
      ) : (
        <label class="column">
          Expires after days (empty: never)
          <input type="number" name="days" min={1} max={3650} defaultValue="90" />
        </label>
      )}
      {!isFirst && privileges.value?.clusterAdmin && (
        <label class="check">
          <input type="checkbox" name="cluster" /> Cluster key: valid in all databases
        </label>
      )}
    </FormDialog>
  );
}

interface KeyProps {
  apiKey: Key;
  onClose(): void;
}

export function RotateDialog({ apiKey, onClose }: KeyProps) {
  return (
    <FormDialog
      title={`Rotate ${apiKey.name}?`}
      action="Rotate key"
      onSubmit={() => rotateKey(apiKey).then(present)}
      onClose={onClose}
    >
      <p>
        The key gets a new token. The old token stays valid for up to 24 hours: if it has leaked, revoke the key
        instead.
      </p>
      {isOwn(apiKey) && <p>This tab switches to the new token.</p>}
    </FormDialog>
  );
}

export function RevokeDialog({ apiKey, onClose }: KeyProps) {
  return (
    <FormDialog
      title={`Revoke ${apiKey.name}?`}
      action="Revoke key"
      destructive
      onSubmit={() => revokeKey(apiKey)}
      onClose={onClose}
    >
      <p>The server rejects this key from now on. This cannot be undone.</p>
      {isOwn(apiKey) && <p class="warn">⚠ This tab is signed in with it.</p>}
    </FormDialog>
  );
}

export function IssuedDialog() {
  const [status, setStatus] = useState('');
  if (!issued.value) return null;
  const { token, key, file } = issued.value;
  const close = () => {
    issued.value = undefined;
    setStatus('');
  };
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(token);
      setStatus('Copied.');
    } catch {
      setStatus('Could not copy. Select the token and copy it.');
    }
  };
  return (
    <Dialog label={`Key ${key.name}`} onClose={close} ignoresBackdrop>
      <div class="body form">
        <h2>Key {key.name}</h2>
        <p>Copy the token now: it is not shown again.</p>
        <input class="mono" aria-label="Token" readOnly value={token} onFocus={event => event.currentTarget.select()} />
        {file && (
          <p class="muted">
            The server also wrote it to <code>{file}</code>.
          </p>
        )}
      </div>
      <div class="buttons">
        <span class="grow muted" role="status">
          {status}
        </span>
        <button type="button" class="ghost" onClick={close}>
          Close
        </button>
        <button type="button" class="run" onClick={() => void copy()}>
          Copy
        </button>
      </div>
    </Dialog>
  );
}
