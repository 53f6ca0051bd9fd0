//! What was changed and is not committed: it becomes one mutation, a root field each, so that all of it happens or none.

import { signal } from '@preact/signals';
import { type GraphQLFault, messageOf } from '../../api/errors';
import { execute } from '../../api/http';
import type { Collection } from '../../collection';
import { parseJson } from '../../json';
import { newId } from '../../state/store';
import type { Row } from '../../ui/Grid';

/** What a field of a form holds. */
export interface Cell {
  text: string;
  /** Nothing is given: null when it is changed, the default when it is created. */
  empty: boolean;
}

interface Of {
  collection: Collection;
  id: string;
  /** The fields that were touched in a form, as they were typed. */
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

/** One mutation is one transaction; larger ones belong into an import. */
export const EDITS_MAX = 20;

export const edits = signal<readonly Edit[]>([]);
/** One reason for which the server refused edits, and the place of the edit that it is about. */
export interface Refusal {
  at?: number;
  code?: string;
  /** The fields that it is about. */
  fields?: string[];
  message: string;
}
export const refused = signal<readonly Refusal[]>([]);

const FULL = `Commit first: there are already ${EDITS_MAX} pending changes.`;
const BUSY = 'Wait for the commit to end.';
const UNKNOWN = 'Commit again first: the last commit got no answer.';

/** Whether the answer to a commit was lost. Until it is known, the edits stay as they were sent. */
const isUnknown = signal(false);
export const isCommitting = signal(false);

/** Why the record with this id cannot get a pending change now, as a sentence. */
export function obstacleTo(id: string): string | undefined {
  if (isCommitting.value) return BUSY;
  if (isUnknown.value) return UNKNOWN;
  return edits.value.length >= EDITS_MAX && !edits.value.some(one => one.id === id) ? FULL : undefined;
}

/** Whether all edits can be sent. If not, `refused` says so. */
export function checkEdits(): boolean {
  const names = edits.value.flatMap(edit => Object.keys(edit.faults ?? {}));
  if (names.length > 0) refused.value = [{ message: `Nothing was saved. Correct ${names.join(', ')} first.` }];
  return names.length === 0;
}

/** Takes over an edit; one of the same record is replaced. Answers why it cannot, as a sentence. */
export function put(edit: Edit): string | undefined {
  const why = obstacleTo(edit.id);
  if (why) return why;
  const at = edits.value.findIndex(one => one.id === edit.id);
  const isNothing = edit.kind === 'update' && Object.keys({ ...edit.data, ...edit.faults }).length === 0;
  if (isNothing) edits.value = edits.value.filter(one => one.id !== edit.id);
  else edits.value = at < 0 ? [...edits.value, edit] : edits.value.with(at, edit);
  refused.value = [];
  return undefined;
}

/** Discards an edit, or all. One alone stays while it is not known what became of them together. */
export function drop(id?: string): void {
  if (id !== undefined && isUnknown.value) {
    refused.value = [{ message: UNKNOWN }];
    return;
  }
  edits.value = id === undefined ? [] : edits.value.filter(one => one.id !== id);
  refused.value = [];
  isUnknown.value = false;
}

/** What brings the present edits back after some of them were discarded. */
export function returner(): () => void {
  const list = edits.value;
  const wasUnknown = isUnknown.value;
  return () => {
    const added = edits.value.filter(edit => !list.some(one => one.id === edit.id));
    edits.value = added.length > 0 ? [...list, ...added] : list;
    isUnknown.value = wasUnknown;
    refused.value = [];
  };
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

/** The edits as one mutation, whatever collections they are of. `answer` is what it selects of those that write. */
export function mutationOf(list: readonly Edit[], answer = COMMIT): Mutation {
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
        `e${at}: ${writes.create}(data: ${variable(`data${at}`, `${name}Create!`, edit.data)}) { ${answer} }`,
      );
      return;
    }
    const by = `by: { id: ${variable(`id${at}`, 'ID!', edit.id)} }, ifVersion: ${variable(`version${at}`, 'CommitVersion', edit.version)}`;
    if (edit.kind === 'delete') fields.push(`e${at}: ${writes.delete}(${by}) { deletedId }`);
    else {
      const { data, merge = {} } = edit;
      const whole = Object.fromEntries(Object.entries(data).filter(([field]) => !(field in merge)));
      let values = `data: ${variable(`data${at}`, `${name}Update`, whole)}`;
      if (Object.keys(merge).length > 0) values += `, merge: ${variable(`merge${at}`, `${name}Merge`, merge)}`;
      fields.push(`e${at}: ${writes.update}(${by}, ${values}) { ${answer} }`);
    }
  });
  const head = `mutation Edit(${declared.join(', ')}) @idempotent(key: "${keyOf(list)}")`;
  return { query: `${head} {\n  ${fields.join('\n  ')}\n}\n`, variables };
}

