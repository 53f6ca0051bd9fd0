//! Changes to the text of a schema that touch nothing else: comments, blank lines and indentation stay as they are.
//! All splices of one change refer to the same text.

import { type ConstDirectiveNode, Kind, type Location, type NameNode, type StringValueNode } from 'graphql';
import { type DeclaredField, type DeclaredType, directiveOf, type Outline } from '../outline';

export interface Splice {
  from: number;
  to: number;
  text: string;
}

export interface Located {
  loc?: Location;
}

/** Arguments of a directive as they are written. Undefined removes one; those that are not named stay. */
export type Arguments = Record<string, string | undefined>;

/** Every outline is parsed with locations. */
const placeOf = (node: Located) => node.loc as Location;

export const sourceOf = (node: Located): string =>
  placeOf(node).source.body.slice(placeOf(node).start, placeOf(node).end);

/** A JSON string is also a GraphQL string. */
export const quoted = (text: string): string => JSON.stringify(text);

const insert = (at: number, text: string): Splice => ({ from: at, to: at, text });

/** In the order of the text, and without overlaps. Insertions at one place keep their order. */
export function ordered(splices: readonly Splice[]): Splice[] {
  let end = 0;
  return splices
    .toSorted((a, b) => a.from - b.from || Number(a.to > a.from) - Number(b.to > b.from))
    .map(({ from, to, text }) => {
      const start = Math.max(from, end);
      end = Math.max(to, start);
      return { from: start, to: end, text };
    });
}

export function spliced(sdl: string, splices: readonly Splice[]): string {
  let result = '';
  let at = 0;
  for (const { from, to, text } of ordered(splices)) {
    result += sdl.slice(at, from) + text;
    at = to;
  }
  return result + sdl.slice(at);
}

export const replace = (node: Located, text: string): Splice[] =>
  sourceOf(node) === text ? [] : [{ from: placeOf(node).start, to: placeOf(node).end, text }];

const lineEndOf = (sdl: string) => (sdl.includes('\r\n') ? '\r\n' : '\n');

/** What stands before a node on its line, and after it up to and with the end of its line. */
function around(node: Located): { before: string; after: string } {
  const { start, end, source } = placeOf(node);
  const lineEnd = source.body.indexOf('\n', end);
  return {
    before: source.body.slice(start === 0 ? 0 : source.body.lastIndexOf('\n', start - 1) + 1, start),
    after: source.body.slice(end, lineEnd < 0 ? undefined : lineEnd + 1),
  };
}

/** What separates a node from a sibling: a line end with its indentation if it begins its line, or else a space. */
function separatorOf(node: Located): string {
  const { before } = around(node);
  return before.trim() === '' ? lineEndOf(placeOf(node).source.body) + before : ' ';
}

/** Removes a node, and its lines if nothing else is on them. A comment beside it stays. */
export function remove(node: Located): Splice[] {
  const { start, end } = placeOf(node);
  const { before, after } = around(node);
  const splice = (from: number, to: number) => [{ from, to, text: '' }];
  if (before.trim() !== '') return splice(start - (before.length - before.replace(/,?[ \t]*$/, '').length), end);
  if (/^,?\s*$/.test(after)) return splice(start - before.length, end + after.length);
  return splice(start, end + (after.length - after.replace(/^,?[ \t]*/, '').length));
}

/** Removes a definition with the blank line above it. */
export function removeDefinition(node: Located): Splice[] {
  const { body } = placeOf(node).source;
  return remove(node).map(splice => {
    const blank = /\n(\r?\n)$/.exec(body.slice(Math.max(0, splice.from - 3), splice.from))?.[1] ?? '';
    return { ...splice, from: splice.from - blank.length };
  });
}

/** Replaces a node from `from` to its end. The comments of that part stay, on lines of their own. */
function replaceRest(node: Located, from: number, text = ''): Splice {
  const { start, end, startToken, source } = placeOf(node);
  const comments = [];
  for (let token = startToken.next; token && token.start < end; token = token.next)
    if (token.kind === 'Comment' && token.start >= from) comments.push(`#${token.value}`);
  if (comments.length === 0) return { from, to: end, text };

  const lines = [...(from > start ? [text] : []), ...comments, ''];
  return { from, to: end, text: lines.join(lineEndOf(source.body)) };
}

/** GraphQL has no empty extension and no empty braces, so the splices that would leave those remove them too. */
export function withoutEmptyExtensions({ definitions }: Outline, splices: readonly Splice[]): Splice[] {
  const isRemoved = (node: Located) =>
    splices.some(({ from, to, text }) => text === '' && from <= placeOf(node).start && placeOf(node).end <= to);
  const emptied = definitions.flatMap(node => {
    if (node.kind !== Kind.OBJECT_TYPE_EXTENSION || isRemoved(node)) return [];
    const { interfaces = [], directives = [], fields = [] } = node;
    if (!fields.every(isRemoved)) return [];
    const head = [...interfaces, ...directives];
    if (head.every(isRemoved)) {
      const comments = replaceRest(node, placeOf(node).start);
      return comments.text ? [comments] : removeDefinition(node);
    }
    return fields.length > 0 ? [replaceRest(node, placeOf(head.at(-1) as Located).end)] : [];
  });
  const isInside = ({ from, to }: Splice) => emptied.some(one => one.from < from && to <= one.to);
  return [...splices.filter(one => !isInside(one)), ...emptied];
}

