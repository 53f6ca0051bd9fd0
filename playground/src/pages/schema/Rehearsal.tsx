//! Rehearses the draft: copies the database, and applies the draft to the copy with all its breaking changes.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { applySchema } from '../../api/admin';
import { credential, database, homeOf } from '../../api/connection';
import { copyDatabase, followCopy } from '../../api/copies';
import { type Copy, changeDatabase } from '../../api/databases';
import { messageOf } from '../../api/errors';
import { href } from '../../router';
import { CopyProgress } from '../../ui/CopyProgress';
import { Dialog } from '../../ui/Dialog';
import { TextField } from '../../ui/FormDialog';
import { counted, duration } from '../../words';
import { adoptKey, consent, type Outcome, tell, tellNulled } from './apply';
import { base, changes, text } from './declared';

async function applyTo(name: string): Promise<Outcome> {
  const { force } = consent.value;
  const accept = [...new Set(changes.value.filter(one => one.safety === 'BREAKING').map(one => one.coordinate))];
  const began = performance.now();
  const result = await applySchema(text.value, { dryRun: false, force, accept, expectedVersion: base.value }, name);
  if (result.__typename !== 'AppliedSchema') return tell(result, false);
  const [time, records] = [duration(performance.now() - began), counted(Number(result.backfilled), 'record')];
  const notice = result.firstKey ? ` ${adoptKey(result.firstKey)}` : '';
  return {
    good: true,
    text: `In ${name}, the change took ${time}, and rewrote or indexed ${records}.${tellNulled(result, 'Set')}${notice}`,
  };
}

export function Rehearsal({ onClose }: { onClose(): void }) {
  const [work, setWork] = useState<Copy | string>();
  const [outcome, setOutcome] = useState<Outcome>();
  /** The name of the copy, once that is whole. */
  const [made, setMade] = useState<string>();
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  const run = async (label: string, act: () => Promise<void>) => {
    if (work) return;
    setWork(label);
    await act().catch(error => setOutcome({ good: false, text: messageOf(error) }));
    setWork(undefined);
  };
  const rehearse = async (name: string) => {
    setOutcome(undefined);
    await followCopy(await copyDatabase(name, { database }), closed.signal, setWork);
    setMade(name);
    setWork('Applying the draft');
    setOutcome(await applyTo(name));
  };
  const remove = async (name: string) => {
    await changeDatabase('drop', name);
    await changeDatabase('purge', name);
    onClose();
  };
  return (
    <Dialog label="Rehearse on a copy" ignoresBackdrop onClose={onClose}>
      <form
        onSubmit={event => {
          event.preventDefault();
          const name = String(new FormData(event.currentTarget).get('name')).trim();
          if (!made) void run(`Measuring ${database}`, () => rehearse(name));
        }}
      >
        <div class="body form">
          <h2>Rehearse on a copy</h2>
          <p>
            The draft is applied to a copy of {database}, with its breaking changes. The original is unchanged. The copy
            serves only admins, and is listed under Databases until you delete it.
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
              {outcome.text}
            </p>
          )}
        </div>
        <div class="buttons">
          <button type="button" class="ghost" onClick={onClose}>
            Close
          </button>
          {made && !work ? (
            <>
              <button type="button" class="plain" onClick={() => void run('Deleting the copy', () => remove(made))}>
                Delete the copy
              </button>
              <a class="plain" href={homeOf(made) + href('data')}>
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
