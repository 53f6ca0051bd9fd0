//! Rehearses the draft: copies the database, and applies the draft to the copy with all its breaking changes.

import { useState } from 'preact/hooks';
import { applySchema } from '../../api/admin';
import { credential, database, homeOf } from '../../api/connection';
import { copyDatabase, followCopy } from '../../api/copies';
import { type Copy, changeDatabase, type Identity, requireSame } from '../../api/databases';
import { href } from '../../router';
import { CopyProgress } from '../../ui/CopyProgress';
import { Dialog } from '../../ui/Dialog';
import { TextField } from '../../ui/FormDialog';
import { Prose } from '../../ui/Prose';
import { useAction } from '../../ui/useAction';
import { counted, duration } from '../../words';
import { adoptKey, consent, type Outcome, tell, tellNulled } from './apply';
import { base, changes, text } from './declared';

/** Takes the draft as it is now: the dialog may be closed, and the draft edited, while the copy is made. */
async function rehearse(
  name: string,
  onProgress: (work: Copy | string) => void,
  onCopied: (copy: Identity) => void,
): Promise<Outcome> {
  const accept = [...new Set(changes.value.filter(one => one.safety === 'BREAKING').map(one => one.coordinate))];
  const options = { dryRun: false, force: consent.value.force, accept, expectedVersion: base.value };
  const sdl = text.value;

  onProgress(`Measuring ${database}`);
  const copy = await copyDatabase(name, { database });
  await followCopy(copy, onProgress);
  onCopied(copy);

  onProgress('Applying the draft');
  const began = performance.now();
  const result = await applySchema(sdl, options, name);
  if (result.__typename !== 'AppliedSchema') return tell(result, false);
  const [time, records] = [duration(performance.now() - began), counted(Number(result.backfilled), 'record')];
  const notice = result.firstKey ? ` ${adoptKey(result.firstKey)}` : '';
  return {
    good: true,
    text: `In ${name}, the change took ${time}, and rewrote or indexed ${records}.${tellNulled(result, 'Set')}${notice}`,
  };
}

export function Rehearsal({ onClose }: { onClose(): void }) {
  const { run, isRunning, error } = useAction();
  const [progress, setProgress] = useState<Copy | string>();
  const [result, setResult] = useState<Outcome>();
  /** The copy, once it is whole. */
  const [made, setMade] = useState<Identity>();

  const start = (name: string) =>
    run<Outcome>({
      name: 'Rehearsal',
      work: () => rehearse(name, setProgress, setMade),
      show: setResult,
      tell: ({ good, text }) => (good ? text : `The rehearsal in ${name} failed. ${text}`),
    });
  const remove = (copy: Identity) =>
    run({
      name: 'Delete the copy',
      async work() {
        setProgress('Deleting the copy');
        const { name } = await requireSame(copy);
        await changeDatabase('drop', name);
        await changeDatabase('purge', name);
      },
      show: onClose,
    });

  const work = isRunning ? progress : undefined;
  const outcome = error ? { good: false, text: error } : result;
  return (
    <Dialog label="Rehearse on a copy" ignoresBackdrop onClose={onClose}>
      <form
        onSubmit={event => {
          event.preventDefault();
          const name = String(new FormData(event.currentTarget).get('name')).trim();
          if (!made) void start(name);
        }}
      >
        <div class="body form">
          <h2>Rehearse on a copy</h2>
          <p>
            The draft is applied to a copy of {database}, with its breaking changes. The original keeps its schema and
            records. The copy serves only admins, and is listed under Databases until you delete it.
          </p>
          {!credential() && /@(access|bucket|function)\b/.test(text.value) && (
            <p class="warn">
              The draft has access rules. If this server has no key yet and is not in development mode, rehearsing them
              creates its first admin key. From then on, programs need that key for every database, also for {database}.
            </p>
          )}
          <TextField
            label="Name of the copy"
            name="name"
            defaultValue={`${database}-rehearsal`}
            readOnly={Boolean(work || made)}
            autofocus
          />
          {typeof work === 'object' && <CopyProgress copy={work} />}
          {typeof work === 'string' && (
            <span class="muted">
              <progress aria-label={work} /> {work}
            </span>
          )}
          {outcome && (
            <p class={outcome.good ? 'ok' : 'bad'} role="alert">
              <Prose text={outcome.text} />
            </p>
          )}
        </div>
        <div class="buttons">
          <button type="button" class="ghost" onClick={onClose}>
            Close
          </button>
          {made && !work ? (
            <>
              <button type="button" class="plain" onClick={() => void remove(made)}>
                Delete the copy
              </button>
              <a class="plain" href={homeOf(made.name) + href('data')}>
                Open the copy
              </a>
            </>
          ) : (
            <button type="submit" class="run" aria-disabled={Boolean(work)}>
              Copy and apply
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
}
