//! The operation that snippets are written for. No secret gets past this file: snippets read the key from the
//! environment.

import {
  type DocumentNode,
  type GraphQLSchema,
  getOperationAST,
  isInputType,
  Kind,
  type OperationDefinitionNode,
  parse,
  separateOperations,
  typeFromAST,
} from 'graphql';
import { messageOf } from '../../api/errors';
import { isMembers, type Members, membersOf, parseValue, typed } from './value';

export interface AppRequest {
  /** The base URL of the database. */
  url: string;
  /** One operation and the fragments that it uses, as they were written. */
  query: string;
  document: DocumentNode;
  operation: OperationDefinitionNode;
  variables: Members;
  needsKey: boolean;
  /** Only those that are known to hold no secret. */
  headers: Record<string, string>;
  /** What was left out. */
  notes: string[];
}

export interface Source {
  url: string;
  query: string;
  operationName?: string;
  variables: string;
  /** All that the page would send, the credential included. */
  headers: Record<string, string>;
  schema?: GraphQLSchema;
}

export interface Snippet {
  code: string;
  /** A command that prepares for it. */
  setup?: string;
  notes: string[];
}

/** Why there is no snippet, as a sentence. */
export class NoSnippet extends Error {}

export const KEY_VARIABLE = 'VIVARIUM_KEY';

const HARMLESS_HEADERS = ['idempotency-key', 'prefer-version', 'vivarium-as', 'x-explain', 'x-request-id'];
/** API keys, sessions and JWTs. */
const TOKENS = /\bviv[a-z]_[\w-]{16,}|\beyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]{8,}/g;
/** A shorter text may stand in an operation by chance. */
const SECRET_CHARS_MIN = 12;
const REMOVED = 'SECRET';

export function requestOf(source: Source): AppRequest {
  const { authorization, ...others } = source.headers;
  const own = authorization?.split(' ').at(-1) ?? '';
  const clean = (text: string) =>
    (own.length >= SECRET_CHARS_MIN ? text.replaceAll(own, REMOVED) : text).replace(TOKENS, REMOVED);
  const query = textOf(clean(source.query), source.operationName);
  const document = parse(query);
  const operation = getOperationAST(document) as OperationDefinitionNode;
  const names = Object.keys(others);
  const notes = names
    .filter(name => !HARMLESS_HEADERS.includes(name))
    .map(name => `The header ${name} is left out, because it may hold a secret.`);
  if ([source.query, source.variables].some(text => clean(text) !== text))
    notes.push(`A key or token in the operation is replaced by ${REMOVED}.`);
  return {
    url: source.url,
    query,
    document,
    operation,
    variables: variablesOf(operation, clean(source.variables), source.schema),
    needsKey: authorization !== undefined,
    headers: Object.fromEntries(
      names.filter(name => HARMLESS_HEADERS.includes(name)).map(name => [name, clean(others[name] as string)]),
    ),
    notes,
  };
}

function textOf(text: string, operationName: string | undefined): string {
  if (text.trim() === '') throw new NoSnippet('Write an operation first.');
  let document: DocumentNode;
  try {
    document = parse(text);
  } catch (error) {
    throw new NoSnippet(`The operation does not parse. ${messageOf(error)}`);
  }
  const operation = getOperationAST(document, operationName);
  const own = operation && separateOperations(document)[operation.name?.value ?? ''];
  if (!own) throw new NoSnippet('Write one operation, or give each of several a name.');
  return own.definitions
    .toSorted((a, b) => Number(a.kind !== Kind.OPERATION_DEFINITION) - Number(b.kind !== Kind.OPERATION_DEFINITION))
    .map(({ loc }) => text.slice(loc?.start, loc?.end))
    .join('\n\n');
}

/** Those that the operation declares. */
function variablesOf(operation: OperationDefinitionNode, text: string, schema: GraphQLSchema | undefined): Members {
  let given: ReturnType<typeof parseValue>;
  try {
    given = parseValue(text.trim() || '{}');
  } catch (error) {
    throw new NoSnippet(`The variables are not valid JSON: ${messageOf(error)}.`);
  }
  if (!isMembers(given)) throw new NoSnippet('The variables must be a JSON object.');
  const values = new Map(Object.entries(given));
  return membersOf(
    (operation.variableDefinitions ?? []).map(({ variable, type }) => {
      const value = values.get(variable.name.value);
      const declared = schema && typeFromAST(schema, type);
      return [variable.name.value, value && typed(value, isInputType(declared) ? declared : undefined)];
    }),
  );
}

/** Notes for a snippet that sends none of the request's headers. */
export const unsentHeaders = ({ headers }: AppRequest): string[] =>
  Object.keys(headers).map(name =>
    name === 'vivarium-as'
      ? '"View as" does not apply: the snippet runs as the owner of its key.'
      : `The header ${name} is not sent.`,
  );
