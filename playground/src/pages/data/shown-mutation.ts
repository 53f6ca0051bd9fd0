//! The mutation that Query shows for pending changes. Its user can edit either of them before running it.
//!
//! Invariant: while those changes are pending, it runs only as their commit would. No change is written twice, and none
//! stops being pending without having been written.

import { getOperationAST, type OperationDefinitionNode, parse, print } from 'graphql';
import { isConclusive, type Operation, type Reply } from '../../api/http';
import { parseJson } from '../../json';
import { look, schema } from '../../state/server';
import { toast } from '../../ui/Toast';
import { counted } from '../../words';
import { editsById, editsOfKey, isCommitting, isUnknown, mutationOf, nextTransaction, settle } from './edits';
import { takeUp } from './unsaved';

const LOADING = 'Not run: the schema could not be loaded, so the pending changes cannot be checked.';
const COMMITTING = 'Not run: these changes are being committed in Data.';
const DIFFERENT =
  'Not run: this mutation differs from its pending changes, so they could be written twice. In Data, discard them to run this mutation, or show the mutation again.';

function definitionOf({ query, operationName }: Operation): OperationDefinitionNode | undefined {
  try {
    return getOperationAST(parse(query), operationName) ?? undefined;
  } catch {
    // The server explains the syntax error.
    return undefined;
  }
}

/** The operation without its layout, and without the other operations of its text. */
function textOf(operation: Operation): string {
  const definition = definitionOf(operation);
  return definition ? print(definition) : '';
}

function isNextCommit(operation: Operation): boolean {
  const { query, variables } = mutationOf(nextTransaction());
  return (
    textOf(operation) === textOf({ query }) &&
    JSON.stringify(parseJson(operation.variables?.trim() || '{}')) === JSON.stringify(variables)
  );
}

/** A copy of the text in another tab has no `shownIds`, and is recognised by its key. */
function writesPending(operation: Operation, shownIds: readonly string[]): boolean {
  const definition = definitionOf(operation);
  if (!definition || definition.directives?.some(one => one.name.value === 'preview')) return false;

  const key = /@idempotent\(key: "(\w+)"\)/.exec(print(definition))?.[1] ?? '';
  const keyedIds = editsOfKey(key)?.map(edit => edit.id) ?? [];
  return [...shownIds, ...keyedIds].some(id => editsById.value.has(id));
}

/**
 * Sends a mutation that may have been shown for the pending changes of the records with `shownIds`. Fails with a
 * sentence if it must not run.
 */
export async function sendShown(
  operation: Operation,
  shownIds: readonly string[],
  send: () => Promise<Reply>,
): Promise<Reply> {
  // After a reload, the changes are still in the browser's storage.
  if (!schema.value) await look();
  if (schema.value) takeUp();
  else if (shownIds.length > 0) throw new Error(LOADING);

  if (!writesPending(operation, shownIds)) return send();
  if (isCommitting.value) throw new Error(COMMITTING);
  if (!isNextCommit(operation)) throw new Error(DIFFERENT);

  const list = nextTransaction();
  const wasUnknown = isUnknown.value;
  isUnknown.value = true;
  const reply = await send();

  // They may have been committed or discarded in Data meanwhile.
  if (nextTransaction() !== list) return reply;
  if (reply.body.errors) {
    const hasRun = reply.body.data !== undefined;
    isUnknown.value = !isConclusive(reply.body) && (hasRun || wasUnknown);
  } else {
    settle(list);
    toast(`Committed ${counted(list.length, 'change')} from the Data page.`);
  }
  return reply;
}
