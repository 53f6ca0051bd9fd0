// The writes that are stored on this device: those that wait for the server, and those that have failed.

import { OutcomeUnknownError, type StoredWrite, VivariumError } from '@vivarium-db/client';
import { useOutbox } from '@vivarium-db/client/react';
import { db } from './db';

const VERBS: Record<string, string> = { addTask: 'Add', setText: 'Edit', deleteTask: 'Delete', restoreTask: 'Restore' };

const REASONS: Record<string, string> = {
  NOT_FOUND: 'The task does not exist.',
  PRECONDITION_FAILED: 'Its text was changed elsewhere in the meantime.',
};

function describe({ name, variables }: StoredWrite) {
  const verb = name === 'setDone' ? (variables.done ? 'Finish' : 'Reopen') : (VERBS[name] ?? name);
  return `${verb} ${variables.text ? `“${variables.text}”` : 'a task'}`;
}

function headingOf(error: Error) {
  if (error instanceof OutcomeUnknownError) return 'Perhaps not saved';
  // An action that fails after it has begun keeps what it has done so far.
  const isPartial = error instanceof VivariumError && error.errors[0].extensions.outcome === 'PARTIAL';
  return isPartial ? 'Perhaps partly saved' : 'Not saved';
}

function reasonOf(error: Error) {
  if (error instanceof OutcomeUnknownError) return 'Check the list before you try again.';
  return (error instanceof VivariumError && REASONS[error.code]) || error.message;
}

export function Outbox() {
  const { waiting, failed, error } = useOutbox(db);
  return (
    <div className="outbox">
      {error && <p role="alert">{error.message}</p>}
      {failed.map(write => (
        <div key={write.id} role="alert">
          <p>
            <strong>
              {headingOf(write.error)}: {describe(write)}
            </strong>
            {reasonOf(write.error)}
          </p>
          <button type="button" onClick={write.dismiss}>
            Dismiss
          </button>
        </div>
      ))}
      {waiting.length > 0 && (
        <section className="waiting">
          <h2 role="status">
            {waiting.length === 1 ? '1 change waits' : `${waiting.length} changes wait`} for the server
          </h2>
          {waiting.map(write => (
            <p key={write.id}>{describe(write)}</p>
          ))}
        </section>
      )}
    </div>
  );
}
