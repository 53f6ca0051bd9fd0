//! Reading a collection page by page. Nothing is read without a limit, and no large scan without being asked for.

import { computed, signal } from '@preact/signals';
import { declaredSchema } from '../../api/admin';
import { isCancelled, messageOf } from '../../api/errors';
import { ask, type Body, type Extensions, warningsOf } from '../../api/http';
import type { Collection } from '../../collection';
import { rowsOf } from '../../plan';
import { asOf } from '../../state/past';
import { collections, schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import type { Row } from '../../ui/Grid';
import { askAsOf, readAsOf } from '../past/as-of';
import { filterFault, pageQuery, type Sort, selectionOf } from './read';
import { inversesOf } from './rules';
import { isLargeScan } from './scan';

export interface View {
  collection: string;
  filter: string;
  sort?: Sort;
}

export interface Found {
  /** The collection that the rows are of. */
  of: string;
  rows: Row[];
  cursor?: string;
  more: boolean;
  version?: string;
  /** Set if the rows are from the past. */
  moment?: string;
  /** How many records match, if somebody asked since these rows were read. */
  total?: number;
}

const UNREAD: Found = { of: '', rows: [], more: false };

export const found = signal(UNREAD);
export const reading = signal(false);
export const trouble = signal('');
/** What the server says of how this is read: its warning, and the index that serves it. */
export const served = signal<{ warning?: string; index?: string }>({});
/** The view that waits for a yes, because it reads everything. */
export const waiting = signal<View | undefined>(undefined);

/** The schema as it is declared, which says what the generated one does not. Empty while it is not known. */
export const declared = signal('');

/** The other side of each relation, by type and field. Without them a count leads nowhere, not to the wrong records. */
export const inverses = computed(() => inversesOf(declared.value));

/** Reads the declared schema anew. */
export async function loadDeclared(): Promise<void> {
  try {
    declared.value = isAdmin.value ? (await declaredSchema()).sdl : '';
  } catch {
    declared.value = '';
  }
}

let turn = 0;
let current: { view: View; query: string; collection: Collection; moment?: string } | undefined;
let controller: AbortController | undefined;

/** Shows a view from its beginning. */
export async function browse(view: View, agreed = false): Promise<void> {
  const collection = collections.value.find(one => one.name === view.collection);
  if (!collection || !schema.value) return;
  turn += 1;
  const mine = turn;
  controller?.abort();
  controller = new AbortController();
  waiting.value = undefined;
  const moment = asOf.value;
  // Rows of another moment must not stay on screen if this one cannot be read.
  if (found.value.moment !== moment) found.value = UNREAD;
  reading.value = false;
  trouble.value = '';
  current = undefined;
  const fault = filterFault(view.filter);
  if (fault) return refuse(fault);
  const selection = selectionOf(schema.value, collection, collections.value);
  const query = pageQuery(collection, selection, view.filter, view.sort);
  current = { view, query, collection, moment };
  try {
    // Only admins get plans.
    const body: Body = isAdmin.value
      ? (await readAsOf({ query }, moment, { explain: 'plan', signal: controller.signal })).body
      : {};
    if (mine !== turn) return;
    if (body.errors) return refuse(body.errors.map(error => error.message).join(' '));
    const asks = !agreed && (await isLargeScan(body.extensions?.plan, collection));
    if (mine !== turn) return;
    served.value = readPlan(body.extensions?.plan);
    if (asks) {
      waiting.value = view;
      found.value = UNREAD;
      return;
    }
    found.value = { of: view.collection, rows: [], more: true };
    await next(mine);
  } catch (error) {
    if (mine === turn) refuse(messageOf(error));
  }
}

/** The rows of another view must not stay under the reason for which this one is not shown. */
function refuse(reason: string): void {
  trouble.value = reason;
  found.value = UNREAD;
  served.value = {};
}

/** The warning of a plan, and the index that its list is read by. */
export function readPlan(plan: Extensions['plan']): { warning?: string; index?: string } {
  const rows = rowsOf(plan);
  const warning = rows.find(row => row.node.warning)?.node.warning ?? undefined;
  const list = rows.find(row => row.node.op === 'IndexRange');
  return { warning, index: list?.depth === 2 ? (list.node.index ?? undefined) : undefined };
}

async function next(mine: number): Promise<void> {
  if (!current) return;
  const { query, collection, moment } = current;
  const { cursor } = found.value;
  reading.value = true;
  try {
    const reply = await readAsOf({ query, variables: JSON.stringify({ after: cursor ?? null }) }, moment, {
      signal: controller?.signal,
    });
    if (mine !== turn) return;
    const page = reply.body.data?.[collection.plural];
    const fault = reply.body.errors?.[0];
    if (!page) {
      trouble.value = fault?.message ?? 'The answer is empty.';
      return;
    }
    const warning = warningsOf(reply.body.extensions)[0];
    if (warning) served.value = { ...served.value, warning };
    // A row of before may have been renewed meanwhile.
    const rows = [...found.value.rows, ...page.nodes];
    const { total = -1 } = found.value;
    found.value = {
      of: collection.name,
      rows,
      // A later page may prove that the count is out of date.
      total: (page.pageInfo.hasNextPage ? total > rows.length : total === rows.length) ? total : undefined,
      cursor: page.pageInfo.endCursor ?? undefined,
      more: page.pageInfo.hasNextPage,
      version: reply.version,
      moment,
    };
  } catch (error) {
    if (mine === turn && !isCancelled(error)) trouble.value = messageOf(error);
  } finally {
    if (mine === turn) reading.value = false;
  }
}

/** Reads the next page, if there is one. */
export function more(): void {
  if (found.value.more && !reading.value && !trouble.value && found.value.cursor) void next(turn);
}

/** Counts the records of the view. */
export async function countAll(): Promise<void> {
  if (!current) return;
  const { collection, view } = current;
  const mine = turn;
  const data = await askAsOf(
    `{ all: ${collection.plural}${view.filter.trim() && `(where: ${view.filter})`} { totalCount } }`,
  );
  if (mine === turn) found.value = { ...found.value, total: data.all.totalCount };
}

/** Shows a record as it is now, where it stands. */
export function renew(of: string, row: Row): void {
  if (found.value.of !== of || found.value.moment) return;
  // The record may have left the filter, so the count goes.
  const rows = found.value.rows.map(one => (one.id === row.id ? row : one));
  found.value = { ...found.value, rows, total: undefined };
}

/** Records of one page, at most. */
const RENEWED_MAX = 1_000;

/** Shows the rows as they are now, where they stand: what is linked to one record may have left another. */
export async function renewAll(): Promise<void> {
  if (!current || !schema.value) return;
  const { collection } = current;
  const mine = turn;
  const ids = found.value.rows.slice(0, RENEWED_MAX).map(row => row.id);
  const selection = selectionOf(schema.value, collection, collections.value);
  try {
    const where = `{ id: { in: ${JSON.stringify(ids)} } }`;
    const data = await ask(pageQuery(collection, selection, where, undefined, ids.length));
    if (mine === turn) for (const row of data[collection.plural].nodes) renew(collection.name, row);
  } catch {
    // The rows stay as they were read.
  }
}

/** Reads the view anew. */
export async function again(): Promise<void> {
  if (current) await browse(current.view, !waiting.value);
}
