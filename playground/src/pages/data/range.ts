//! A stretch of the listed rows, between two cursors. A read of it replaces exactly those rows.

import type { Row } from '../../ui/Grid';
import { PAGE_MAX } from './read';

export interface Range {
  /** The rows before it and after it. Without a tail it is open at its end. */
  head: readonly Row[];
  tail: readonly Row[];
  /** The most rows that are read. */
  first: number;
  /** Whether records follow the tail. */
  more: boolean;
}

/** A passage of a text that a search matches. */
export interface Highlight {
  field: string;
  parts: { text: string; match: boolean }[];
}

export interface Page {
  edges: { cursor: string; node: Row; highlights?: Highlight[] }[];
  pageInfo: { hasNextPage: boolean };
  totalCount?: number;
}

interface Listed {
  rows: Row[];
  more: boolean;
}

/** Room for records that enter a range. */
const GROWTH_MAX = 100;

const cursors = new WeakMap<Row, string>();
const passages = new WeakMap<Row, Highlight[] | undefined>();

/** One for each text of the field that the search of the row's page matches. */
export const highlightsOf = (row: Row, field: string): Highlight[] | undefined =>
  passages.get(row)?.filter(one => one.field === field);

export const rangeAfter = (rows: readonly Row[], first: number): Range => ({ head: rows, tail: [], first, more: true });

/** While more records follow, the last row stays outside as its bound: so a new record pushes none out. */
export function rangeOf({ rows, more }: Listed, from: number, to: number): Range {
  const end = Math.max(0, Math.min(to, more ? rows.length - 1 : rows.length));
  const start = Math.max(0, Math.min(from, end));
  return {
    head: rows.slice(0, start),
    tail: rows.slice(end),
    first: Math.min(PAGE_MAX, end - start + GROWTH_MAX),
    more,
  };
}

export function variablesOf({ head, tail, first }: Range) {
  const cursorOf = (row?: Row) => (row && cursors.get(row)) ?? null;
  return { first, after: cursorOf(head.at(-1)), before: cursorOf(tail[0]) };
}

/** The rows after a read of the range. A record that moved into it is listed once. */
export function withPage({ head, tail, first, more }: Range, { edges, pageInfo }: Page): Listed {
  for (const { node, cursor, highlights } of edges) {
    cursors.set(node, cursor);
    passages.set(node, highlights);
  }
  const ids = new Set(edges.map(({ node }) => node.id));
  const outside = (rows: readonly Row[]) => rows.filter(row => !ids.has(row.id));
  const rows = [...outside(head), ...edges.map(({ node }) => node)];
  if (tail.length === 0) return { rows, more: pageInfo.hasNextPage };
  // A full page may not reach the tail.
  return edges.length >= first ? { rows, more: true } : { rows: [...rows, ...outside(tail)], more };
}

/** The same rows in the same places, with the values of the page. */
export function withValues(rows: readonly Row[], { edges }: Page): Row[] {
  const newer = new Map(edges.map(edge => [edge.node.id, edge]));
  return rows.map(row => {
    const edge = newer.get(row.id);
    if (!edge) return row;
    const copy = { ...edge.node };
    passages.set(copy, edge.highlights);
    cursors.set(copy, cursors.get(row) ?? '');
    return copy;
  });
}
