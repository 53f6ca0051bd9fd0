//! An index is SDL: it is written into the declared schema, and the Schema page shows what it costs before it is applied.

import { type ConstDirectiveNode, Kind, parse } from 'graphql';
import type { PlanNode } from '../../api/http';
import { go } from '../../router';
import { toast } from '../../ui/Toast';
import { isTrigram } from '../schema/outline';

const sorts = (directive: ConstDirectiveNode): boolean =>
  ['index', 'unique', 'relation'].includes(directive.name.value) && !isTrigram(directive);

/** The definition of a type and its extensions. Fails on a syntax error. */
const partsOf = (sdl: string, type: string) =>
  parse(sdl)
    .definitions.filter(one => one.kind === Kind.OBJECT_TYPE_DEFINITION || one.kind === Kind.OBJECT_TYPE_EXTENSION)
    .filter(one => one.name.value === type);

const fieldsOf = (sdl: string, type: string) => partsOf(sdl, type).flatMap(one => one.fields ?? []);

/** The schema with `@index` at a field, or nothing where there is no such field or it has one. */
export function withIndex(sdl: string, type: string, field: string): string | undefined {
  const found = fieldsOf(sdl, type).find(one => one.name.value === field);
  const end = found?.loc?.end;
  if (end === undefined || found?.directives?.some(sorts)) return undefined;
  return `${sdl.slice(0, end)} @index${sdl.slice(end)}`;
}

/** The schema with `@search` at those of the fields that lack it, or nothing where none does. */
export function withSearch(sdl: string, type: string, fields: readonly string[]): string | undefined {
  const ends = fieldsOf(sdl, type)
    .filter(field => fields.includes(field.name.value) && !field.directives?.some(one => one.name.value === 'search'))
    .flatMap(field => field.loc?.end ?? []);
  if (ends.length === 0) return undefined;
  return ends.reduceRight((text, end) => `${text.slice(0, end)} @search${text.slice(end)}`, sdl);
}

/** The schema with a directive at a type, or nothing where there is no such type or it has the directive. */
export function withDirective(sdl: string, type: string, directive: string): string | undefined {
  const parts = partsOf(sdl, type);
  const definition = parts.find(one => one.kind === Kind.OBJECT_TYPE_DEFINITION);
  const end = (definition?.directives?.at(-1) ?? definition?.name)?.loc?.end;
  const present = parts.flatMap(one => one.directives ?? []).map(({ loc }) => sdl.slice(loc?.start, loc?.end));
  if (end === undefined || present.includes(directive)) return undefined;
  return `${sdl.slice(0, end)} ${directive}${sdl.slice(end)}`;
}

export interface MissingIndex {
  type: string;
  directive: string;
}

/** The index that a step of a plan asks for, and the collection that it is missed on. */
export function missingIndex({ collection: type, missingIndexes }: PlanNode): MissingIndex | undefined {
  const directive = missingIndexes?.[0];
  return directive && type ? { directive, type } : undefined;
}

/** Puts an index at a field into the schema's text and shows it there. Nothing is applied. */
export const suggestIndex = (type: string, field: string): Promise<void> =>
  write(sdl => withIndex(sdl, type, field), `Added @index to ${type}.${field}.`, type);

/** Puts `@search` at fields into the schema's text and shows it there. Nothing is applied. */
export const suggestSearch = (type: string, fields: readonly string[]): Promise<void> =>
  write(sdl => withSearch(sdl, type, fields), `Added @search to ${type}.`, type);

/** Puts a directive at a type into the schema's text and shows it there. Nothing is applied. */
export const suggestDirective = (type: string, directive: string): Promise<void> =>
  write(sdl => withDirective(sdl, type, directive), `Added ${directive} to ${type}.`, type);

async function write(change: (sdl: string) => string | undefined, done: string, type: string): Promise<void> {
  const { loadSchema, propose, text, trouble } = await import('../schema/declared');
  // An unapplied draft is kept.
  await loadSchema();
  if (trouble.value) return toast(trouble.value);
  go('schema');
  let next: string | undefined;
  try {
    next = change(text.value);
  } catch {
    return toast('Fix the errors in the schema first.');
  }
  if (next) propose(next);
  toast(
    next ? `${done} Review the cost, then apply.` : `Nothing was added to ${type}. Check its indexes in the schema.`,
  );
}
