//! Formats GraphQL as graphql-js prints it.
//!
//! Invariant: every comment stays between the same tokens, and so does the cursor, which selects the operation to run.

import type { EditorView } from '@codemirror/view';
import { parse, print, type Token, TokenKind } from 'graphql';

interface Formatted {
  text: string;
  cursor: number;
}

/** Fails when the editor's text does not parse. */
export function format(view: EditorView): void {
  const { doc, selection } = view.state;
  const { text, cursor } = formatted(doc.toString(), selection.main.head);
  if (text === doc.toString()) return;
  view.dispatch({
    changes: { from: 0, to: doc.length, insert: text },
    selection: { anchor: cursor },
    scrollIntoView: true,
  });
}

export function formatted(source: string, cursor: number): Formatted {
  const document = parse(source);
  const printed = `${print(document)}\n`;
  let target = parse(printed).loc?.startToken.next;
  let comments: Token[] = [];
  let text = '';
  let moved: number | undefined;

  for (let token = document.loc?.startToken.next; token && target; token = token.next) {
    if (token.kind === TokenKind.COMMENT) comments.push(token);
    // The printer leaves out optional tokens, such as the `query` of an anonymous operation.
    if (token.kind !== target.kind || token.value !== target.value) continue;

    text += gapBefore(target, printed, comments, source);
    const word = printed.slice(target.start, target.end);
    if (cursor <= token.end) moved ??= text.length + Math.min(Math.max(cursor - token.start, 0), word.length);
    text += word;
    comments = [];
    target = target.next;
  }
  if (target) throw new Error('This text cannot be formatted without changing it.');
  return { text, cursor: moved ?? text.length };
}

/** The layout before a token of the printed text, with the comments that the source has there. */
function gapBefore(target: Token, printed: string, comments: Token[], source: string): string {
  const gap = printed.slice(target.prev?.end, target.start);
  const [first] = comments;
  if (!first) return gap;

  const line = printed.slice(printed.lastIndexOf('\n', target.start - 1) + 1, target.start);
  const indent = /^ */.exec(line)?.[0];
  const breakAt = gap.indexOf('\n');
  const isStart = target.start === 0;
  // A comment ends its line, also where the printer has joined lines.
  const lineBreak = breakAt >= 0 || isStart ? `\n${indent}` : `\n${indent}  `;
  const [end, start] = breakAt < 0 ? [gap.trimEnd(), lineBreak] : [gap.slice(0, breakAt), gap.slice(breakAt)];

  const isTrailing = first.prev?.kind !== TokenKind.SOF && !source.slice(first.prev?.end, first.start).includes('\n');
  const inset = target.kind === TokenKind.BRACE_R && breakAt >= 0 ? '  ' : '';
  const lines = comments.slice(isTrailing ? 1 : 0).map(({ value, line, next }) => {
    const isApart = next && next.kind !== TokenKind.EOF && next.line > line + 1;
    return `${inset}#${value}${isApart ? '\n' : ''}${lineBreak}`;
  });
  return `${end}${isTrailing ? ` #${first.value}` : ''}${isStart ? '' : start}${lines.join('')}`;
}
