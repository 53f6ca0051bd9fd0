//! What was changed and is not committed, in a cell, a form or a paste. It becomes one mutation, a root field each, so that
//! all of it happens or none; what exceeds the server's limits becomes several, and the user is told so first.

import { computed, signal } from '@preact/signals';
import { type GraphQLFault, reasonOf, UnreadableFile } from '../../api/errors';
import { execute, mayBeWritten, type Operation, type Reply } from '../../api/http';
import { isStalePreview, NO_PREVIEW } from '../../api/preview';
import { chosenOf } from '../../api/uploads';
import type { Collection } from '../../collection';
import { parseJson } from '../../json';
import { collections } from '../../state/server';
import { isUnrestricted } from '../../state/session';
import { newId } from '../../state/store';
import type { Row } from '../../ui/Grid';
import { count } from '../../words';

/** What the editor of a field holds. */
export interface Cell {
  text: string;
  /** Nothing is given: null when it is changed, the default when it is created. */
  empty: boolean;
  /** Of a relation: a name that was typed, and has not led to a record. */
  name?: string;
}

interface Of {
  collection: Collection;
  id: string;
  /** The fields that were touched, as they were typed. */
  typed?: Record<string, Cell>;
  /** Why some of these are no values. They are not in `data`, and nothing is committed while there is one. */
  faults?: Record<string, string>;
}

export type Edit = Of &
  (
    | {
        kind: 'update';
        version: string;
        before: Row;
        data: Record<string, unknown>;
        /** Fields of `data` that are written as merge patches: the server has members of them that the page does not see. */
        merge?: Record<string, unknown>;
      }
    | { kind: 'create'; data: Record<string, unknown> }
    | { kind: 'delete'; version: string; before: Row }
  );

/** One page of records. More belong into an import or a bulk mutation. */
export const EDITS_MAX = 1_000;
/** The root fields that the server takes in one mutation. */
const ROOT_FIELDS_MAX = { admin: 1_000, others: 20 };
/** Set once a server has refused the admin's: an operator can lower it. */
let isLimitLowered = false;
/** The server takes a body of 1 MiB. */
const MUTATION_BYTES_MAX = 900_000;
/** Beside it, it takes so many files with so many bytes. */
const FILES_MAX = { count: 20, bytes: 15 << 20 };

export const edits = signal<readonly Edit[]>([]);
/** By the id of their records. */
export const editsById = computed(() => new Map(edits.value.map(edit => [edit.id, edit])));
/** One reason for which the server refused edits, and the place of the edit that it is about. */
export interface Refusal {
  at?: number;
  code?: string;
  /** The fields that it is about. */
  fields?: string[];
  message: string;
  /** Of a trigger that failed. */
  stack?: string[];
}
export const refused = signal<readonly Refusal[]>([]);

export const FULL = `At most ${count(EDITS_MAX)} records can have pending changes. Commit first, or use Import.`;
export const PENDING = 'Commit or discard the pending changes to this record first.';
export const isPending = (row: Row): boolean => editsById.value.has(row.id);
const BUSY = 'Wait for the commit to finish.';
const UNKNOWN = 'Commit again first: the last commit got no response.';
export const IN_DOUBT = 'These changes may be saved already. Committing again does not repeat anything.';

/** Whether the answer to a commit was lost. Until it is known, the edits stay as they were sent. */
export const isUnknown = signal(false);
export const isCommitting = signal(false);

/** Why the record with this id cannot get a pending change now, as a sentence. */
export function obstacleTo(id: string): string | undefined {
  if (isCommitting.value) return BUSY;
  if (isUnknown.value) return UNKNOWN;
  return edits.value.length >= EDITS_MAX && !editsById.value.has(id) ? FULL : undefined;
}

/** The fields of an edit that a later schema has renamed, removed or made read-only. */
export function strandedOf(edit: Edit): string[] {
  const now = collections.value.find(one => one.name === edit.collection.name);
  if (!now || edit.kind === 'delete' || isUnknown.value) return [];
  return Object.keys({ ...edit.data, ...edit.faults }).filter(name => !now[edit.kind].some(one => one.name === name));
}

/** Whether all edits can be sent. If not, `refused` says so. */
export function checkEdits(): boolean {
  const names = [...new Set(edits.value.flatMap(edit => [...Object.keys(edit.faults ?? {}), ...strandedOf(edit)]))];
  if (names.length > 0) refused.value = [{ message: `Nothing was saved. Correct ${names.join(', ')} first.` }];
  return names.length === 0;
}

/** The lists before the last steps, and those that were undone. */
const steps = { done: [] as (readonly Edit[])[], undone: [] as (readonly Edit[])[], last: '' };
const STEPS_MAX = 100;

