//! Why a commit cannot be undone. An undo is exact or does not happen: it overwrites no later write, and leaves no part of
//! the commit behind.

import type { Collection } from '../../../collection';
import { type Row, summary } from '../../../ui/Grid';
import { recordName } from '../rows';
import type { Declarations } from './declarations';
import { linksNotIn } from './links';
import type { Present } from './present';
import { restoredDifferences, rewriteFault } from './rewrite';
import { idsOf, type Written, type WrittenRecord } from './written';

export interface Obstacle {
  text: string;
  /** The later commit that stands in the way, if it is known. */
  later?: { collection: string; version: string };
}

const NAMES_MAX = 5;

/** Those that no later write can remove. */
export function lastingObstacles(declared: Declarations, { parts, unknown }: Written): Obstacle[] {
  const texts: string[] = [];
  if (unknown.length > 0) {
    const names = `${unknown.slice(0, NAMES_MAX).join(', ')}${unknown.length > NAMES_MAX ? ' and others' : ''}`;
    texts.push(`The history of ${names} does not reach back to this commit, so part of it may be unknown.`);
  } else if (parts.length === 0) texts.push('It wrote no record.');
  for (const part of parts) {
    const { name, writes, history } = part.collection;
    const [created, updated, deleted] = [idsOf(part, 'created'), idsOf(part, 'updated'), idsOf(part, 'deleted')];
    const fault = updated.length > 0 && !history && rewriteFault(declared, part);
    if (deleted.length > 0 && !history)
      texts.push(
        `${name} has no @history, so its deleted records cannot be restored. Copy them from before the commit.`,
      );
    else if (fault) texts.push(`${name} has no @history, and ${fault}. Change its records in Data.`);
    else if (
      (updated.length > 0 && !((writes.restore || !history) && writes.update)) ||
      (deleted.length > 0 && !(writes.restore && writes.create))
    )
      texts.push(`The API of ${name} does not allow restoring these records.`);
    if (created.length > 0 && !writes.delete) texts.push(`The API of ${name} does not allow deleting records.`);
    if (created.length > 0 && declared.embeddedTargets.has(name))
      texts.push(`Embedded values may refer to the new records of ${name}, and deleting those would change them.`);
    if (deleted.length > 0 && declared.account === name)
      texts.push('A deleted user would come back without its password.');
    if (part.records.some(one => one.kind === 'EXPIRED'))
      texts.push(`Records of ${name} expired, and would expire again immediately.`);
  }
  return texts.map(text => ({ text }));
}

/** The writes after the commit that an undo would overwrite, or that keep it from being complete. */
export function laterWrites(declared: Declarations, written: Written, present: Present): Obstacle[] {
  const names = new Map<string, string>();
  const obstacles: Obstacle[] = [];
  for (const { collection, records } of written.parts) {
    for (const record of records) {
      const name = `${collection.name} ${recordName(collection, record.after ?? record.before ?? { id: record.id })}`;
      names.set(record.id, name);
      const now = present.rows.get(record.id);
      const fate = fateOf(declared, collection, record, now);
      const later = now && { collection: collection.name, version: now._meta.version };
      if (fate) obstacles.push({ text: `${name} ${fate}.`, later });
    }
  }
  const nameOf = (row: Row) => names.get(row.id) ?? summary(row);
  for (const { from, to } of present.missing)
    obstacles.push({ text: `${nameOf({ id: from })} referred to ${nameOf(to)}, which was deleted later.` });
  for (const { collection, row, target } of present.referrers) {
    const text = `${collection.name} ${recordName(collection, row)} refers to ${nameOf({ id: target })}, which the undo would delete.`;
    obstacles.push({ text, later: { collection: collection.name, version: row._meta.version } });
  }
  // A restore brings back every old link, and a delete removes every new one.
  const { before, after } = written.links;
  const created = new Set(written.parts.flatMap(part => idsOf(part, 'created')));
  const unlinked = linksNotIn(linksNotIn(before, linksNotIn(before, after)), present.links);
  const linked = linksNotIn(present.links, after).filter(link => created.has(link.from) || created.has(link.to.id));
  for (const [links, what] of [
    [unlinked, 'unlinked from'],
    [linked, 'linked to'],
  ] as const)
    for (const { from, to } of links)
      obstacles.push({ text: `${nameOf({ id: from })} was ${what} ${nameOf(to)} later.` });
  return obstacles;
}

/** Undefined if the record is as the commit left it. It is so again after the later commits were undone. */
function fateOf(
  declared: Declarations,
  collection: Collection,
  { after }: WrittenRecord,
  now?: Row,
): string | undefined {
  if (!after) return now && 'exists again';
  if (!now) return 'was deleted later';
  if (now._meta.version === after._meta.version) return undefined;
  const changed = restoredDifferences(declared, collection, after, now).map(one => one.name);
  if (changed.length > 0) return `was changed later: ${changed.slice(0, NAMES_MAX).join(', ')}`;
  return declared.hasHiddenValues(collection) ? 'was written later, perhaps in a hidden field' : undefined;
}
