//! Shows what undoing a commit would write, or why it cannot be undone, and writes it on confirmation.

import { useEffect, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { messageOf, NoAnswer } from '../../api/errors';
import { execute } from '../../api/http';
import { clockText } from '../../moment';
import { go, route } from '../../router';
import { refreshCounts } from '../../state/counts';
import { travelTo } from '../../state/past';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { count, counted } from '../../words';
import { UndoDiff } from './UndoDiff';
import { type Declarations, declarationsOf } from './undo/declarations';
import { GUARD, undoMutationOf } from './undo/mutation';
import { lastingObstacles, laterWrites, type Obstacle } from './undo/obstacles';
import { loadPresent } from './undo/present';
import { loadWritten, type Written } from './undo/written';

interface Preview {
  declared: Declarations;
  written: Written;
  obstacles: Obstacle[];
}

const OBSTACLES_SHOWN_MAX = 8;
const RACED = 'A record was written at the same moment. Nothing was undone: try again.';
const TOO_LARGE = 'The undo is too large for one mutation. Nothing was undone.';
const UNKNOWN = 'The server did not answer, so the undo may or may not have happened. Trying again is safe.';

async function loadPreview(version: number, signal: AbortSignal, onProgress: (done: number) => void): Promise<Preview> {
  const declared = declarationsOf((await declaredSchema()).sdl, collections.value);
  const written = await loadWritten(declared, version, signal, onProgress);
  const lasting = lastingObstacles(declared, written);
  const obstacles = lasting.length > 0 ? lasting : laterWrites(declared, written, await loadPresent(declared, written));
  return { declared, written, obstacles };
}

/** Returns the writes that have come in the way since the preview; without any, the commit is undone. */
async function undo({ declared, written }: Preview): Promise<Obstacle[]> {
  const present = await loadPresent(declared, written);
  const obstacles = laterWrites(declared, written, present);
  if (obstacles.length > 0) return obstacles;
  const { body } = await execute(undoMutationOf(declared, written, present)).catch(error => {
    throw error instanceof NoAnswer ? new Error(UNKNOWN) : error;
  });
  const [fault] = body.errors ?? [];
  if (fault?.extensions?.code === 'QUERY_TOO_COMPLEX') throw new Error(`${TOO_LARGE} ${fault.message}`);
  if (fault) throw new Error(String(fault.path?.[0]).startsWith(GUARD) ? RACED : fault.message);
  return [];
}

export function UndoDialog({ version, onClose }: { version: number; onClose(): void }) {
  const [preview, setPreview] = useState<Preview>();
  const [asked, setAsked] = useState(0);
  const [error, setError] = useState('');
  const [isWriting, setIsWriting] = useState(false);
  useEffect(() => {
    const controller = new AbortController();
    loadPreview(version, controller.signal, setAsked).then(setPreview, failure =>
      setError(`This commit cannot be undone. ${messageOf(failure)}`),
    );
    return () => controller.abort();
  }, []);
  const isPossible = preview?.obstacles.length === 0;
  const size = preview?.written.parts.reduce((sum, part) => sum + part.records.length, 0) ?? 0;
  const confirm = async () => {
    if (!preview || isWriting) return;
    setIsWriting(true);
    setError('');
    try {
      const obstacles = await undo(preview);
      if (obstacles.length > 0) return setPreview({ ...preview, obstacles });
      toast(`Undid the commit of ${clockText(String(version))}: ${counted(size, 'record')}.`);
      travelTo(undefined);
      refreshCounts();
    } catch (failure) {
      setError(messageOf(failure));
    } finally {
      setIsWriting(false);
    }
  };
  return (
    <Dialog label="Undo a commit" onClose={onClose}>
      <div class="body form past-undo" role="region" aria-label="What the undo writes" tabIndex={0}>
        <h2>
          Undo the commit of <Time of={String(version)} precision="millisecond" />
        </h2>
        {!preview && !error && (
          <p class="busy muted">
            <progress aria-label="Collections read" value={asked} max={collections.value.length} /> Reading what it
            wrote
          </p>
        )}
        {preview && !isPossible && <Obstacles obstacles={preview.obstacles} onLeave={onClose} />}
        {isPossible && <p>One new commit writes the following. Later changes to other records stay.</p>}
        {preview && <UndoDiff declared={preview.declared} written={preview.written} />}
        {isPossible && (
          <p class="muted">
            Hidden fields are restored too, and @updatedAt fields get the time of the undo. Key-value pairs are not
            undone.
          </p>
        )}
      </div>
      {error && (
        <p class="note bad-note" role="alert">
          {error}
        </p>
      )}
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          {isPossible || !(preview || error) ? 'Cancel' : 'Close'}
        </button>
        <button
          type="button"
          class="run writes"
          aria-disabled={!isPossible || isWriting}
          onClick={() => isPossible && void confirm()}
        >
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
