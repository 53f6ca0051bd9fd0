//! What a deletion took along, and a restore of the one record does not bring back: the records that referred to it at
//! the restored version, directly or through others.

import { messageOf } from '../../api/errors';
import { dataOf } from '../../api/http';
import type { Collection } from '../../collection';
import { collections } from '../../state/server';
import { executeAsOf } from '../past/as-of';
import { unretainedBy } from '../past/unretained';
import type { RestoreTarget } from './history';
import { referrersOf } from './rules';

/** One page, which is also what one mutation restores without trouble. */
const DEPENDENTS_MAX = 1_000;
/** A mutation has 20 root fields, and the record itself needs two. */
const COLLECTIONS_MAX = 18;
/** Reads of one look. A chain of replies takes one for each link. */
const READS_MAX = 100;

export interface Records {
  collection: Collection;
  ids: string[];
}

export interface Dependents {
  /** Deleted under `CASCADE`. Those that others refer to come first. */
  deleted: Records[];
  /** Still there, with null in place of a reference. */
  unlinked: (Records & { field: string })[];
  /** Collections that may have lost records under `CASCADE`, and whose history does not reach back that far. */
  lost: Collection[];
  /** Why there may be more. */
  gaps: string[];
}

class Unretained extends Error {}

async function idsWhere({ plural }: Collection, where: string, version?: string) {
  const list = `${plural}(first: ${DEPENDENTS_MAX}, where: ${where})`;
  const query = `{ found: ${list} { nodes { id } pageInfo { hasNextPage } } }`;
  const reply = await executeAsOf({ query }, version);
  if (unretainedBy(reply.body.errors)) throw new Unretained(reply.body.errors?.[0]?.message);
  const { found } = dataOf(reply);
  return { ids: found.nodes.map(({ id }: { id: string }) => id) as string[], hasMore: found.pageInfo.hasNextPage };
}

const among = (ids: readonly string[]) => `id: { in: ${JSON.stringify(ids)} }`;

export async function loadDependents(sdl: string, root: Collection, target: RestoreTarget): Promise<Dependents> {
  const referrers = referrersOf(sdl);
  const found: Dependents = { deleted: [], unlinked: [], lost: [], gaps: [] };
  const seen = new Set([`${root.name} ${target.row.id}`]);
  const queue: Records[] = [{ collection: root, ids: [target.row.id] }];
  let reads = 0;
  for (const parents of queue) {
    for (const { type, field, rule } of referrers(parents.collection.name)) {
      const collection = collections.value.find(one => one.name === type);
      if (!collection || rule === 'RESTRICT') continue;
      reads += 1;
      if (reads > READS_MAX || seen.size > DEPENDENTS_MAX) return ordered(found, 'There are too many to follow.');
      try {
        const then = await idsWhere(collection, `{ ${field}: { ${among(parents.ids)} } }`, target.version);
        if (then.hasMore) found.gaps.push(`${type} had more than ${DEPENDENTS_MAX} of them.`);
        if (then.ids.length === 0) continue;
        if (rule === 'SET_NULL') {
          const { ids } = await idsWhere(collection, `{ ${among(then.ids)}, ${field}: { isNull: true } }`);
          if (ids.length > 0) found.unlinked.push({ collection, ids, field });
          continue;
        }
        const living = new Set((await idsWhere(collection, `{ ${among(then.ids)} }`)).ids);
        const ids = then.ids.filter(id => !living.has(id) && !seen.has(`${type} ${id}`));
        if (ids.length === 0) continue;
        for (const id of ids) seen.add(`${type} ${id}`);
        queue.push({ collection, ids });
        const known = found.deleted.find(one => one.collection === collection);
        if (known) known.ids.push(...ids);
        else found.deleted.push({ collection, ids: [...ids] });
      } catch (error) {
        // The field may also be newer than the version.
        if (!(error instanceof Unretained && rule === 'CASCADE')) found.gaps.push(`${type}: ${messageOf(error)}`);
        else if (!found.lost.includes(collection)) found.lost.push(collection);
      }
    }
  }
  return ordered(found, seen.size > DEPENDENTS_MAX + 1 ? 'There are too many to follow.' : undefined);
}

/** Puts each collection behind those that it refers to, as far as there is no cycle. */
function ordered(found: Dependents, gap?: string): Dependents {
  const left = [...found.deleted];
  const deleted: Records[] = [];
  const waits = ({ collection }: Records) =>
    left.some(
      other =>
        other.collection !== collection &&
        collection.fields.some(field => field.kind === 'reference' && field.type === other.collection.name),
    );
  while (left.length > 0) {
    const next = left.findIndex(one => !waits(one));
    deleted.push(...left.splice(Math.max(0, next), 1));
  }
  return { ...found, deleted, gaps: gap ? [...found.gaps, gap] : found.gaps };
}

/** Those of the deleted records that the restore can take along. */
export function restorableOf({ deleted }: Dependents): Records[] {
  const kept = deleted.filter(one => one.collection.writes.restore);
  const count = kept.reduce((sum, one) => sum + one.ids.length, 0);
  return count <= DEPENDENTS_MAX && kept.length <= COLLECTIONS_MAX ? kept : [];
}
