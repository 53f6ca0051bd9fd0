//! Before records go: the server's preview of what goes with them, or the records that keep them from going.

import { useMemo, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { href } from '../../router';
import { collections } from '../../state/server';
import { isUnrestricted } from '../../state/session';
import { Dialog } from '../../ui/Dialog';
import { type Row, summary } from '../../ui/Grid';
import { useLoaded } from '../../ui/useLoaded';
import { countedRecords, recordsOf } from '../../words';
import { usePreview } from '../preview/usePreview';
import { Writes } from '../preview/Writes';
import { type Edit, edits, putAll, transactionsOf, trialOf } from './edits';
import { orHidden } from './missing';
import { someOf } from './question';
import { filterBack } from './read';
import { inversesOf, ruleOf } from './rules';

/** Related records under `RESTRICT`. */
interface Obstacle {
  field: string;
  type: string;
  count: number;
  /** The filter that finds these records. */
  where?: string;
}

interface Props {
  collection: Collection;
  rows: readonly Row[];
  onClose(): void;
}

/** The deletes, and the transaction to preview: with the other pending changes, which may be what lets the records go. */
function planOf(collection: Collection, rows: readonly Row[]) {
  const deletes = rows.map(
    (row): Edit => ({ kind: 'delete', collection, id: row.id, version: row._meta.version, before: row }),
  );
  const ids = new Set(rows.map(row => row.id));
  const all = [...edits.value.filter(edit => !ids.has(edit.id)), ...deletes];
  const previewed = transactionsOf(all).length === 1 ? all : (transactionsOf(deletes)[0] ?? []);
  return { deletes, ids, previewed, trial: trialOf(previewed) };
}

export function DeleteDialog({ collection, rows, onClose }: Props) {
  const [single] = rows.length === 1 ? rows : [];
  const [fault, setFault] = useState('');
  const { deletes, ids, previewed, trial } = useMemo(() => planOf(collection, rows), []);
  const { preview, error, isLoading } = usePreview(trial);
  const explained = useLoaded(async () => (error ? obstaclesOf(collection, rows) : undefined), [error]);
  const obstacles = explained.value ?? [];
  const isChecking = isLoading || (error !== undefined && !explained.value && !explained.error);
  const isAlone = preview?.changes.every(change => ids.has(change.id)) && preview.omitted.length === 0;
  const deleted = [...(preview?.changes ?? []), ...(preview?.omitted ?? [])].filter(one => one.kind === 'DELETED');
  const names = new Set([collection.name, ...deleted.map(one => one.collection)]);
  const final = collections.value.filter(one => names.has(one.name) && !one.writes.restore);
  const confirm = () => {
    const why = putAll(deletes);
    if (why) setFault(why);
    else onClose();
  };
  return (
    <Dialog label={`Delete ${collection.name}`} onClose={onClose}>
      <div class="body" role="region" aria-label="What the delete writes" tabIndex={0}>
        <h2>Delete {single ? summary(single) : countedRecords(rows.length, collection)}?</h2>
        {fault && <p class="bad">{fault}</p>}
        {isChecking && <p class="muted">Looking for related records.</p>}
        {preview && previewed.length > rows.length && <p>With your other pending changes, the commit writes this.</p>}
        {preview && previewed.length < rows.length && <p>This is what the first {previewed.length} deletes write.</p>}
        {preview && <Writes preview={preview} />}
        {isUnrestricted.value ? (
          isAlone && <p>No other records change with {single ? 'it' : 'them'}.</p>
        ) : (
          <p>The schema may delete related records too, including records that the rules hide.</p>
        )}
        {final.length > 0 && !isChecking && obstacles.length === 0 && (
          <p class="warn">
            This cannot be undone: deleted {someOf(final.map(recordsOf))} cannot be restored
            {isUnrestricted.value && ' without @history'}.
          </p>
        )}
        {error && !isChecking && obstacles.length === 0 && <p class="bad">{explained.error ?? error}</p>}
        {obstacles.length > 0 && (
          <>
            <ul>
              {obstacles.map(one => (
                <Prevents key={one.field} {...one} onLeave={onClose} />
              ))}
            </ul>
            <p class="bad">✗ Delete or change them first.</p>
          </>
        )}
      </div>
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          Cancel
        </button>
        <button
          type="button"
          class="run writes"
          disabled={isChecking || (obstacles.length > 0 && edits.value.length === 0)}
          onClick={confirm}
        >
          Delete on next commit
        </button>
      </div>
    </Dialog>
  );
}

/** "5 orders prevent this". */
function Prevents({ field, type, count, where, onLeave }: Obstacle & { onLeave(): void }) {
  const target = collections.value.find(one => one.name === type) ?? { name: type, plural: type };
  // The field says more than the records do where it is called otherwise.
  const by = field === target.plural ? '' : ` (${field})`;
  return (
    <li>
      <b class="bad">{`${countedRecords(count, target)}${by} ${count === 1 ? 'prevents' : 'prevent'} this`}</b>.{' '}
      {where && (
        <a href={href('data', type, { where })} onClick={onLeave}>
          Show {count === 1 ? 'it' : 'them'}
        </a>
      )}
    </li>
  );
}

async function obstaclesOf(collection: Collection, rows: readonly Row[]): Promise<Obstacle[]> {
  const { sdl } = await declaredSchema();
  const restricting = collection.fields.filter(
    ({ kind, name }) => kind === 'many' && ruleOf(sdl, collection.name, name) === 'RESTRICT',
  );
  if (restricting.length === 0) return [];
  const counts = restricting.map(field => `${field.name}(first: 1) { totalCount }`).join(' ');
  const list = `${collection.plural}(first: ${rows.length}, where: { id: { in: $ids } })`;
  const ids: string[] = rows.map(row => row.id);
  const data = await ask(`query ($ids: [ID!]!) { records: ${list} { nodes { ${counts} } } }`, { ids });
  const records: Row[] = data.records.nodes;
  if (records.length === 0) throw new Error(`Already deleted${orHidden(rows.length === 1 ? 'it' : 'them')}.`);
  const inverses = inversesOf(sdl);
  const obstacles = restricting.map(field => {
    const target = collections.value.find(one => one.name === field.type);
    return {
      field: field.name,
      type: field.type,
      count: records.reduce((sum, record) => sum + record[field.name].totalCount, 0),
      where: target && filterBack(target, inverses.get(`${collection.name}.${field.name}`), ids),
    };
  });
  return obstacles.filter(one => one.count > 0);
}
