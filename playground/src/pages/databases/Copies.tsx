//! The dialogs that copy a database and open a copy, and the card of the copies that are unfinished or have failed.

import { useEffect } from 'preact/hooks';
import { COPY_POLL_MS, copyDatabase } from '../../api/copies';
import { changeDatabase, type Database, isWhole, requireSame } from '../../api/databases';
import { microsOf, parseMoment } from '../../moment';
import { Card } from '../../ui/Card';
import { CopyProgress } from '../../ui/CopyProgress';
import { FormDialog, type FormValues, TextField } from '../../ui/FormDialog';
import { toast, toastFailedWrite } from '../../ui/Toast';
import type { Props } from './DatabaseDialogs';

function microsAt(time: string): string {
  const moment = parseMoment(time);
  if (!moment) throw new Error('This time does not exist in your time zone.');
  return String(Math.max(0, microsOf(moment)));
}

export function CopyDialog({ database: { name }, onClose }: Props) {
  const copy = (values: FormValues) =>
    copyDatabase(values('name').trim(), {
      database: name,
      atMicros: values('at') ? microsAt(values('at')) : undefined,
      schemaOnly: values('schemaOnly') !== '',
    });
  return (
    <FormDialog title={`Copy ${name}`} action="Copy" onSubmit={copy} onClose={onClose}>
      <TextField label="Name of the copy" name="name" defaultValue={`${name}-copy`} autofocus />
      <label class="column">
        <span>
          Schema and records as of <span class="muted">(local time, optional)</span>
        </span>
        <input type="datetime-local" name="at" step={1} />
      </label>
      <label class="check">
        <input type="checkbox" name="schemaOnly" /> Only the schema and the functions
      </label>
      <p class="muted">
        Buckets and passwords are copied as they are now. The copy has no API key, session or job of {name}, and its
        queue begins paused. It serves only admins until you open it to users.
      </p>
    </FormDialog>
  );
}

export function OpenDialog({ database, onClose }: Props) {
  const { name, copy } = database;
  return (
    <FormDialog
      title={`Open ${name} to users?`}
      action="Open to users"
      onSubmit={() => requireSame(database).then(() => changeDatabase('open', name))}
      onClose={onClose}
    >
      <p>
        Anonymous and signed-in users get what the rules of {name} grant. Rules, roles and blocks that have changed in{' '}
        {copy?.source} since the copy's moment do not apply here. The copy cannot be closed again.
      </p>
    </FormDialog>
  );
}

async function cancelCopy(copy: Database): Promise<void> {
  if (isWhole(await requireSame(copy)))
    toast(`The copy ${copy.name} has finished already. Drop it if you do not need it.`);
  else await changeDatabase('drop', copy.name);
}

/** Asks for a reload for as long as one of them is running. */
export function Copies({ databases, reload }: { databases: Database[]; reload(): void }) {
  const shown = databases.filter(one => !one.droppedMicros || one.purgeMicros);
  useEffect(() => {
    if (shown.every(one => one.droppedMicros)) return;
    const timer = setTimeout(reload, COPY_POLL_MS);
    return () => clearTimeout(timer);
  }, [databases]);
  const cancel = (copy: Database) => cancelCopy(copy).catch(toastFailedWrite).finally(reload);
  if (shown.length === 0) return null;
  return (
    <Card title="Unfinished copies" whole>
      <ul class="entries database-dropped">
        {shown.map(({ name, createdMicros, copy }, at) => (
          <li key={`${name} ${createdMicros}`}>
            <b>{name}</b>
            {copy?.state === 'UNFINISHED' ? (
              <>
                <CopyProgress copy={copy} />
                <button
                  type="button"
                  class="ghost"
                  aria-label={`Cancel ${name}`}
                  onClick={() => void cancel(shown[at] as Database)}
                >
                  Cancel
                </button>
              </>
            ) : (
              <span class="bad">
                The copy of {copy?.source} has failed. {copy?.failure}
              </span>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}
