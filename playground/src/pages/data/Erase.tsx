//! Shows what the erasure of a record takes along, as the server counts it, and erases it on confirmation.

import { useEffect, useState } from 'preact/hooks';
import { type ErasureCount, erasurePreview } from '../../api/admin';
import { copyNames } from '../../api/copies';
import { messageOf, NoAnswer } from '../../api/errors';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { refreshCounts } from '../../state/counts';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { type Row, summary } from '../../ui/Grid';
import { toast } from '../../ui/Toast';
import { useLifetime } from '../../ui/useLifetime';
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

const IN_DOUBT = 'The server did not answer, so the records may or may not be erased. Check the grid.';

const named = (name: string) => collections.value.find(one => one.name === name) ?? { name, plural: name };

export function EraseDialog({ collection, row, onClose, onErased }: Props) {
  const [counts, setCounts] = useState<ErasureCount[]>();
  const [fault, setFault] = useState('');
  const [isBusy, setBusy] = useState(false);
  const { value: copies = [], error: unlisted } = useLoaded(() => copyNames());
  useEffect(() => {
    if (isPending(row)) setFault(PENDING);
    else erasurePreview(collection.name, [row.id]).then(setCounts, error => setFault(messageOf(error)));
  }, []);
  const lifetime = useLifetime();
  const erase = async () => {
    setBusy(true);
    setFault('');
    try {
      // The mutation takes no preview, and the dialog may have been open for minutes.
      const now = await erasurePreview(collection.name, [row.id]);
      if (lifetime.aborted) return;
      if (JSON.stringify(now) !== JSON.stringify(counts)) {
        setCounts(now);
        throw new Error('Nothing was erased: the related records have changed. Check the new list.');
      }

      const mutation = `mutation ($ids: [ID!]!) { erased: ${collection.writes.erase}(ids: $ids) { affectedCount } }`;
      const { erased } = await ask(mutation, { ids: [row.id] });
      withdrawUndo();
      if (!lifetime.aborted) onErased();
      toast(`Erased ${counted(erased.affectedCount, 'record')}.`);
      refreshCounts();
      await again();
    } catch (error) {
      const text = error instanceof NoAnswer ? IN_DOUBT : messageOf(error);
      if (lifetime.aborted) toast(`Erasing ${summary(row)}: ${text}`);
      setFault(text);
      setBusy(false);
    }
  };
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
          Cancel
        </button>
        <button type="button" class="run writes" disabled={!counts || isBusy} onClick={erase}>
          Erase for good
        </button>
      </div>
    </Dialog>
  );
}
