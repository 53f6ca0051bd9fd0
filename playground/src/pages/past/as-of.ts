//! Runs queries in the past, by adding `@asOf` to the text that is sent.

import { type DocumentNode, getLocation, getOperationAST, parse, print, Source, visit } from 'graphql';
import type { GraphQLFault, Place } from '../../api/errors';
import { dataOf, execute, type Operation, type Reply } from '../../api/http';
import { isVersion, millisOf, timeText } from '../../moment';
import { asOf } from '../../state/past';
import { collections, schema } from '../../state/server';
import { withoutUnretained } from './unretained';

type Options = Parameters<typeof execute>[1];

/** The server reports a limited number of validation errors at a time, and one collection without history. */
const ATTEMPTS_MAX = 12;

/** The version of the newest commit, and the server's clock. */
export async function serverState(): Promise<{ version: string; date?: string }> {
  const { version, date, body } = await execute({ query: '{ __typename }' });
  if (!version) throw new Error(body.errors?.[0]?.message ?? 'The server did not report its version.');
  return { version, date };
}

/** The present by the server's clock: the browser's may be ahead, and a future time is refused. */
export async function serverNow(): Promise<string> {
  const { version, date } = await serverState();
  return date && Date.parse(date) > millisOf(version) ? new Date(date).toISOString() : version;
}

/** Adds the directive to a query that has none. `place` is where it was inserted. */
export function withAsOf({ query, operationName }: Operation, moment?: string): { query: string; place?: Place } {
  if (!moment) return { query };
  let document: DocumentNode;
  try {
    document = parse(query);
  } catch {
    // The server explains the syntax error.
    return { query };
  }
  const operation = getOperationAST(document, operationName);
  if (operation?.operation !== 'query' || operation.directives?.some(one => one.name.value === 'asOf'))
    return { query };
  const at = operation.selectionSet.loc?.start ?? 0;
  const keyword = at === operation.loc?.start ? 'query ' : '';
  const directive = `@asOf(${isVersion(moment) ? 'version' : 'time'}: "${moment}") `;
  return {
    query: query.slice(0, at) + keyword + directive + query.slice(at),
    place: getLocation(new Source(query), at),
  };
}

/** The error for a moment that is too old, in the browser's time zone. The server writes versions and UTC. */
function tellTooOld({ extensions }: GraphQLFault): string | undefined {
  if (extensions?.code !== 'INVALID_CURSOR' || !extensions.oldest) return undefined;
  const since = timeText(extensions.oldest);
  return extensions.collection
    ? `${extensions.collection} is kept since ${since}. Choose a later moment. @history keeps a collection longer.`
    : `This cannot be read at a moment before ${since}. Choose a later moment.`;
}

/** Like `execute`. The locations of errors refer to the text without the directive. */
export async function executeAsOf(operation: Operation, moment: string | undefined, options?: Options): Promise<Reply> {
  const { query, place } = withAsOf(operation, moment);
  const reply = await execute({ ...operation, query }, options);
  for (const fault of (place && reply.body.errors) || []) fault.message = tellTooOld(fault) ?? fault.message;
  for (const location of reply.body.errors?.flatMap(fault => fault.locations ?? []) ?? []) {
    if (location.line === place?.line && location.column > place.column)
      location.column = Math.max(place.column, location.column - (query.length - operation.query.length));
  }
  return reply;
}

export interface PastReply extends Reply {
  /** The fields that were left out because they read a collection whose history does not reach back that far. */
  unretained: string[];
}

/** For queries that a page generates from today's schema: leaves out the fields that cannot be read at that time. */
export async function readAsOf(
  operation: Operation,
  moment: string | undefined,
  options?: Options,
): Promise<PastReply> {
  let { query } = operation;
  const unretained: string[] = [];
  for (let attempt = 1; ; attempt += 1) {
    const reply = await executeAsOf({ ...operation, query }, moment, options);
    const faults = moment && attempt < ATTEMPTS_MAX ? (reply.body.errors ?? []) : [];
    const retained = schema.value && withoutUnretained(query, faults, { schema: schema.value, all: collections.value });
    const reduced = withoutInvalidFields(query, faults) ?? retained?.query;
    if (!reduced) return { ...reply, unretained };
    unretained.push(...(retained?.dropped ?? []));
    query = reduced;
  }
}

/** Like `ask`, at the moment that the page shows. */
export const askAsOf = async (query: string, variables?: object) =>
  dataOf(await readAsOf({ query, variables: JSON.stringify(variables) }, asOf.value));

/** Undefined if that cannot help: the errors are about a root field or an argument. */
export function withoutInvalidFields(query: string, faults: readonly GraphQLFault[]): string | undefined {
  const places = faults.flatMap(
    fault => (fault.extensions?.code === 'GRAPHQL_VALIDATION_FAILED' && fault.locations) || [],
  );
  if (places.length === 0) return undefined;
  const document = parse(query);
  const reduced = visit(document, {
    Field: {
      leave({ loc, selectionSet }) {
        const isInvalid = places.some(
          ({ line, column }) => line === loc?.startToken.line && column === loc.startToken.column,
        );
        return isInvalid || selectionSet?.selections.length === 0 ? null : undefined;
      },
    },
  });
  return reduced !== document && getOperationAST(reduced)?.selectionSet.selections.length ? print(reduced) : undefined;
}
