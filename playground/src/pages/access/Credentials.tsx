//! The dialog that lists a user's identities and passkeys, and removes one.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { type User, unlinkCredential } from '../../api/access';
import { FormDialog } from '../../ui/FormDialog';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { millisOfMicros } from './Listing';
import './credentials.css';

interface Props {
  user: User;
  onDone(): void;
  onClose(): void;
}

const time = (micros: string) => <Time of={millisOfMicros(micros)} />;

export default function Credentials({ user, onDone, onClose }: Props) {
  const [chosen, setChosen] = useState('');
  const name = user.login ?? user.id;
  const submit = async () => {
    await unlinkCredential(user.id, chosen);
    toast(`The credential is removed, and the sessions of ${name} are revoked.`);
    onDone();
  };
  const choice = (id: string, title: string, detail: ComponentChildren) => (
    <label key={id}>
      <input type="radio" name="credential" checked={id === chosen} onChange={() => setChosen(id)} />
      <span>{title}</span>
      <span class="muted">{detail}</span>
    </label>
  );
  const choices = [
    ...user.identities.map(({ id, provider, email, createdMicros }) =>
      choice(id, email ? `${provider}: ${email}` : provider, <>Linked {time(createdMicros)}</>),
    ),
    ...user.passkeys.map(passkey =>
      choice(
        passkey.id,
        passkey.name ? `Passkey: ${passkey.name}` : 'Passkey',
        <>
          Added {time(passkey.createdMicros)},{' '}
          {passkey.lastUsedMicros ? <>last used {time(passkey.lastUsedMicros)}</> : 'no use recorded'}
        </>,
      ),
    ),
  ];
  return (
    <FormDialog
      title={`Identities and passkeys of ${name}`}
      action="Remove"
      destructive
      isWaiting={!chosen}
      onSubmit={submit}
      onClose={onClose}
    >
      {choices.length === 0 ? (
        <p>This user has no identity at a provider, and no passkey.</p>
      ) : (
        <>
          <div class="credentials" role="radiogroup" aria-label="Credential to remove">
            {choices}
          </div>
          <p>Removing one revokes all sessions of the user.</p>
          {choices.length === 1 && !user.hasPassword && (
            <p class="warn">⚠ This user has no password, and no other identity or passkey.</p>
          )}
        </>
      )}
    </FormDialog>
  );
}
