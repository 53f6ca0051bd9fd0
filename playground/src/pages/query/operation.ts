//! Which operation of a text is meant, and what it does.

import { type DocumentNode, getOperationAST, Kind, parse, print, separateOperations } from 'graphql';
import type { Operation } from '../../api/http';
import { parseJson } from '../../json';

export interface Meant {
  name?: string;
  kind: 'query' | 'mutation' | 'subscription';
}

/** The operation around the cursor, else the first. A text that does not parse is the server's to explain. */
export function operationAt(text: string, cursor: number): Meant {
  try {
    const meant = definitionAt(parse(text), cursor);
    return { name: meant?.name?.value, kind: meant?.operation ?? 'query' };
  } catch {
    return { kind: (/^\s*(mutation|subscription)\b/.exec(text)?.[1] ?? 'query') as Meant['kind'] };
  }
}

function definitionAt({ definitions }: DocumentNode, cursor: number) {
  const operations = definitions.filter(one => one.kind === Kind.OPERATION_DEFINITION);
  return operations.find(one => one.loc && cursor <= one.loc.end) ?? operations.at(-1);
}

/** An operation with its fragments and variables, apart from layout, comments and the other operations of its text. */
export function meaningOf({ query, operationName = '', variables }: Operation): string {
  try {
    const own = separateOperations(parse(query))[operationName];
    return JSON.stringify([own ? print(own) : query, parseJson(variables?.trim() || '{}')]);
  } catch {
    // The server explains the syntax error.
    return JSON.stringify([query, variables]);
  }
}

/** An operation with its fragments, as they were written, and without the other operations of its text. */
export function isolate(text: string, which: { name?: string } | { cursor: number }): string {
  try {
    const document = parse(text);
    const all = document.definitions;
    const meant = 'cursor' in which ? definitionAt(document, which.cursor) : getOperationAST(document, which.name);
    // Several operations may be anonymous.
    const definitions = all.filter(one => one === meant || one.kind !== Kind.OPERATION_DEFINITION);
    const own = separateOperations({ ...document, definitions })[meant?.name?.value ?? '']?.definitions;
    if (!own || own.length === all.length) return text;
    // A definition keeps the comments above it.
    const parts = all.map((one, at) => (own.includes(one) ? text.slice(all[at - 1]?.loc?.end, one.loc?.end) : ''));
    return parts.join('').trim();
  } catch {
    return text;
  }
}

/** The name of an operation's first root field, through aliases and fragments. Undefined if the text does not parse. */
export function rootFieldOf(text: string, operationName?: string): string | undefined {
  try {
    const document = parse(text);
    const fragments = new Map(
      document.definitions.filter(one => one.kind === Kind.FRAGMENT_DEFINITION).map(one => [one.name.value, one]),
    );
    let selection = getOperationAST(document, operationName)?.selectionSet.selections[0];
    while (selection && selection.kind !== Kind.FIELD) {
      const fragment = selection.kind === Kind.INLINE_FRAGMENT ? selection : fragments.get(selection.name.value);
      // Each fragment is entered once, so a cycle ends.
      if (selection.kind === Kind.FRAGMENT_SPREAD) fragments.delete(selection.name.value);
      selection = fragment?.selectionSet.selections[0];
    }
    return selection?.name.value;
  } catch {
    return undefined;
  }
}