/** Changes with the same `step` in a row, such as the keys typed into one field, are undone together. */
function change(next: readonly Edit[], step = ''): void {
  if (step === '' || step !== steps.last) steps.done = [...steps.done.slice(1 - STEPS_MAX), edits.value];
  steps.last = step;
  steps.undone = [];
  edits.value = next;
  refused.value = [];
}

/** The next change is a step of its own. */
export function endStep(): void {
  steps.last = '';
}

/** What a button does to a value is undone apart from what was typed before and after it. */
export function asStep(act: () => void): void {
  endStep();
  act();
  endStep();
}

/** Goes one step back or forth in the pending changes. Answers why it cannot, as a sentence. */
export function walk(direction: 'undo' | 'redo'): string | undefined {
  const [from, to] = direction === 'undo' ? [steps.done, steps.undone] : [steps.undone, steps.done];
  if (isCommitting.value) return BUSY;
  if (isUnknown.value) return UNKNOWN;
  const list = from.pop();
  if (!list) return `There is no pending change to ${direction}.`;
  to.push(edits.value);
  steps.last = '';
  edits.value = list;
  refused.value = [];
  return undefined;
}

/** The ids that new records had while they were pending. */
const created = new Set<string>();

/** Some edits were written, and these are left. No step may bring the others back. */
function written(left: readonly Edit[]): void {
  Object.assign(steps, { done: [], undone: [], last: '' });
  edits.value = left;
  refused.value = [];
  isUnknown.value = false;
}

export const isNothing = (edit: Edit): boolean =>
  edit.kind === 'update' && Object.keys({ ...edit.data, ...edit.faults }).length === 0;

/** Takes over all of these edits or none; those of the same records are replaced. Answers why it cannot, as a sentence. */
export function putAll(list: readonly Edit[], step?: string): string | undefined {
  if (isCommitting.value) return BUSY;
  if (isUnknown.value) return UNKNOWN;
  const byId = new Map(editsById.value);
  for (const edit of list) {
    if (isNothing(edit)) byId.delete(edit.id);
    else byId.set(edit.id, edit);
  }
  if (byId.size > EDITS_MAX) return FULL;
  change([...byId.values()], step);
  return undefined;
}

export const put = (edit: Edit, step?: string): string | undefined => putAll([edit], step);

/** Discards an edit, or all. One alone stays while it is not known what became of them together. */
export function drop(id?: string): void {
  if (id !== undefined && isUnknown.value) {
    refused.value = [{ message: UNKNOWN }];
    return;
  }
  if (isUnknown.value) written([]);
  else change(id === undefined ? [] : edits.value.filter(one => one.id !== id));
}

/**
 * Discards like `drop`, and returns what brings exactly those edits back. That answers what it could not do, as a
 * sentence: it replaces no later change, and creates no record a second time.
 */
export function dropForNow(id?: string): () => string | undefined {
  const list = edits.value;
  const wasUnknown = isUnknown.value;
  drop(id);
  const dropped = list.filter(edit => !editsById.value.has(edit.id));

  return () => {
    if (wasUnknown) return resume(list);
    const back = dropped.filter(edit => !editsById.value.has(edit.id) && !created.has(edit.id));
    const why = back.length > 0 ? putAll(back) : undefined;
    return (
      why ??
      (back.length < dropped.length ? 'Records that you have changed or saved since keep those changes.' : undefined)
    );
  };
}

/** A commit without an answer comes back only as it was sent, so that the server knows it again by its key. */
function resume(list: readonly Edit[]): string | undefined {
  if (edits.value.length > 0) return 'That commit cannot come back beside other pending changes.';
  written(list);
  isUnknown.value = true;
  return undefined;
}

export interface Mutation {
  query: string;
  variables: Record<string, unknown>;
}

/**
 * The keys of lists of edits, and the lists. The server carries out a mutation with a key once, however often it is sent:
 * from this page or from a tab that shows it, and again when an answer was lost.
 */
const keys = new Map<string, readonly Edit[]>();
/** More lists than anybody shows before running one of them. */
const KEYS_MAX = 100;

function keyOf(list: readonly Edit[]): string {
  for (const [key, known] of keys) if (known === list) return key;
  const key = newId();
  keys.set(key, list);
  for (const old of keys.keys()) if (keys.size > KEYS_MAX) keys.delete(old);
  return key;
}

const COMMIT = 'commit { version }';

const parts = new WeakMap<readonly Edit[], (readonly Edit[])[]>();
const sizes = new WeakMap<Edit, number>();

/** The files that an edit uploads. */
export const filesOf = (edit: Edit): File[] =>
  edit.kind === 'delete' ? [] : Object.values(edit.data).flatMap(value => chosenOf(value) ?? []);

