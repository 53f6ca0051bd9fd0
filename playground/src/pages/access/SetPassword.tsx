//! The dialog that gives a user a new password.

import { hashPassword, setPasswordHash } from '../../api/password';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { toast } from '../../ui/Toast';

interface Props {
  /** Without one the dialog asks for a login. */
  login?: string;
  onDone(): void;
  onClose(): void;
}

export default function SetPassword({ login, onDone, onClose }: Props) {
  const submit = async (values: FormValues) => {
    const user = login ?? values('user').trim();
    await setPasswordHash(user, await hashPassword(values('password')));
    toast(`${user} has a new password, and is signed out.`);
    onDone();
  };
  return (
    <FormDialog
      title={`Set the password of ${login ?? 'a user'}`}
      action="Set password"
      onSubmit={submit}
      onClose={onClose}
    >
      {!login && <TextField label="Login or id" name="user" />}
      <TextField label="New password" name="password" secret autocomplete="new-password" />
      <p>It has at least 8 characters. All sessions of the user are revoked.</p>
    </FormDialog>
  );
}
