//! Reading a collection page by page. Nothing is read without a limit, and no large scan without being asked for.
//! One read runs at a time; between reads, `live.ts` keeps the rows current.

import { batch, computed, signal } from '@preact/signals';
import { declaredSchema } from '../../api/admin';
import { isCancelled, messageOf } from '../../api/errors';
import { ask, type Body, dataOf, type Extensions, type Operation, warningsOf } from '../../api/http';
import type { Collection } from '../../collection';
import { rowsOf } from '../../plan';
import { asOf } from '../../state/past';
import { collections, schema } from '../../state/server';
import { isAdmin } from '../../state/session';
import type { Row } from '../../ui/Grid';
import { readAsOf } from '../past/as-of';
import { type Page, type Range, rangeAfter, rangeOf, variablesOf, withPage } from './range';
import {
  filterFault,
  isNarrowed,
  type Listing,
  PAGE,
  PAGE_MAX,
  rangeOperation,
  searchArgument,
  selectionOf,
} from './read';
import { inversesOf } from './rules';
import { isLargeScan } from './scan';
import { keyFilter, keyOrWordsFilter } from './search';
import { type MissingIndex, missingIndex } from './suggest-index';
import { narrowed, viewOf } from './view';

export interface View extends Listing {
  collection: string;
}

export interface Found {
  /** The collection that the rows are of. */
  of: string;
  /** The filter, the search and the order that they answer. */
  question?: string;
  /** There is no filter and no search. */
  isWhole?: boolean;
  rows: Row[];
  more: boolean;
  version?: string;
  /** Set if the rows are from the past. */
  moment?: string;
  /** The fields that could not be read then, because they read a collection with a shorter history. */
  unretained?: readonly string[];
  /** How many records match, if they were counted with these rows. */
  total?: number;
}

/** What the rows are read from. */
export interface Source {
  view: View;
  collection: Collection;
  selection: string;
  moment?: string;
  /** Somebody asked for the total: every read counts from then on. */
  counts: boolean;
}

interface Served {
  warning?: string;
  index?: string;
  /** The indexes that its plan asks for. */
  missing?: MissingIndex[];
}

const UNREAD: Found = { of: '', rows: [], more: false };

export const found = signal(UNREAD);
export const reading = signal(false);
export const trouble = signal('');
/** What the server says of how this is read: its warning, and the index that serves it. */
export const served = signal<Served>({});
/** The view that waits for a yes, because it reads everything. */
export const waiting = signal<View | undefined>(undefined);
/** The view that was asked for last, and what is read for it. */
export const resolved = signal<{ asked: View; view: View } | undefined>(undefined);
/** Set while the rows are read and no other read runs. */
export const settled = signal<Source | undefined>(undefined);
/** The indexes of the rows that are drawn. */
export const sight = signal({ first: 0, end: 0 });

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

let wanted: View | undefined;
/** The question for which somebody agreed to a scan. */
let agreedTo: string | undefined;
let current: Source | undefined;
let controller: AbortController | undefined;

const questionOf = ({ collection, filter, search, sort }: View): string =>
  JSON.stringify([collection, filter, search, sort]);

/** Ends the read that runs, and runs this one. */
async function alone(work: (signal: AbortSignal) => Promise<void>, fail: (reason: string) => void): Promise<void> {
  controller?.abort();
  controller = new AbortController();
  const { signal } = controller;
  batch(() => {
    settled.value = undefined;
    trouble.value = '';
    reading.value = true;
  });
  try {
    await work(signal);
  } catch (error) {
    if (!signal.aborted && !isCancelled(error)) fail(messageOf(error));
  }
  if (!signal.aborted) reading.value = false;
}

/** Shows a view. The rows of before stay until its own are there. */
export async function browse(view: View, agreed = false): Promise<void> {
  const collection = collections.value.find(one => one.name === view.collection);
  if (!collection || !schema.value) return;
  const question = questionOf(view);
  if (agreed || agreedTo !== question) agreedTo = agreed ? question : undefined;
  const selection = selectionOf(schema.value, collection, collections.value);
  const source: Source = { view, collection, selection, moment: asOf.value, counts: false };
  // The same view at another moment, or under another schema, keeps its scroll position.
  const first = Math.min(PAGE_MAX, Math.max(PAGE, found.value.question === question ? found.value.rows.length : 0));
  const range: Range = { head: [], tail: [], first, more: true };
  wanted = view;
  current = undefined;
  waiting.value = undefined;
  await alone(async signal => {
    const fault = filterFault(view.filter);
    if (fault) throw new Error(fault);
    source.view = await viewAt(source, signal);
    source.view = await withKeys(source, signal);
    signal.throwIfAborted();
    resolved.value = { asked: view, view: source.view };
    // Only admins get plans.
    const body: Body = isAdmin.value
      ? (await readAsOf(operationOf('query', source, range), source.moment, { explain: 'plan', signal })).body
      : {};
    if (body.errors) throw new Error(body.errors.map(error => error.message).join(' '));
    const asks = !agreedTo && (await isLargeScan(body.extensions?.plan, collection));
    signal.throwIfAborted();
    served.value = readPlan(body.extensions?.plan);
    if (asks) {
      waiting.value = view;
      found.value = UNREAD;
    } else await read(source, range, signal);
  }, refuse);
}

