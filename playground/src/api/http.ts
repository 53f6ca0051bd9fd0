//! The data plane over HTTP. Variables travel as text, so that a number keeps all its digits.

import { signal } from '@preact/signals';
import { parseJson } from '../json';
import { viewAs } from './connection';
import type { GraphQLFault } from './errors';
import type { Preview } from './preview';
import { parseResponse, received, request } from './request';
import { formOf } from './uploads';

/** A step of a plan, as `extensions.plan` has it. */
export interface PlanNode {
  op: string;
  detail: string;
  index?: string | null;
  warning?: string | null;
  /** The type that it scans. */
  collection?: string | null;
  /** The directives that would serve it. */
  missingIndexes?: string[] | null;
  estimatedRows?: number | null;
  actualRows?: number | null;
  micros?: number | null;
  children?: PlanNode[];
}

/** What an operation took the server, in milliseconds. */
export interface Timing {
  /** It had met the document before. */
  known: boolean;
  /** Parse, validate, plan. */
  prepare: number;
  /** Wait for what it reads. */
  snapshot: number;
  /** Read, write, commit. */
  execute: number;
  total: number;
}

export interface Cost {
  estimated?: number;
  reads?: number;
  indexScans?: number;
  bytes?: number;
  writes?: number;
}

export interface Extensions {
  /** Of a subscription's message. */
  version?: string;
  cost?: Cost | number;
  warnings?: ({ code: string; message: string } | string)[];
  plan?: PlanNode | PlanNode[];
  /** What functions wrote to the console. */
  logs?: string[];
  preview?: Preview;
}

export interface Body {
  // biome-ignore lint/suspicious/noExplicitAny: the shape of data is the operation's.
  data?: any;
  errors?: GraphQLFault[];
  extensions?: Extensions;
}

export interface Reply {
  status: number;
  millis: number;
  bytes: number;
  /** What it answers. */
  operation: Operation;
  raw: string;
  body: Body;
  version?: string;
  /** The server's clock, from the Date header. */
  date?: string;
  timing?: Timing;
}

export interface Operation {
  query: string;
  operationName?: string;
  /** A JSON object as text, or nothing. */
  variables?: string;
  headers?: Record<string, string>;
  /** The token of a preview: the mutation commits only if it writes what that showed. */
  ifPreview?: string;
}

export type Explain = 'plan' | 'analyze';

export const bodyOf = ({ query, operationName, variables, ifPreview }: Operation) =>
  `{"query":${JSON.stringify(query)}${operationName ? `,"operationName":${JSON.stringify(operationName)}` : ''}${
    variables?.trim() ? `,"variables":${variables}` : ''
  }${ifPreview ? `,"extensions":${JSON.stringify({ ifPreview })}` : ''}}`;

/** Whether the last operation failed because its data cannot be served now. */
export const isDataUnavailable = signal(false);

/** Sends an operation. Fails with `unanswered` or `StrangeAnswer`; an answer with errors is an answer. */
export async function execute(
  operation: Operation,
  options: { explain?: Explain; signal?: AbortSignal; ignoreView?: boolean } = {},
): Promise<Reply> {
  const began = performance.now();
  const json = bodyOf(operation);
  const form = formOf(json);
  const response = await request('/graphql', {
    view: options.ignoreView ? undefined : viewAs,
    method: 'POST',
    signal: options.signal,
    headers: {
      ...operation.headers,
      ...(form ? { 'apollo-require-preflight': 'true' } : { 'content-type': 'application/json' }),
      accept: 'application/graphql-response+json, application/json;q=0.9',
      ...(options.explain && { 'x-explain': options.explain }),
    },
    body: form ?? json,
  });
  const raw = await received(response.text());
  const millis = performance.now() - began;
  const parsed = parseResponse<Body>(response.status, raw, parseJson);
  if (options.explain !== 'plan') isDataUnavailable.value = hasUnavailable(parsed);
  return {
    status: response.status,
    operation,
    millis,
    bytes: new Blob([raw]).size,
    raw,
    body: parsed,
    version: response.headers.get('vivarium-version') ?? undefined,
    date: response.headers.get('date') ?? undefined,
    timing: timingOf(response.headers.get('server-timing')),
  };
}

/** Reads the header Server-Timing. Nothing where it is not there, or another server's. */
export function timingOf(header: string | null): Timing | undefined {
  const parts = new Map<string, string>();
  for (const part of header?.split(',') ?? []) {
    const [name = '', ...attributes] = part.split(';').map(text => text.trim());
    parts.set(name, attributes.join(';'));
  }
  const millis = (name: string) => Number(/dur=([\d.]+)/.exec(parts.get(name) ?? '')?.[1] ?? Number.NaN);
  const [prepare, snapshot, execute, total] = ['prepare', 'snapshot', 'execute', 'total'].map(millis) as [
    number,
    number,
    number,
    number,
  ];
  if (Number.isNaN(prepare + snapshot + execute + total)) return undefined;
  return { known: parts.get('prepare')?.includes('known') ?? false, prepare, snapshot, execute, total };
}

/** What a query's data is; an answer with errors fails with the first one's message. */
// biome-ignore lint/suspicious/noExplicitAny: the shape of data is the operation's.
export async function ask<T = any>(query: string, variables?: unknown, signal?: AbortSignal): Promise<T> {
  return dataOf(await execute({ query, variables: variables && JSON.stringify(variables) } as Operation, { signal }));
}

const hasUnavailable = ({ errors = [] }: Body): boolean =>
  errors.some(fault => fault.extensions?.code === 'UNAVAILABLE');

/** Whether a mutation has run or failed for good. One that is rejected before it runs says nothing of an earlier attempt. */
export const isConclusive = (body: Body): boolean => body.data !== undefined && !hasUnavailable(body);

/** Whether a mutation is still in doubt after this response. A retry follows an attempt that was in doubt. */
export const mayBeWritten = (body: Body, { isRetry }: { isRetry: boolean }): boolean =>
  isRetry ? !isConclusive(body) : hasUnavailable(body);

/** Fails with the message of the reply's first error. */
export function dataOf(reply: Reply): Body['data'] {
  const fault = reply.body.errors?.[0];
  if (fault) throw new Error(fault.message);
  return reply.body.data;
}

/** The server's warnings as sentences, whichever shape they have. */
export const warningsOf = (extensions?: Extensions): string[] =>
  (extensions?.warnings ?? []).map(one => (typeof one === 'string' ? one : one.message));
