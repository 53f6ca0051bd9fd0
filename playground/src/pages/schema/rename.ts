//! What looks like something new in place of something that goes may be the same under another name.

import { directiveOf, fieldIn, outlineOf } from './outline';

/**
 * The schema with `@rename` at what took the place of `coordinate`, so that its data stays. Nothing where it is not found or
 * says already what it was called, nor while the text is no schema: it is being typed.
 */
export function withRename(sdl: string, coordinate: string, successor: string): string | undefined {
  const [type = '', field] = coordinate.split('.');
  const owner = outlineOf(sdl)?.types.get(field === undefined ? successor : type);
  const found = field === undefined ? owner : fieldIn(owner, successor);
  if (!found || directiveOf(found, 'rename')) return undefined;

  // A type goes on behind its directives; a field ends with them.
  const last = 'fields' in found ? (found.node.directives?.at(-1) ?? found.node.name) : found.node;
  const end = last.loc?.end;
  return `${sdl.slice(0, end)} @rename(from: "${field ?? type}")${sdl.slice(end)}`;
}