/** The API of a moment before the index has no argument `search`, so the search is a condition there. */
async function viewAt({ view, collection, moment }: Source, signal: AbortSignal): Promise<View> {
  const { filter: where, search, sort } = view;
  if (!moment || !search) return view;
  const query = `{ ${collection.plural}(search: { text: "" }) { totalCount } }`;
  const { body } = await readAsOf({ query }, moment, { signal });
  const isUnknown = body.errors?.[0]?.extensions?.code === 'GRAPHQL_VALIDATION_FAILED';
  return isUnknown ? viewOf({ ...collection, isSearchable: false }, { where, search, sort }) : view;
}

/** The argument `search` reads no unique keys. Where it would miss the record of one, a filter takes its place. */
async function withKeys({ view, collection, moment }: Source, signal: AbortSignal): Promise<View> {
  const { filter, search, sort } = view;
  const keys = search && keyFilter(collection, search);
  if (!keys) return view;
  const list = (more: string) => `${collection.plural}(where: ${narrowed(filter, keys)}${more}) { totalCount }`;
  const query = `{ keyed: ${list('')} ranked: ${list(`, ${searchArgument(search)}`)} }`;
  const { keyed, ranked } = dataOf(await readAsOf({ query }, moment, { signal }));
  if (keyed.totalCount === ranked.totalCount) return view;
  return { collection: view.collection, filter: narrowed(filter, keyOrWordsFilter(collection, search)), sort };
}

/** The rows of another view must not stay under the reason for which this one is not shown. */
function refuse(reason: string): void {
  trouble.value = reason;
  found.value = UNREAD;
  served.value = {};
}

/** The warning of a plan, and the index that its list is read by. */
export function readPlan(plan: Extensions['plan']): Served {
  const rows = rowsOf(plan);
  const warning = rows.find(row => row.node.warning)?.node.warning ?? undefined;
  const list = rows.find(row => row.node.op === 'IndexRange');
  const missing = rows.flatMap(({ node }) => missingIndex(node) ?? []);
  return { warning, missing, index: list?.depth === 2 ? (list.node.index ?? undefined) : undefined };
}

export const operationOf = (kind: 'query' | 'subscription', source: Source, range: Range): Operation => ({
  query: `${kind} ${rangeOperation(source.collection, source.selection, source.view, source.counts)}`,
  variables: JSON.stringify(variablesOf(range)),
});

async function read(source: Source, range: Range, signal: AbortSignal): Promise<void> {
  const { collection, view, moment } = source;
  const reply = await readAsOf(operationOf('query', source, range), moment, { signal });
  signal.throwIfAborted();
  const page: Page = reply.body.data?.[collection.plural] ?? dataOf(reply)[collection.plural];
  const warning = warningsOf(reply.body.extensions)[0];
  current = source;
  batch(() => {
    if (warning) served.value = { ...served.value, warning };
    found.value = {
      of: collection.name,
      question: questionOf(view),
      isWhole: !isNarrowed(view),
      ...withPage(range, page),
      total: page.totalCount,
      version: reply.version,
      unretained: reply.unretained,
      moment,
    };
    reading.value = false;
    settled.value = { ...source };
  });
}

/** Reads another range of the view that is shown. If that fails, its rows stay. */
async function extend(range: Range, source = current): Promise<void> {
  if (!source) return;
  const counts = source.counts || found.value.total !== undefined;
  await alone(
    signal => read({ ...source, counts }, range, signal),
    reason => {
      trouble.value = reason;
    },
  );
}

/** Reads the next page, if there is one. */
export function more(): void {
  if (found.value.more && settled.value) void extend(rangeAfter(found.value.rows, PAGE));
}

/** Reads rows until so many are listed. */
export async function listUpTo(count: number): Promise<void> {
  const { rows, more } = found.value;
  if (more && rows.length < count) await extend(rangeAfter(rows, Math.min(PAGE_MAX, count - rows.length)));
}

/** All rows, or as many around those in sight as one page holds. */
export function rangeInReach(): Range {
  const { rows, more } = found.value;
  if (rows.length <= PAGE_MAX)
    return { head: [], tail: [], first: Math.min(PAGE_MAX, Math.max(PAGE, rows.length + (more ? 0 : PAGE))), more };
  return rangeOf(found.value, sight.value.first - PAGE_MAX / 4, sight.value.end + PAGE_MAX / 4);
}

/** Counts the records of the view. */
export const countAll = (): Promise<void> => extend(rangeInReach(), current && { ...current, counts: true });

/** Reads the view anew, and keeps the scroll position. */
export async function again(): Promise<void> {
  if (current && current.moment === asOf.value) await extend(rangeInReach());
  else if (wanted) await browse(wanted);
}

/** Records as they are now, whether the view lists them or not. Those that are gone are left out. */
export async function readByIds(collection: Collection, ids: readonly string[]): Promise<Map<string, Row>> {
  if (!schema.value || ids.length === 0) return new Map();
  const selection = selectionOf(schema.value, collection, collections.value);
  const list = `${collection.plural}(first: ${ids.length}, where: { id: { in: $ids } })`;
  const { records } = await ask(`query ($ids: [ID!]!) { records: ${list} { nodes { ${selection} } } }`, { ids });
  return new Map(records.nodes.map((row: Row) => [row.id, row]));
}
