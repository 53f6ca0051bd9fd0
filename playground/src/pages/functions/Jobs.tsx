//! The jobs and deliveries that were given up and those that wait. Dropping asks first: it cannot be undone.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { changeJobs, changeQueue, JOBS_LISTED_MAX, type Job, type JobStatus, loadJobs } from '../../api/functions';
import { Card } from '../../ui/Card';
import { FormDialog } from '../../ui/FormDialog';
import { Time } from '../../ui/Time';
import { toast, toastFailedWrite } from '../../ui/Toast';
import type { Loaded } from '../../ui/useLoaded';
import { count, counted } from '../../words';
import { usePolled } from './usePolled';

const KINDS = { CALL: 'job', SCHEDULE: 'schedule', DELIVERY: 'delivery', UNREADABLE: 'unreadable job' };
/** The queue is a moment behind in normal work. */
const LAG_SECONDS_MIN = 5;

/** Without a job, all that were given up. */
interface Request {
  change: 'retryJobs' | 'dropJobs';
  job?: Job;
  /** Those that were given up when the user asked, if the list had them all. Later ones are not meant. */
  listed?: string[];
}

export function Jobs({ status }: { status: Loaded<JobStatus> }) {
  const jobs = usePolled(loadJobs);
  const [asked, ask] = useState<Request>();
  const reload = () => {
    jobs.reload();
    status.reload();
  };
  const change = async ({ change, job, listed }: Request) => {
    const changed = await changeJobs(change, job ? [job.id] : listed).finally(reload);
    toast(`${change === 'retryJobs' ? 'Retrying' : 'Dropped'} ${counted(changed, 'job')}.`);
  };
  const button = (name: string, request: Request) => (
    <button
      type="button"
      class={request.job ? 'ghost' : 'plain'}
      aria-label={request.job && `${name} ${request.job.name}`}
      onClick={() =>
        request.job && request.change === 'retryJobs' ? void change(request).catch(toastFailedWrite) : ask(request)
      }
    >
      {name}
    </button>
  );
  const error = jobs.error ?? status.error;
  if (!jobs.value || !status.value) return <p class={error ? 'empty bad' : 'empty'}>{error ?? 'Loading'}</p>;
  const { paused, lagSeconds, waiting, failed } = status.value;
  const listed = jobs.value.failed.length < JOBS_LISTED_MAX ? jobs.value.failed.map(job => job.id) : undefined;
  const failedActions = jobs.value.failed.length > 0 && (
    <>
      {button('Retry all', { change: 'retryJobs', listed })}
      {button('Drop all', { change: 'dropJobs', listed })}
    </>
  );
  const waitingActions = (
    <>
      {lagSeconds >= LAG_SECONDS_MIN && <span class="warn">{count(lagSeconds)} s behind</span>}
      {!paused && (
        <button
          type="button"
          class="plain"
          onClick={() => void changeQueue('pauseJobs').then(reload, toastFailedWrite)}
        >
          Pause
        </button>
      )}
    </>
  );
  return (
    <div class="sheet">
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      <div class="cards">
        <Card title="Failed" whole aside={failedActions}>
          <List jobs={jobs.value.failed} total={failed} when="failed" empty="No jobs have failed.">
            {job => [button('Retry', { change: 'retryJobs', job }), button('Drop', { change: 'dropJobs', job })]}
          </List>
        </Card>
        <Card title="Waiting" whole aside={waitingActions}>
          <List
            jobs={jobs.value.waiting}
            total={waiting}
            when="due"
            empty="No jobs are waiting. The calls of tx.later, the requests of tx.send and schedules appear here."
          >
            {job => [
              job.attempts > 0 && button('Retry', { change: 'retryJobs', job }),
              job.kind !== 'SCHEDULE' && button('Drop', { change: 'dropJobs', job }),
            ]}
          </List>
        </Card>
      </div>
      {asked && <ChangeDialog {...asked} onSubmit={() => change(asked)} onClose={() => ask(undefined)} />}
    </div>
  );
}

interface ListProps {
  jobs: Job[];
  total: number;
  /** What the time of a job is. */
  when: string;
  empty: string;
  /** The buttons of a job. */
  children(job: Job): ComponentChildren;
}

function List({ jobs, total, when, empty, children: actions }: ListProps) {
  if (jobs.length === 0) return <p class="muted">{empty}</p>;
  return (
    <ul class="functions-list">
      {jobs.map(job => (
        <li key={job.id} class="functions-job">
          <div class="functions-head">
            <span class="badge">{KINDS[job.kind]}</span>
            <code class="field">{job.name}</code>
            <span class="muted">
              {when} <Time short of={job.dueAt} />
              {job.attempts > 0 && ` · ${counted(job.attempts, 'attempt')}`}
              {job.key && ` · key ${job.key}`}
            </span>
          </div>
          <div>{actions(job)}</div>
          {job.error && <pre class="bad">{job.error}</pre>}
          <Detail job={job} />
        </li>
      ))}
      {total > jobs.length && <li class="muted">{count(total - jobs.length)} more are not shown.</li>}
    </ul>
  );
}

/** More than fits in a line. */
const SUMMARY_CHARS_MAX = 300;

function Detail({ job }: { job: Job }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary class="muted mono ellipsis">{(!isOpen && job.detail.slice(0, SUMMARY_CHARS_MAX)) || 'Details'}</summary>
      {isOpen && (
        <>
          <pre>{job.detail}</pre>
          <p class="muted">
            <code>{job.id}</code>, created <Time of={job.createdAt} />
          </p>
        </>
      )}
    </details>
  );
}

function ChangeDialog({ change, job, onSubmit, onClose }: Request & { onSubmit(): unknown; onClose(): void }) {
  const action = change === 'dropJobs' ? 'Drop' : 'Retry';
  const what = job ? `the ${KINDS[job.kind]} ${job.name}` : 'all failed jobs';
  const subject = job ? 'It is' : 'These jobs and deliveries are';
  return (
    <FormDialog
      title={`${action} ${what}?`}
      action={action}
      destructive={change === 'dropJobs'}
      onSubmit={onSubmit}
      onClose={onClose}
    >
      <p>
        {change === 'dropJobs'
          ? `${subject} deleted without another attempt. This cannot be undone.`
          : 'Each job runs again, and each delivery is sent again with the same Idempotency-Key.'}
      </p>
    </FormDialog>
  );
}