export function appendDefinition(sdl: string, definition: string): Splice[] {
  const gap = sdl.trim() === '' || /\n\r?\n$/.test(sdl) ? '' : sdl.endsWith('\n') ? '\n' : '\n\n';
  return [insert(sdl.length, `${gap}${definition}\n`.replaceAll('\n', lineEndOf(sdl)))];
}

/** Adds a field after the last one, laid out like it. `lines` are its description, if any, and its declaration. */
export function appendField({ node }: DeclaredType, lines: readonly string[]): Splice[] {
  const last = node.fields?.at(-1);
  if (!last) return [insert(placeOf(node).end, ` { ${lines.join(' ')} }`)];
  const separator = separatorOf(last);
  const rest = separator === ' ' ? '' : (/^,?[ \t]*(#[^\r\n]*)?(?=\r?\n)/.exec(around(last).after)?.[0] ?? '');
  return [insert(placeOf(last).end + rest.length, lines.map(line => separator + line).join(''))];
}

const listed = (given: Arguments): string[] =>
  Object.entries(given).flatMap(([name, value]) => (value === undefined ? [] : [`${name}: ${value}`]));

export function directiveText(name: string, given: Arguments = {}): string {
  const list = listed(given).join(', ');
  return list ? `@${name}(${list})` : `@${name}`;
}

type Owner = DeclaredType | DeclaredField;

/** Adds a directive after the others: on a line of its own if `ownLine`, or if the last one has that. */
export function appendDirective(owner: Owner, text: string, { ownLine = false } = {}): Splice[] {
  const { node } = owner;
  const head = 'type' in node ? node.type : (node.interfaces?.at(-1) ?? node.name);
  const last = node.directives?.at(-1);
  let separator = last ? separatorOf(last) : ' ';
  if (separator === ' ' && ownLine && 'fields' in owner && owner.node.fields?.[0])
    separator = separatorOf(owner.node.fields[0]);
  return [insert(placeOf(last ?? head).end, separator + text)];
}

/** Removes a directive. What follows it on its line, such as the brace of a type, moves up unless a comment is there. */
export function removeDirective(directive: ConstDirectiveNode | undefined): Splice[] {
  if (!directive) return [];
  const { startToken, end } = placeOf(directive);
  const previous = startToken.prev;
  const movesUp = previous && previous.kind !== 'Comment' && /^\s*(\{|$)/.test(around(directive).after);
  return movesUp ? [{ from: previous.end, to: end, text: '' }] : remove(directive);
}

export function setArguments(directive: ConstDirectiveNode, given: Arguments): Splice[] {
  const present = directive.arguments ?? [];
  const isKept = ({ name }: { name: NameNode }) => !(name.value in given) || given[name.value] !== undefined;
  const added = listed(
    Object.fromEntries(Object.entries(given).filter(([name]) => !present.some(one => one.name.value === name))),
  ).join(', ');
  const [first, last] = [present.find(isKept), present.findLast(isKept)];
  if (!first || !last) return [replaceRest(directive, placeOf(directive.name).end, added && `(${added})`)];
  const splices = present.flatMap((one, at): Splice[] => {
    const value = given[one.name.value];
    if (isKept(one)) return value === undefined ? [] : replace(one.value, value);
    // The comma after it goes with it, as long as no argument before it stays.
    const comma = at < present.indexOf(first) ? /^,?[ \t]*(?=[\w"])/.exec(around(one).after) : null;
    return comma ? [{ from: placeOf(one).start, to: placeOf(one).end + comma[0].length, text: '' }] : remove(one);
  });
  return added ? [...splices, insert(placeOf(last).end, `, ${added}`)] : splices;
}

/** Gives a type or a field a directive with these arguments; `undefined` removes the directive. */
export function setDirective(owner: Owner, name: string, given: Arguments | undefined): Splice[] {
  const present = directiveOf(owner, name);
  if (!given) return removeDirective(present);
  return present ? setArguments(present, given) : appendDirective(owner, directiveText(name, given));
}

export function setDescription(node: Located & { description?: StringValueNode }, text: string): Splice[] {
  const { description } = node;
  if ((description?.value ?? '') === text) return [];
  if (!description) return [insert(placeOf(node).start, quoted(text) + separatorOf(node))];
  if (text) return replace(description, quoted(text));
  const { start, end, endToken } = placeOf(description);
  return [{ from: start, to: endToken.next?.start ?? end, text: '' }];
}
