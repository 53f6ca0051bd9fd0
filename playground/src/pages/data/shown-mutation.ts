//! The mutation that Query shows for pending changes. Its user can edit either of them before running it.
//!
//! Invariant: a run ends only the pending changes that it has written as they are.

import { getOperationAST, parse, print } from 'graphql';
import type { Operation } from '../../api/http';
import { parseJson } from '../../json';
import { counted } from '../../words';
import { editsById, editsOfKey, isSameEdit, mutationOf, settle } from './edits';

const OUTDATED =
  'Not run: you have changed a new record in Data since this mutation was shown. Commit there, or show the mutation again.';
const EDITED =
  'You have edited this mutation, so its changes are still pending in Data. Discard those that it has written.';

/** The operation without its layout, and without the other operations of its text. */
function textOf({ query, operationName }: Operation): string {
  try {
    const definition = getOperationAST(parse(query), operationName);
    return definition ? print(definition) : '';
  } catch {
    return '';
  }
}

function sourceOf(operation: Operation) {
  const key = /@idempotent\(key: "(\w+)"\)/.exec(textOf(operation))?.[1] ?? '';
  const list = editsOfKey(key);
  return list && { key, list };
}

/** Why a mutation must not run: it would create a record that a later commit creates again, with other values. */
export function obstacleToShown(operation: Operation): string | undefined {
  const isOutdated = sourceOf(operation)?.list.some(shown => {
    const pending = editsById.value.get(shown.id);
    return pending?.kind === 'create' && !isSameEdit(shown, pending);
  });
  return isOutdated ? OUTDATED : undefined;
}

/** Takes note that a mutation has succeeded. Returns what that means for the pending changes, if anything. */
export function settleShown(operation: Operation): string | undefined {
  const source = sourceOf(operation);
  if (!source) return undefined;
  const { key, list } = source;
  const { query, variables } = mutationOf(list);
  const isAsShown =
    textOf(operation) === textOf({ query }) &&
    JSON.stringify(parseJson(operation.variables?.trim() || '{}')) === JSON.stringify(variables);

  const settled = settle(key, isAsShown ? list : []);
  if (settled > 0) return `Committed ${counted(settled, 'change')} from the Data page.`;
  return !isAsShown && list.some(edit => editsById.value.has(edit.id)) ? EDITED : undefined;
}
