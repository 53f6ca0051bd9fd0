//! Before a record goes: what goes with it, and what keeps it from going, by the rules that the schema declares.

import { useEffect, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { collections } from '../../state/server';
import { isAdmin, isUnrestricted } from '../../state/session';
import { Dialog } from '../../ui/Dialog';
import { type Row, summary } from '../../ui/Grid';
import { countedRecords } from '../../words';
import { edits, put } from './edits';
import { ruleOf } from './rules';

interface Consequence {
  field: string;
  type: string;
  count: number;
  rule: string;
}

export function DeleteDialog({ collection, row, onClose }: { collection: Collection; row: Row; onClose(): void }) {
  const [consequences, setConsequences] = useState<Consequence[]>();
  const [fault, setFault] = useState('');
  useEffect(() => {
    // Delete rules are part of the declared schema, which only admins can read.
    if (!isAdmin.value) setConsequences([]);
    else consequencesOf(collection, row.id).then(setConsequences, error => setFault(messageOf(error)));
  }, []);
  const related = consequences?.filter(one => one.count > 0) ?? [];
  const kept = consequences?.filter(one => one.rule === 'RESTRICT' && one.count > 0) ?? [];
  // Pending changes may be those that let it go.
  const isRefused = kept.length > 0 && edits.value.length === 0;
  const confirm = () => {
    const why = put({ kind: 'delete', collection, id: row.id, version: row._meta.version, before: row });
    if (why) setFault(why);
    else onClose();
  };
  return (
    <Dialog label={`Delete ${collection.name}`} onClose={onClose}>
      <div class="body">
        <h2>Delete {summary(row)}?</h2>
        {fault && <p class="bad">{fault}</p>}
        {!consequences && !fault && <p class="muted">Looking for related records.</p>}
        <ul>
          {related.map(one => (
            <li key={one.field}>
              <Rule {...one} />
            </li>
          ))}
        </ul>
        {isUnrestricted.value ? (
          consequences && related.length === 0 && <p>No other records are related to it.</p>
        ) : (
          <p>The schema may delete related records with it, including records that the rules hide.</p>
        )}
        {kept.length > 0 && <p class="warn">⚠ Delete or change them first.</p>}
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
  if (rule === 'CASCADE') return <b class="bad">{`${records}${by} ${one ? 'is' : 'are'} deleted too`}</b>;
  if (rule === 'SET_NULL') return <>{`${records}${by} ${one ? 'loses its' : 'lose their'} reference`}</>;
  if (rule === 'LINK') return <>{`${records}${by} ${one ? 'loses' : 'lose'} the link`}</>;
  return <b class="warn">{`${records}${by} ${one ? 'prevents' : 'prevent'} this`}</b>;
}

async function consequencesOf(collection: Collection, id: string): Promise<Consequence[]> {
  const many = collection.fields.filter(field => field.kind === 'many');
  if (many.length === 0 || !collection.single) return [];
  const [{ sdl }, data] = await Promise.all([
    declaredSchema(),
    ask(
      `query ($id: ID!) { ${collection.single}(by: { id: $id }) { ${many.map(field => `${field.name} { totalCount }`).join(' ')} } }`,
      { id },
    ),
  ]);
  const record = data[collection.single];
  if (!record) throw new Error('This record was already deleted.');
  return many.map(field => ({
    field: field.name,
    type: field.type,
    count: record[field.name].totalCount,
    rule: ruleOf(sdl, collection.name, field.name),
  }));
}
