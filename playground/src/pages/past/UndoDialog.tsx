//! Shows what undoing a commit would write, or why it cannot be undone, and writes it on confirmation.

import { useEffect, useRef, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { type GraphQLFault, isUnanswered, messageOf } from '../../api/errors';
import { execute } from '../../api/http';
import { isStalePreview } from '../../api/preview';
import { clockText } from '../../moment';
import { go, route } from '../../router';
import { refreshCounts } from '../../state/counts';
import { travelTo } from '../../state/past';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { useAction } from '../../ui/useAction';
import { count, counted } from '../../words';
import { loadPreview, PreviewRefused, type Shown } from '../preview/shown';
import { type Verbs, Writes } from '../preview/Writes';
import { type Declarations, declarationsOf } from './undo/declarations';
import { GUARD, undoMutationOf } from './undo/mutation';
import { lastingObstacles, laterWrites, type Obstacle } from './undo/obstacles';
import { loadPresent } from './undo/present';
import { loadWritten, type Written } from './undo/written';

interface Plan {
  declared: Declarations;
  written: Written;
  obstacles: Obstacle[];
  /** Undefined if there are obstacles. */
  preview?: Shown;
}

const OBSTACLES_SHOWN_MAX = 8;
const VERBS: Verbs = { CREATED: 'restore', UPDATED: 'revert', DELETED: 'delete' };
const RACED = 'A record was written at the same moment. Nothing was undone: try again.';
const STALE = 'The undo would now write something else. Nothing was undone: check the new list.';
const CHANGED = 'Records have changed since the preview. Nothing was undone.';
const PERHAPS_DONE = 'Your earlier attempt may have succeeded: a later commit has written these records. Check them.';
const TOO_LARGE = 'The undo is too large for one mutation. Nothing was undone.';

function errorOf(fault: GraphQLFault): Error {
  if (fault.extensions?.code === 'QUERY_TOO_COMPLEX') return new Error(`${TOO_LARGE} ${fault.message}`);
  return new Error(String(fault.path?.[0]).startsWith(GUARD) ? RACED : fault.message);
}

async function loadPlan(version: number, signal: AbortSignal, onProgress: (done: number) => void): Promise<Plan> {
  const declared = declarationsOf((await declaredSchema()).sdl, collections.value);
  const written = await loadWritten(declared, version, signal, onProgress);
  const obstacles = lastingObstacles(declared, written);
  return obstacles.length > 0 ? { declared, written, obstacles } : planNow(declared, written);
}

async function planNow(declared: Declarations, written: Written): Promise<Plan> {
  const present = await loadPresent(declared, written);
  const obstacles = laterWrites(declared, written, present);
  if (obstacles.length > 0) return { declared, written, obstacles };
  const preview = await loadPreview(undoMutationOf(declared, written, present)).catch(error => {
    throw error instanceof PreviewRefused ? errorOf(error.fault) : error;
  });
  return { declared, written, obstacles, preview };
}

/** Writes what the preview showed. If later writes have come in the way, it returns a new plan instead. */
async function undo({ declared, written }: Plan, { token }: Shown): Promise<Plan | undefined> {
  const present = await loadPresent(declared, written);
  const obstacles = laterWrites(declared, written, present);
  if (obstacles.length > 0) return { declared, written, obstacles };
  const { body } = await execute({ ...undoMutationOf(declared, written, present), ifPreview: token });
  const [fault] = body.errors ?? [];
  if (isStalePreview(fault)) return planNow(declared, written);
  if (fault) throw errorOf(fault);
  return undefined;
}

export function UndoDialog({ version, onClose }: { version: number; onClose(): void }) {
  const [plan, setPlan] = useState<Plan>();
  const [asked, setAsked] = useState(0);
  const { run, isRunning, error, setError } = useAction();
  const isInDoubt = useRef(false);
  useEffect(() => {
    const controller = new AbortController();
    loadPlan(version, controller.signal, setAsked).then(setPlan, failure =>
      setError(`This commit cannot be undone. ${messageOf(failure)}`),
    );
    return () => controller.abort();
  }, []);
  const preview = plan?.preview;
  const size = plan?.written.parts.reduce((sum, part) => sum + part.records.length, 0) ?? 0;
  const done = `Undid the commit of ${clockText(String(version))}: ${counted(size, 'record')}.`;
  const isPerhapsDone = (next: Plan) => isInDoubt.current && !next.preview;
  const tell = (next: Plan | undefined) => (!next ? done : isPerhapsDone(next) ? PERHAPS_DONE : CHANGED);
  const show = (next: Plan | undefined) => {
    if (next?.preview) setError(STALE);
    else if (next && isPerhapsDone(next)) setError(PERHAPS_DONE);
    if (next) return setPlan(next);
    toast(done);
    travelTo(undefined);
  };
  const confirm = () => {
    if (!plan || !preview) return;
    const work = () =>
      undo(plan, preview)
        .catch(failure => {
          isInDoubt.current ||= isUnanswered(failure);
          throw failure;
        })
        .finally(refreshCounts);
    void run({ name: 'Undo', work, show, tell });
  };
  return (
    <Dialog label="Undo a commit" onClose={onClose}>
      <div class="body form previewing" role="region" aria-label="What the undo writes" tabIndex={0}>
        <h2>
          Undo the commit of <Time of={String(version)} precision="millisecond" />
        </h2>
        {!plan && !error && (
          <p class="busy muted">
            <progress aria-label="Collections read" value={asked} max={collections.value.length} /> Reading what it
            wrote
          </p>
        )}
        {plan && !preview && <Obstacles obstacles={plan.obstacles} onLeave={onClose} />}
        {preview && (
          <>
            <p>One new commit writes the following. Later changes to other records stay.</p>
            <Writes preview={preview} verbs={VERBS} />
            <p class="muted">
              Hidden fields are restored too. What triggers wrote is undone, and none fires now. Jobs, requests and
              key-value pairs are not undone.
            </p>
          </>
        )}
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          {!isRunning && (preview || !(plan || error)) ? 'Cancel' : 'Close'}
        </button>
        <button type="button" class="run writes" aria-disabled={!preview || isRunning} onClick={confirm}>
          Undo
        </button>
      </div>
    </Dialog>
  );
}

function Obstacles({ obstacles, onLeave }: { obstacles: readonly Obstacle[]; onLeave(): void }) {
  const visit = ({ collection, version }: NonNullable<Obstacle['later']>) => {
    onLeave();
    if (route.value.page !== 'data' || route.value.rest !== collection) go('data', collection);
    travelTo(version);
  };
  return (
    <div class="past-obstacles" role="alert">
      <b>This commit cannot be undone.</b>
      <ul>
        {obstacles.slice(0, OBSTACLES_SHOWN_MAX).map(({ text, later }, at) => (
          <li key={at}>
            {text}{' '}
            {later && (
              <button type="button" class="plain" onClick={() => visit(later)}>
                Go to <Time short of={later.version} />
              </button>
            )}
          </li>
        ))}
        {obstacles.length > OBSTACLES_SHOWN_MAX && <li>{count(obstacles.length - OBSTACLES_SHOWN_MAX)} more</li>}
      </ul>
      {obstacles.some(one => one.later) && <p>Undo the later commits first, newest first.</p>}
    </div>
  );
}