/** Variables as they are sent and shown: the server knows a mutation again by its very text. */
export const textOf = (variables: Record<string, unknown>): string => JSON.stringify(variables, null, 2);

/** A mutation was carried out. Edits that it was made of are pending no more; answers how many. */
export function settle(query: string): number {
  const key = /@idempotent\(key: "(\w+)"\)/.exec(query)?.[1];
  const done = key === undefined ? undefined : keys.get(key);
  if (!key || !done) return 0;
  keys.delete(key);
  // One that was changed since is still to be made, but for a record that is there now.
  const isDone = (edit: Edit) => done.some(one => one === edit || (one.kind === 'create' && one.id === edit.id));
  const left = edits.value.filter(edit => !isDone(edit));
  const count = edits.value.length - left.length;
  if (count > 0) {
    edits.value = left;
    refused.value = [];
    isUnknown.value = false;
  }
  return count;
}

/** How a message begins that is about a value: the edit that it is of has a number in the variable's name. */
const OF_VARIABLE = /^The variable \$[a-z]+(\d+)\S* does not fit\. /i;

function refusalOf({ message, path, extensions }: GraphQLFault): Refusal {
  const place = /^e(\d+)$/.exec(String(path?.[0] ?? ''))?.[1] ?? OF_VARIABLE.exec(message)?.[1];
  return {
    at: place === undefined ? undefined : Number(place),
    code: extensions?.code,
    fields: extensions?.fields,
    message: message.replace(OF_VARIABLE, ''),
  };
}

/** Sends edits as one transaction. Answers its data, or why the server refused it: then nothing was written. */
export async function send(
  list: readonly Edit[],
  answer?: string,
  // biome-ignore lint/suspicious/noExplicitAny: the shape of data is the answer's.
): Promise<{ data?: any; refusals: Refusal[] }> {
  const { query, variables } = mutationOf(list, answer);
  const { body } = await execute({ query, operationName: 'Edit', variables: textOf(variables) });
  return { data: body.data, refusals: (body.errors ?? []).map(refusalOf) };
}

/** Pending changes as a text that another page can take up, with the key that the server may know them by. */
export function pack(): string | undefined {
  const list = edits.value;
  if (list.length === 0) return undefined;
  const plain = list.map(edit => ({ ...edit, collection: edit.collection.name }));
  return JSON.stringify({ key: keyOf(list), isUnknown: isUnknown.value, list: plain });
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
    keys.set(packed.key, list);
    isUnknown.value = packed.isUnknown;
  }
  return packed.list.length - list.length;
}

/** Commits all edits. Those that were refused stay, with the reason. No edit is taken until `reread` has ended. */
export async function commit(reread?: () => Promise<void>): Promise<boolean> {
  if (isCommitting.value || !checkEdits()) return false;
  isCommitting.value = true;
  try {
    const { refusals } = await send(edits.value);
    isUnknown.value = refusals.some(one => one.code === 'UNAVAILABLE');
    if (refusals.length > 0) refused.value = refusals;
    else {
      drop();
      await reread?.();
    }
    return refusals.length === 0;
  } catch (error) {
    isUnknown.value = true;
    refused.value = [{ message: `${messageOf(error)} Committing again does not repeat anything.` }];
    return false;
  } finally {
    isCommitting.value = false;
  }
}
