//! The indexes that an operation misses, built at a click; a query runs again then, and says what it gained.

import { signal } from '@preact/signals';
import { applySchema, declaredSchema, diffSchema } from '../../api/admin';
import { execute, type Operation } from '../../api/http';
import { rowsOf } from '../../plan';
import { followProgress, tellProgress } from '../../progress';
import { look } from '../../state/server';
import { activeTab } from '../../state/tabs';
import { toast, toastFailedWrite } from '../../ui/Toast';
import { count } from '../../words';
import { type MissingIndex, missingIndex, withDirective } from '../data/suggest-index';
import { operationAt } from './operation';
import { explain, outcomes, running } from './run';

/** What is being built, and how far it is. */
export const building = signal('');

/** Whether the plan of an operation asks for an index. An estimate does not run the operation. */
export async function missesIndex({ query, operationName, variables }: Operation): Promise<boolean> {
  const { body } = await execute({ query, operationName, variables }, { explain: 'plan' });
  return rowsOf(body.extensions?.plan).some(({ node }) => missingIndex(node));
}

const outcomeOf = () => outcomes.value.get(activeTab()?.id ?? '');
const READS = ['Scan', 'IndexRange', 'Links', 'Get'];
/** The records and index entries that the measured plan has read. The time of a single run is noise. */
const rowsRead = (): number =>
  rowsOf(outcomeOf()?.plan?.nodes).reduce(
    (sum, { node }) => sum + (READS.includes(node.op) ? (node.actualRows ?? 0) : 0),
    0,
  );

/** Builds what the operation under the cursor misses. */
export async function addIndexes(cursor: number): Promise<void> {
  const tab = activeTab();
  if (!tab || building.value) return;
  building.value = 'Adding index';
  const stop = followProgress(progress => {
    if (progress) building.value = `Adding index. ${tellProgress(progress)}`;
  });
  try {
    // Measuring runs the operation, which only a query may do unasked.
    const isQuery = operationAt(tab.query, cursor).kind === 'query';
    await explain(cursor, isQuery);
    if (activeTab()?.id !== tab.id || !outcomeOf()?.plan?.nodes)
      throw new Error('No index was added: the plan was interrupted.');
    const planned = outcomeOf();
    const before = rowsRead();
    const missing = rowsOf(outcomeOf()?.plan?.nodes).flatMap(({ node }) => missingIndex(node) ?? []);
    await apply(missing);
    // Measuring runs whatever the tab holds now, cancels a running operation, and replaces the tab's result.
    const isUnchanged = activeTab()?.query === tab.query && activeTab()?.variables === tab.variables;
    if (!isQuery || !isUnchanged || running.value || outcomeOf() !== planned) {
      toast('Index added.');
      return;
    }
    await explain(cursor, true);
    const isMeasured = outcomeOf()?.plan?.nodes !== undefined;
    toast(isMeasured ? `Index added. Records read: ${count(before)} → ${count(rowsRead())}` : 'Index added.');
  } catch (error) {
    toastFailedWrite(error);
  } finally {
    stop();
    building.value = '';
  }
}

/** Applies the schema with indexes, and nothing else: whatever else it would change is somebody's to look at. */
async function apply(missing: readonly MissingIndex[]): Promise<void> {
  const { sdl, version } = await declaredSchema();
  const next = missing.reduce((text, { type, directive }) => withDirective(text, type, directive) ?? text, sdl);
  if (next === sdl) throw new Error('The schema already has this index.');
  const found = await diffSchema(next);
  if (found.__typename !== 'SchemaDiff' || found.changes.some(change => change.safety === 'BREAKING'))
    throw new Error('This index cannot be added on its own. Add it on the Schema page.');
  const applied = await applySchema(next, { dryRun: false, force: false, accept: [], expectedVersion: version });
  if (applied.__typename === 'RefusedChange') throw new Error(applied.reason);
  if (applied.__typename !== 'AppliedSchema') throw new Error('The schema was changed in the meantime. Try again.');
  await look();
}
