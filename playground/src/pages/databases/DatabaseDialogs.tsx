//! The dialogs that create a database, limit it, and take it away. What loses data asks for the name to be typed.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { homeOf, MAIN, database as selected } from '../../api/connection';
import {
  type Contents,
  changeDatabase,
  type Database,
  loadContents,
  requireSame,
  setQuotas,
} from '../../api/databases';
import { messageOf } from '../../api/errors';
import { href } from '../../router';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { toast } from '../../ui/Toast';
import { useLoaded } from '../../ui/useLoaded';
import { counted } from '../../words';
import { parseQuota, QUOTAS, type QuotaName, quotaInput } from './quotas';

export interface Props {
  database: Database;
  onClose(): void;
}

export function CreateDialog({ onClose }: Pick<Props, 'onClose'>) {
  const create = async (values: FormValues) => {
    const name = values('name').trim();
    await changeDatabase('create', name);
    toast(`Created ${name}.`, { name: 'Open it', act: () => location.assign(homeOf(name) + href('overview')) });
  };
  return (
    <FormDialog title="New database" action="Create" onSubmit={create} onClose={onClose}>
      <TextField label="Name" name="name" autofocus />
      <p class="muted">Up to 63 lowercase letters, digits, - and _, beginning with a letter. It cannot be changed.</p>
    </FormDialog>
  );
}

export function QuotasDialog({ database, onClose }: Props) {
  const { name, quotas } = database;
  const [faults, setFaults] = useState<Partial<Record<QuotaName, string>>>({});
  // After a lost response, these may differ from what the dialog began with.
  const [sent] = useState(() => new Set<QuotaName>());
  const save = async (values: FormValues) => {
    const found: typeof faults = {};
    const touched = QUOTAS.filter(({ name }) => sent.has(name) || values(name) !== quotaInput(name, quotas[name]));
    const changes = touched.flatMap(quota => {
      try {
        return [[quota.name, parseQuota(quota.name, values(quota.name))]];
      } catch (error) {
        found[quota.name] = messageOf(error);
        return [];
      }
    });
    setFaults(found);
    if (changes.length < touched.length) throw new Error('Nothing was changed: correct the marked fields.');
    await requireSame(database);
    for (const quota of touched) sent.add(quota.name);
    if (changes.length > 0) await setQuotas(name, Object.fromEntries(changes));
  };
  return (
    <FormDialog title={`Quotas of ${name}`} action="Save quotas" onSubmit={save} onClose={onClose}>
      {QUOTAS.map(({ name, label, hint }) => (
        <div key={name} class="column">
          <label for={`quota-${name}`}>
            {label} <span class="muted">{hint}</span>
          </label>
          <input
            id={`quota-${name}`}
            name={name}
            autocomplete="off"
            placeholder="no limit"
            defaultValue={quotaInput(name, quotas[name])}
            aria-invalid={faults[name] ? true : undefined}
            aria-describedby={`quota-${name}-fault`}
          />
          <p id={`quota-${name}-fault`} class="bad">
            {faults[name]}
          </p>
        </div>
      ))}
      <p class="muted">Quotas also apply to this page's own requests. Above its size, a database rejects new data.</p>
    </FormDialog>
  );
}

export function DropDialog({ database, onClose }: Props) {
  const { name } = database;
  const { value: contents, error } = useLoaded(() => loadContents(name));
  const drop = async () => {
    await changeDatabase('drop', name);
    if (name === selected) location.assign(homeOf(MAIN) + href('databases'));
    else toast(`Dropped ${name}.`);
  };
  return (
    <ByName verb="Drop" run={drop} database={database} onClose={onClose}>
      <p role="status">
        {contents ? summaryOf(contents) : error ? `It could not be counted: ${error}` : 'Counting its records'}
      </p>
      <p>
        It goes offline immediately, with its buckets and users, and the requests of its apps fail. You can undrop it
        for 7 days; then its data is deleted.
      </p>
    </ByName>
  );
}

function summaryOf({ collections, keys }: Contents): string {
  const records = collections.reduce((sum, { size }) => sum + size.rows, 0);
  const more = collections.every(({ size }) => size.whole) ? '' : 'more than ';
  const own = keys.filter(key => key.database !== null && !key.rotated).length;
  return `It has ${more}${counted(records, 'record')} in ${counted(collections.length, 'collection')}, and ${counted(own, 'API key')}.`;
}

export function PurgeDialog({ database, onClose }: Props) {
  return (
    <ByName verb="Purge" run={() => changeDatabase('purge', database.name)} database={database} onClose={onClose}>
      <p>
        <b class="bad">This cannot be undone.</b> The records, buckets, users and keys of the dropped database are
        deleted now. Only a backup can bring them back.
      </p>
    </ByName>
  );
}

export function UndropDialog({ database, onClose }: Props) {
  const { name } = database;
  return (
    <FormDialog
      title={`Undrop ${name}?`}
      action={`Undrop ${name}`}
      onSubmit={() => requireSame(database).then(() => changeDatabase('undrop', name))}
      onClose={onClose}
    >
      <p>It comes back online as it was. Its keys and its users' passwords are valid again.</p>
    </FormDialog>
  );
}

type ByNameProps = Props & { verb: string; run(): Promise<unknown>; children: ComponentChildren };

function ByName({ database, verb, run, onClose, children }: ByNameProps) {
  const { name } = database;
  const submit = (values: FormValues) => {
    if (values('name').trim() !== name) throw new Error(`This is not the name ${name}. Nothing was changed.`);
    return requireSame(database).then(run);
  };
  return (
    <FormDialog
      title={`${verb} the database ${name}?`}
      action={`${verb} ${name}`}
      destructive
      onSubmit={submit}
      onClose={onClose}
    >
      {children}
      <TextField label={`Type ${name} to confirm`} name="name" autofocus />
    </FormDialog>
  );
}
