//! Whether somebody is asked before a read. It depends on the size of the collection that is scanned, and changes no
//! result.

import type { Extensions } from '../../api/http';
import type { Collection } from '../../collection';
import { rowsOf } from '../../plan';
import { collections } from '../../state/server';
import { askAsOf } from '../past/as-of';
import { SCAN_RECORDS_MAX } from './read';

/** Collections seldom shrink, and a needless question does no harm. */
const large = new Set<string>();

async function isLarge({ name, plural }: Collection): Promise<boolean> {
  if (large.has(name)) return true;
  const { beyond } = await askAsOf(`{ beyond: ${plural}(first: 1, offset: ${SCAN_RECORDS_MAX}) { nodes { id } } }`);
  if (beyond.nodes.length > 0) large.add(name);
  return large.has(name);
}

/** Whether the plan for a list of `listed` scans a large collection: that one, or one that its filter leads to. */
export async function isLargeScan(plan: Extensions['plan'], listed: Collection): Promise<boolean> {
  for (const { node, scans } of rowsOf(plan)) {
    // The planner counts only small collections. For the others it guesses a high number.
    if (!scans || (node.estimatedRows ?? Number.POSITIVE_INFINITY) <= SCAN_RECORDS_MAX) continue;
    if (await isLarge(collections.value.find(one => one.name === node.collection) ?? listed)) return true;
  }
  return false;
}
