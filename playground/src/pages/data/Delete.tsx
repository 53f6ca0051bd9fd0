//! Before records go: what goes with them, and what keeps them from going, by the rules that the schema declares.

import { useEffect, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { href } from '../../router';
import { collections } from '../../state/server';
import { isAdmin, isUnrestricted } from '../../state/session';
import { Dialog } from '../../ui/Dialog';
import { type Row, summary } from '../../ui/Grid';
import { countedRecords } from '../../words';
import { edits, putAll } from './edits';
import { filterBack } from './read';
import { inversesOf, ruleOf } from './rules';

interface Consequence {
  field: string;
  type: string;
  count: number;
  rule: string;
  /** The filter that finds these records. */
  where?: string;
}

interface Props {
  collection: Collection;
  rows: readonly Row[];
  onClose(): void;
}

export function DeleteDialog({ collection, rows, onClose }: Props) {
  const [single] = rows.length === 1 ? rows : [];
  const [consequences, setConsequences] = useState<Consequence[]>();
  const [fault, setFault] = useState('');
  useEffect(() => {
    // Delete rules are part of the declared schema, which only admins can read.
    if (!isAdmin.value) setConsequences([]);
    else consequencesOf(collection, rows).then(setConsequences, error => setFault(messageOf(error)));
  }, []);
  const related = consequences?.filter(one => one.count > 0) ?? [];
  const kept = consequences?.filter(one => one.rule === 'RESTRICT' && one.count > 0) ?? [];
  // Pending changes may be those that let it go.
  const isRefused = kept.length > 0 && edits.value.length === 0;
  const confirm = () => {
    const why = putAll(
      rows.map(row => ({ kind: 'delete', collection, id: row.id, version: row._meta.version, before: row })),
    );
    if (why) setFault(why);
    else onClose();
  };
  return (
    <Dialog label={`Delete ${collection.name}`} onClose={onClose}>
      <div class="body">
        <h2>Delete {single ? summary(single) : countedRecords(rows.length, collection)}?</h2>
        {fault && <p class="bad">{fault}</p>}
        {!consequences && !fault && <p class="muted">Looking for related records.</p>}
        <ul>
          {related.map(one => (
            <li key={one.field}>
              <Rule {...one} />.{' '}
              {one.where && (
                <a href={href('data', one.type, { where: one.where })} onClick={onClose}>
                  Show {one.count === 1 ? 'it' : 'them'}
                </a>
              )}
            </li>
          ))}
        </ul>
        {isUnrestricted.value ? (
          consequences && related.length === 0 && <p>No other records are related to {single ? 'it' : 'them'}.</p>
        ) : (
          <p>The schema may delete related records too, including records that the rules hide.</p>
        )}
        {kept.length > 0 && <p class="bad">✗ Delete or change them first.</p>}
      </div>
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          Cancel
        </button>
        <button type="button" class="run writes" disabled={!consequences || isRefused} onClick={confirm}>
          Delete on next commit
        </button>
      </div>
    </Dialog>
  );
}

/** What becomes of related records: "5 orders prevent this". */
function Rule({ field, type, count, rule }: Consequence) {
  const target = collections.value.find(one => one.name === type) ?? { name: type, plural: type };
  const one = count === 1;
  const records = countedRecords(count, target);
  // The field says more than the records do where it is called otherwise.
  const by = field === target.plural ? '' : ` (${field})`;
  if (rule === 'CASCADE') return <b class="warn">{`${records}${by} ${one ? 'is' : 'are'} deleted too`}</b>;
  if (rule === 'SET_NULL') return <>{`${records}${by} ${one ? 'loses its' : 'lose their'} reference`}</>;
  if (rule === 'LINK') return <>{`${records}${by} ${one ? 'loses' : 'lose'} the link`}</>;
  return <b class="bad">{`${records}${by} ${one ? 'prevents' : 'prevent'} this`}</b>;
}

async function consequencesOf(collection: Collection, rows: readonly Row[]): Promise<Consequence[]> {
  const many = collection.fields.filter(field => field.kind === 'many');
  if (many.length === 0) return [];
  const counts = many.map(field => `${field.name}(first: 1) { totalCount }`).join(' ');
  const list = `${collection.plural}(first: ${rows.length}, where: { id: { in: $ids } })`;
  const [{ sdl }, data] = await Promise.all([
    declaredSchema(),
    ask(`query ($ids: [ID!]) { records: ${list} { nodes { ${counts} } } }`, { ids: rows.map(row => row.id) }),
  ]);
  const records: Row[] = data.records.nodes;
  if (records.length === 0) throw new Error('Already deleted.');
  const inverses = inversesOf(sdl);
  const ids: string[] = rows.map(row => row.id);
  return many.map(field => {
    const target = collections.value.find(one => one.name === field.type);
    const inverse = inverses.get(`${collection.name}.${field.name}`);
    return {
      field: field.name,
      type: field.type,
      count: records.reduce((sum, record) => sum + record[field.name].totalCount, 0),
      rule: ruleOf(sdl, collection.name, field.name),
      where: target && filterBack(target, inverse, ids),
    };
  });
}
