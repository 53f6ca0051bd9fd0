//! The mutation that Query shows for pending changes. Its user can edit either of them before running it.
//!
//! Invariant: while those changes are pending, it runs only as their commit would. No change is written twice, and none
//! stops being pending without having been written. Its tab outlives them and is shared with other windows, so it warns
//! before it may create their records again.

import { getOperationAST, type OperationDefinitionNode, parse, print } from 'graphql';
import type { Operation, Reply } from '../../api/http';
import { parseJson } from '../../json';
import { look, schema } from '../../state/server';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import {
  editsById,
  editsOfKey,
  isCommitting,
  isUnwritten,
  mutationOf,
  nextTransaction,
  sendNext,
  settle,
} from './edits';
import { takeUp } from './unsaved';

const LOADING = 'Not run: the schema could not be loaded, so the pending changes cannot be checked.';
const COMMITTING = 'Not run: these changes are being committed in Data.';
const DIFFERENT =
  'Not run: this mutation differs from its pending changes, so they could be written twice. In Data, discard them to run this mutation, or show the mutation again.';
const MAY_REPEAT =
  'Not run: its new records may be saved already, or pending in another window. Check the data. The next run sends the mutation anyway.';

/** The new records that the user has been warned about. */
const warned = new Set<string>();

function definitionOf({ query, operationName }: Operation): OperationDefinitionNode | undefined {
  try {
    return getOperationAST(parse(query), operationName) ?? undefined;
  } catch {
    // The server explains the syntax error.
    return undefined;
  }
}

/** The operation without its layout, and without the other operations of its text. */
function printed(operation: Operation): string {
  const definition = definitionOf(operation);
  return definition ? print(definition) : '';
}

function isNextCommit(operation: Operation): boolean {
  const { query, variables } = mutationOf(nextTransaction());
  return (
    printed(operation) === printed({ query }) &&
    JSON.stringify(parseJson(operation.variables?.trim() || '{}')) === JSON.stringify(variables)
  );
}

/** A copy of the text in another tab has no `shownIds`, and is recognised by its key. */
function writesPending(definition: OperationDefinitionNode, shownIds: readonly string[]): boolean {
  const key = /@idempotent\(key: "(\w+)"\)/.exec(print(definition))?.[1] ?? '';
  const keyedIds = editsOfKey(key)?.map(edit => edit.id) ?? [];
  return [...shownIds, ...keyedIds].some(id => editsById.value.has(id));
}

/** Fails once if a record may be created twice. Updates and deletes need no warning: they require the record's version. */
function warnOfRepeat(shownIds: readonly string[]): void {
  const doubtful = shownIds.filter(id => id.startsWith('new-') && !warned.has(id) && !isUnwritten(id));
  for (const id of doubtful) warned.add(id);
  if (doubtful.length > 0) throw new Error(MAY_REPEAT);
}

/**
 * Sends a mutation that may have been shown for the pending changes of the records with `shownIds`. Fails with a
 * sentence if it must not run.
 */
export async function sendShown(
  operation: Operation,
  shownIds: readonly string[],
  send: (operation: Operation) => Promise<Reply>,
): Promise<Reply> {
  // After a reload, the changes are still in the browser's storage.
  if (!schema.value) await look();
  if (schema.value) takeUp();
  else if (shownIds.length > 0) throw new Error(LOADING);

  const definition = definitionOf(operation);
  if (!definition || definition.directives?.some(one => one.name.value === 'preview')) return send(operation);
  if (!writesPending(definition, shownIds)) {
    if (definition.name?.value === 'Edit') warnOfRepeat(shownIds);
    return send(operation);
  }
  if (isCommitting.value) throw new Error(COMMITTING);
  if (!isNextCommit(operation)) throw new Error(DIFFERENT);

  const list = nextTransaction();
  // The server recognises a retry only by its exact text, so the tab's layout must not be sent.
  const reply = await sendNext(send);
  // They may have been committed or discarded in Data meanwhile.
  if (nextTransaction() === list && !reply.body.errors) {
    settle(list);
    toast(`Committed ${counted(list.length, 'change')} from the Data page.`);
  }
  return reply;
}
