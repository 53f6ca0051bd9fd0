//! Shows what the erasure of a record takes along, as the server counts it, and erases exactly that on confirmation.

import { useEffect, useState } from 'preact/hooks';
import { erasurePreview } from '../../api/admin';
import { copyNames } from '../../api/copies';
import { messageOf } from '../../api/errors';
import { dataOf, execute, type Operation } from '../../api/http';
import { executePreview, isStalePreview, NO_PREVIEW } from '../../api/preview';
import type { Collection } from '../../collection';
import { refreshCounts } from '../../state/counts';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { useAction } from '../../ui/useAction';
import { useLoaded } from '../../ui/useLoaded';
import { counted, countedRecords } from '../../words';
import { again } from './browse';
import { withdrawUndo } from './commit';
import { isPending, PENDING } from './edits';

interface Props {
  collection: Collection;
  row: Row;
  onClose(): void;
  onErased(): void;
}

const CHANGED = 'Nothing was erased: the records have changed. Check the list again.';

const named = (name: string) => collections.value.find(one => one.name === name) ?? { name, plural: name };

const erasureOf = ({ writes }: Collection, { id }: Row): Operation => ({
  query: `mutation ($ids: [ID!]!) { erased: ${writes.erase}(ids: $ids) { affectedCount } }`,
  variables: JSON.stringify({ ids: [id] }),
});

/** The token comes first, so it admits no record that the counts lack. */
async function loadPlan(collection: Collection, row: Row) {
  if (isPending(row)) throw new Error(PENDING);
  const reply = await executePreview(erasureOf(collection, row));
  dataOf(reply);
  const token = reply.body.extensions?.preview?.token ?? NO_PREVIEW;
  return { token, counts: await erasurePreview(collection.name, [row.id]) };
}

export function EraseDialog({ collection, row, onClose, onErased }: Props) {
  // A plan that was loaded again unasked could replace the list just before the click.
  const [plan, setPlan] = useState<Awaited<ReturnType<typeof loadPlan>>>();
  const { run, isRunning, error: fault, setError } = useAction();
  const { value: copies = [], error: unlisted } = useLoaded(() => copyNames());
  useEffect(() => void loadPlan(collection, row).then(setPlan, error => setError(messageOf(error))), []);

  const work = async () => {
    const reply = await execute({ ...erasureOf(collection, row), ifPreview: plan?.token });
    if (isStalePreview(reply.body.errors?.[0])) {
      setPlan(await loadPlan(collection, row));
      throw new Error(CHANGED);
    }

    const { affectedCount } = dataOf(reply).erased;
    withdrawUndo();
    refreshCounts();
    void again();
    return `Erased ${counted(affectedCount, 'record')}.`;
  };
  const show = (text: string) => {
    onErased();
    toast(text);
  };
  const erase = () => run({ name: `Erasing ${summary(row)}`, work, show, tell: text => text });

  const counts = plan?.counts;
  return (
    <Dialog label={`Erase ${collection.name}`} onClose={onClose}>
      <div class="body">
        <h2>
          Erase {collection.name} {summary(row)}?
        </h2>
        {fault && (
          <p class="bad" role="alert">
            {fault}
          </p>
        )}
        {!counts && !fault && <p class="muted">Looking for related records.</p>}
        {counts && (
          <>
            <p>These records are deleted with all their versions. This cannot be undone.</p>
            <ul>
              {counts.map(one => (
                <li key={one.collection}>{countedRecords(one.records, named(one.collection))}</li>
              ))}
            </ul>
            <p class="muted">
              Their bytes leave a node's disk with <code>vivarium compact</code>. Older backups keep them.
            </p>
            {copies.length > 0 && (
              <p class="note warn-note">Copies of this database may have them too: {copies.join(', ')}.</p>
            )}
            {unlisted && <p class="bad">The copies of this database cannot be listed: {unlisted}</p>}
          </>
        )}
      </div>
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          {isRunning ? 'Close' : 'Cancel'}
        </button>
        <button type="button" class="run writes" disabled={!counts || isRunning} onClick={erase}>
          Erase permanently
        </button>
      </div>
    </Dialog>
  );
}
