//! The dialog that adds a user: a record of the collection with `@account`, and then its password.

import { useRef, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { isUnanswered, messageOf, reasonOf } from '../../api/errors';
import { ask } from '../../api/http';
import { hashPassword, setPasswordHash } from '../../api/password';
import type { Collection, Input } from '../../collection';
import { collections } from '../../state/server';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import type { Cell } from '../data/edits';
import { areLinked } from '../data/Finder';
import { Field } from '../data/Form';
import { targetOf } from '../data/linking';
import { type Account, accountOf, defaultsOf } from '../data/rules';
import { cellIn, cellOf, type Typed, withCell } from '../data/typing';
import '../data/editors.css';

interface Props {
  onDone(): void;
  onClose(): void;
}

export default function AddUser(props: Props) {
  const { value, error } = useLoaded(declaredSchema);
  const account = value && accountOf(value.sdl);
  const collection = collections.value.find(one => one.name === account?.collection);
  if (value && account && collection?.writes.create)
    return <UserForm {...props} sdl={value.sdl} account={account} collection={collection} />;
  if (!value && !error) return null;
  return (
    <FormDialog title="Add a user" action="Add user" isWaiting onSubmit={props.onClose} onClose={props.onClose}>
      <p role="alert">{error ?? 'The API does not allow creating the records of users.'}</p>
    </FormDialog>
  );
}

/** The login first, then what a record must have and what decides a user's rights. The rest is edited in Data. */
function inputsOf({ create }: Collection, { login, role, verified }: Account): Input[] {
  const others = create.filter(({ name, required }) => name !== login && (required || [role, verified].includes(name)));
  return [...create.filter(({ name }) => name === login).map(one => ({ ...one, required: true })), ...others];
}

/** A user whose address is not verified cannot sign in, so the form begins with one that is. */
function blank(collection: Collection, { verified }: Account): Typed {
  const edit: Typed = { kind: 'create', collection, id: '', data: {} };
  const input = collection.create.find(one => one.name === verified);
  return input ? withCell(edit, input, cellOf(input, new Date().toISOString().replace(/\.\d+/, ''))) : edit;
}

async function create({ collection: { name, writes, payload }, data }: Typed): Promise<string> {
  const mutation = `mutation ($data: ${name}Create!) { added: ${writes.create}(data: $data) { user: ${payload} { id } } }`;
  return (await ask(mutation, { data })).added.user.id;
}

function UserForm(props: Props & { sdl: string; account: Account; collection: Collection }) {
  const { sdl, account, collection, onDone, onClose } = props;
  const inputs = inputsOf(collection, account);
  const defaults = defaultsOf(sdl, collection.name);
  const [edit, setEdit] = useState(() => blank(collection, account));
  const latest = useRef(edit);
  /** The record's id, once it exists: another attempt only sets the password. */
  const [id, setId] = useState<string>();
  const change = (input: Input, cell: Cell) => {
    latest.current = withCell(latest.current, input, cell);
    setEdit(latest.current);
  };
  const submit = async (values: FormValues) => {
    if (!(await areLinked())) throw new Error('Choose the related record, or clear its search.');
    for (const input of inputs) change(input, cellIn(latest.current, input));
    const invalid = Object.keys(latest.current.faults ?? {});
    if (invalid.length > 0) throw new Error(`Correct ${invalid.join(', ')} first.`);
    const hash = await hashPassword(values('password'));
    const user = id ?? (await create(latest.current));
    setId(user);
    try {
      await setPasswordHash(user, hash);
    } catch (error) {
      if (isUnanswered(error))
        throw new Error(`The user was added. ${reasonOf(error)} Set the password again to make sure that it is saved.`);
      throw new Error(`The user was added, but has no password yet. ${messageOf(error)}`);
    } finally {
      onDone();
    }
    toast(`Added ${latest.current.data[account.login ?? '']}.`);
  };
  return (
    <FormDialog title="Add a user" action={id ? 'Set password' : 'Add user'} onSubmit={submit} onClose={onClose}>
      {inputs.map(input => (
        <Field
          key={input.name}
          input={input}
          cell={cellIn(edit, input)}
          fault={edit.faults?.[input.name]}
          target={targetOf(collection, input)}
          hint={input.required ? 'required' : (defaults.get(input.name) ?? 'null')}
          isOptional={!input.required}
          isFixed={false}
          isEncrypted={false}
          isLocked={id !== undefined}
          onChange={cell => change(input, cell)}
        />
      ))}
      <TextField label="Password" name="password" secret autocomplete="new-password" />
      <p class="muted">It has at least 8 characters. Edit the other fields of {collection.name} in Data.</p>
    </FormDialog>
  );
}
