//! Colours for a snippet: strings, numbers and keywords. The text stays exactly as it is.

import type { ComponentChildren } from 'preact';

export type Syntax = 'javascript' | 'python' | 'shell' | 'sql';

const QUOTED = String.raw`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`;

const pattern = (strings: string, keywords: string) =>
  new RegExp(String.raw`(?<string>${strings})|(?<keyword>${keywords})|(?<number>(?<![\w.:/-])\d+(?:\.\d+)?\b)`, 'gs');

const PATTERNS: Record<Syntax, RegExp> = {
  javascript: pattern(
    String.raw`${QUOTED}|\x60(?:[^\x60\\]|\\.)*\x60`,
    String.raw`\b(?:import|from|const|new|await|for|of|if|throw|true|false|null)\b`,
  ),
  python: pattern(
    String.raw`"""(?:[^\\]|\\.)*?"""|${QUOTED}`,
    String.raw`\b(?:import|from|with|as|for|in|True|False|None)\b`,
  ),
  shell: pattern(String.raw`\\'|'[^']*'|"[^"]*"`, String.raw`^curl\b|(?<= )--?[A-Za-z][\w-]*`),
  sql: pattern("'[^']*'", String.raw`\b[A-Z]{2,}\b`),
};

/** Longer code stays plain: each coloured piece is an element. */
const CHARS_MAX = 20_000;

export function highlighted(code: string, syntax: Syntax): ComponentChildren[] {
  if (code.length > CHARS_MAX) return [code];
  const pieces: ComponentChildren[] = [];
  let end = 0;
  for (const match of code.matchAll(PATTERNS[syntax])) {
    const kind = Object.keys(match.groups ?? {}).find(name => match.groups?.[name] !== undefined);
    pieces.push(code.slice(end, match.index), <span class={`use-${kind}`}>{match[0]}</span>);
    end = match.index + match[0].length;
  }
  return [...pieces, code.slice(end)];
}
