//! Why jobs are paused, and the way to let them run. That asks first where the server paused them to prevent harm.

import { useState } from 'preact/hooks';
import { changeQueue, type Pause } from '../../api/functions';
import { FormDialog } from '../../ui/FormDialog';
import { toastFailedWrite } from '../../ui/Toast';

const PAUSES: Record<Pause, { cause: string; action: string; question?: string; effect?: string }> = {
  BY_ADMIN: { cause: 'An admin paused them.', action: 'Resume' },
  RESTORED: {
    cause: 'This database was restored from a backup, and a copy must not send what the original sends.',
    action: 'Resume',
    question: 'Resume the jobs of a restored database?',
    effect:
      'All jobs and deliveries that are due run immediately, also those that the original ran after the backup. Resume only if this database replaces the original.',
  },
  CLOCK_JUMP: {
    cause: "The server's clock jumped. Correct it, or confirm that it is right.",
    action: 'Confirm the clock',
    question: 'Is the clock right?',
    effect:
      'All jobs that are due by this clock run immediately, and all records and keys that have expired by it are deleted.',
  },
};

export function PauseNote({ pause, onChanged }: { pause: Pause; onChanged(): void }) {
  const [asked, setAsked] = useState<Pause>();
  const { cause, action, question, effect } = PAUSES[pause];
  const resume = async () => {
    await changeQueue(pause === 'CLOCK_JUMP' ? 'confirmClock' : 'resumeJobs');
    onChanged();
  };
  const onClick = () => (question ? setAsked(pause) : void resume().catch(toastFailedWrite));
  return (
    <>
      <p class="note warn-note" role="status">
        <span class="functions-sentence">
          <b class="warn">⚠ Jobs and deliveries are paused.</b> {cause}
        </span>
        <button type="button" class="plain" onClick={onClick}>
          {action}
          {question && '…'}
        </button>
      </p>
      {question && asked === pause && (
        <FormDialog title={question} action={action} destructive onSubmit={resume} onClose={() => setAsked(undefined)}>
          <p>{effect}</p>
        </FormDialog>
      )}
    </>
  );
}