/** What an edit adds to a request, about. A file takes the share of it that it takes of the limits of files. */
function bytesOf(edit: Edit): number {
  const known = sizes.get(edit);
  if (known !== undefined) return known;
  const data = edit.kind === 'delete' ? {} : edit.data;
  const shareOf = ({ size }: File) => Math.max(1 / FILES_MAX.count, size / FILES_MAX.bytes);
  const share = filesOf(edit).reduce((sum, file) => sum + shareOf(file), 0);
  const bytes = 350 + new TextEncoder().encode(JSON.stringify(data, null, 4)).length + share * MUTATION_BYTES_MAX;
  sizes.set(edit, bytes);
  return bytes;
}

/** The transactions that a list is committed in. They are the same objects each time, so they keep their keys. */
export function transactionsOf(list: readonly Edit[]): (readonly Edit[])[] {
  const known = parts.get(list);
  if (known) return known;
  const fieldsMax = ROOT_FIELDS_MAX[isUnrestricted.value && !isLimitLowered ? 'admin' : 'others'];
  const found: Edit[][] = [];
  let bytes = 0;
  for (const edit of list) {
    const last = found.at(-1);
    bytes += bytesOf(edit);
    if (last && last.length < fieldsMax && bytes <= MUTATION_BYTES_MAX) last.push(edit);
    else {
      found.push([edit]);
      bytes = bytesOf(edit);
    }
  }
  const all = found.length > 1 ? found : [list];
  parts.set(list, all);
  return all;
}

export const nextTransaction = (): readonly Edit[] => transactionsOf(edits.value)[0] as readonly Edit[];

/** The edits as one mutation, whatever collections they are of. */
export function mutationOf(list: readonly Edit[]): Mutation {
  const { parameters, body, variables } = partsOf(list, 'seen');
  return { query: `mutation Edit(${parameters}) @idempotent(key: "${keyOf(list)}") ${body}`, variables };
}

/** The same mutation for a preview. It takes no key, and no versions, because a commit follows a record to a newer one. */
export function trialOf(list: readonly Edit[]): Operation {
  const { parameters, body, variables } = partsOf(list, 'any');
  return { query: `mutation Trial(${parameters}) ${body}`, variables: JSON.stringify(variables) };
}

function partsOf(list: readonly Edit[], versions: 'seen' | 'any') {
  const declared: string[] = [];
  const fields: string[] = [];
  const variables: Record<string, unknown> = {};
  const variable = (name: string, type: string, value: unknown) => {
    declared.push(`$${name}: ${type}`);
    variables[name] = value;
    return `$${name}`;
  };
  list.forEach((edit, at) => {
    const { writes, name } = edit.collection;
    if (edit.kind === 'create') {
      fields.push(
        `e${at}: ${writes.create}(data: ${variable(`data${at}`, `${name}Create!`, edit.data)}) { ${COMMIT} }`,
      );
      return;
    }
    let by = `by: { id: ${variable(`id${at}`, 'ID!', edit.id)} }`;
    if (versions === 'seen') by += `, ifVersion: ${variable(`version${at}`, 'CommitVersion', edit.version)}`;
    if (edit.kind === 'delete') fields.push(`e${at}: ${writes.delete}(${by}) { ${COMMIT} }`);
    else {
      const { data, merge = {} } = edit;
      const whole = Object.fromEntries(Object.entries(data).filter(([field]) => !(field in merge)));
      let values = `data: ${variable(`data${at}`, `${name}Update`, whole)}`;
      if (Object.keys(merge).length > 0) values += `, merge: ${variable(`merge${at}`, `${name}Merge`, merge)}`;
      fields.push(`e${at}: ${writes.update}(${by}, ${values}) { ${COMMIT} }`);
    }
  });
  return { parameters: declared.join(', '), body: `{\n  ${fields.join('\n  ')}\n}\n`, variables };
}

/** Variables as they are sent and shown: the server knows a mutation again by its very text. */
export const textOf = (variables: Record<string, unknown>): string => JSON.stringify(variables, null, 2);

/** The edits that were given this key. */
export const editsOfKey = (key: string): readonly Edit[] | undefined => keys.get(key);

/** Whether this page has made a mutation for a new record, and has not created that record. */
export const isUnwritten = (id: string): boolean =>
  !created.has(id) && [...keys.values()].some(list => list.some(edit => edit.id === id));

/** The mutation of these edits has succeeded, so they are not pending any more. */
export function settle(list: readonly Edit[]): void {
  for (const { kind, id } of list) if (kind === 'create') created.add(id);
  written(edits.value.filter(edit => !list.includes(edit)));
}

/** A root field and a variable both end with the place of their edit: `e1`, `data1.price`. */
function refusalOf({ message, path, extensions }: GraphQLFault): Refusal {
  const invalid = extensions?.kind === 'INVALID_VARIABLE' ? extensions : undefined;
  const place = /^[a-z]+(\d+)/.exec(String(path?.[0] ?? invalid?.variable))?.[1];
  return {
    at: place === undefined ? undefined : Number(place),
    code: extensions?.code,
    fields: extensions?.fields,
    stack: extensions?.stack,
    message: invalid ? `The value ${invalid.problem}` : message,
  };
}

