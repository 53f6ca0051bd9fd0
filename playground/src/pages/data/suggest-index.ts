//! An index is SDL: it is written into the declared schema, and the Schema page shows what it costs before it is applied.

import { Kind, parse } from 'graphql';
import { go } from '../../router';
import { toast } from '../../ui/Toast';

/** The schema with `@index` at a field, or nothing where there is no such field or it has one. */
export function withIndex(sdl: string, type: string, field: string): string | undefined {
  for (const definition of parse(sdl).definitions) {
    if (definition.kind !== Kind.OBJECT_TYPE_DEFINITION || definition.name.value !== type) continue;
    const found = definition.fields?.find(one => one.name.value === field);
    const end = found?.loc?.end;
    if (end === undefined || found?.directives?.some(one => ['index', 'unique', 'relation'].includes(one.name.value)))
      return undefined;
    return `${sdl.slice(0, end)} @index${sdl.slice(end)}`;
  }
  return undefined;
}

/** The schema with a directive at a type, or nothing where there is no such type or it has the directive. */
export function withDirective(sdl: string, type: string, directive: string): string | undefined {
  for (const definition of parse(sdl).definitions) {
    if (definition.kind !== Kind.OBJECT_TYPE_DEFINITION || definition.name.value !== type) continue;
    const end = (definition.directives?.at(-1) ?? definition.name).loc?.end;
    const head = sdl.slice(definition.loc?.start, end);
    return end === undefined || head.includes(directive)
      ? undefined
      : `${sdl.slice(0, end)} ${directive}${sdl.slice(end)}`;
  }
  return undefined;
}

export interface MissingIndex {
  type: string;
  directive: string;
}

/** The index that a step of a plan asks for, and the collection that it is missed on. */
export function missingIndex(warning: string, detail: string): MissingIndex | undefined {
  const directive = /@index\(fields: \[[^\]]*\]\)/.exec(warning)?.[0];
  const type = /\b(?:scan of all|on) (\w+)/.exec(detail)?.[1];
  return directive && type ? { directive, type } : undefined;
}

/** Puts an index at a field into the schema's text and shows it there. Nothing is applied. */
export const suggestIndex = (type: string, field: string): Promise<void> =>
  write(sdl => withIndex(sdl, type, field), `Added @index to ${type}.${field}.`, type);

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
  if (next) await propose(next);
  toast(next ? `${done} Review the cost, then apply.` : `Add an @index to ${type} for this.`);
}