const STALE: Refusal = {
  message: 'Nothing was saved: others keep changing what this commit would write. Commit again.',
};
const UNSEEN: Refusal = {
  message: 'These changes are not saved yet: they write more than you entered. Check the preview, and commit again.',
};

/** Sends the next transaction through `post`, and notes in `isUnknown` whether it may be written. */
export async function sendNext(post: (operation: Operation) => Promise<Reply>): Promise<Reply> {
  const list = nextTransaction();
  const { query, variables } = mutationOf(list);
  const wasUnknown = isUnknown.value;
  const note = (isInDoubt: boolean) => {
    // While Query waits for its response, they may be committed or discarded in Data.
    if (nextTransaction() === list) isUnknown.value = isInDoubt;
  };

  // The edits must stay as they are sent, which a commit ensures by itself.
  if (!isCommitting.value) note(true);
  try {
    const reply = await post({ query, operationName: 'Edit', variables: textOf(variables) });
    note(mayBeWritten(reply.body, { isRetry: wasUnknown }));
    return reply;
  } catch (error) {
    note(wasUnknown || !(error instanceof UnreadableFile));
    throw error;
  }
}

/** Sends the next transaction. Returns why the server rejected it. */
async function send(ifPreview?: string): Promise<Refusal[]> {
  const { body } = await sendNext(operation => execute({ ...operation, ifPreview }));
  return isStalePreview(body.errors?.[0]) ? [STALE] : (body.errors ?? []).map(refusalOf);
}

/** Pending changes as a text that another page can take up, with the key that the server may know them by. */
export function pack(): string | undefined {
  const list = edits.value;
  if (list.length === 0) return undefined;
  const plain = list.map(edit => ({ ...edit, collection: edit.collection.name }));
  // The response to a commit that is under way will not reach the next page.
  return JSON.stringify({
    key: keyOf(nextTransaction()),
    isUnknown: isUnknown.value || isCommitting.value,
    list: plain,
  });
}

/** Takes up what another page packed. Answers how many changes are of collections that are gone. */
export function unpack(text: string, collections: readonly Collection[]): number {
  const packed = parseJson(text) as { key: string; isUnknown: boolean; list: (Edit & { collection: string })[] };
  const list = packed.list.flatMap((edit): Edit[] => {
    const collection = collections.find(one => one.name === edit.collection);
    return collection ? [{ ...edit, collection }] : [];
  });
  edits.value = list;
  if (list.length === packed.list.length) {
    keys.set(packed.key, nextTransaction());
    isUnknown.value = packed.isUnknown;
  }
  return packed.list.length - list.length;
}

interface Hooks {
  /** The token of the preview of these edits; null if it has to be shown first. */
  approve?(list: readonly Edit[]): Promise<string | null>;
  /** Moves the edits onto newer versions of their records. Answers whether all could follow, so that a retry may pass. */
  merge?(): Promise<boolean>;
  /** Called if anything was written. No edit is taken until it has ended. */
  reread?(): Promise<void>;
}

/** A record that is written all the time may be newer at every attempt. */
const MERGES_MAX = 5;

/** Commits all edits. Those that were refused stay, with the reason. */
export async function commit({ approve, merge, reread }: Hooks = {}): Promise<boolean> {
  if (isCommitting.value || !checkEdits()) return false;
  isCommitting.value = true;
  let isWritten = false;
  let refusals: Refusal[] = [];
  try {
    for (let merges = 0; edits.value.length > 0;) {
      const list = nextTransaction();
      // After a lost answer, the server first has to say whether it has written them.
      const token = approve && (isUnknown.value ? NO_PREVIEW : await approve(list));
      refusals = token === null ? [UNSEEN] : await send(token);
      if (refusals.length === 0) {
        isWritten = true;
        settle(list);
        continue;
      }
      if (isUnknown.value) break;
      if (refusals[0]?.code === 'QUERY_TOO_COMPLEX' && list.length > ROOT_FIELDS_MAX.others) {
        // The list then says how many transactions it takes, and the user decides again.
        isLimitLowered = true;
        edits.value = [...edits.value];
      }
      const isStale = refusals.some(one => one.code === 'PRECONDITION_FAILED' || one.code === 'NOT_FOUND');
      merges += 1;
      if (refusals[0] === STALE && merges <= MERGES_MAX) continue;
      if (!isStale || merges > MERGES_MAX || !(await merge?.())) break;
      refusals = [];
    }
  } catch (error) {
    refusals = [{ message: reasonOf(error) }];
  }
  refused.value = refusals;
  try {
    if (isWritten) await reread?.();
  } finally {
    isCommitting.value = false;
  }
  return refusals.length === 0;
}
