//! The declarations that a form changes, as pieces of text: what stays, what goes and what comes.

import type { Outline } from '../outline';
import { ordered, type Splice } from './splice';

export interface Piece {
  kind: 'same' | 'removed' | 'added';
  text: string;
}

/** Lines that are shown before and after a change. */
const CONTEXT_LINES = 3;

/** One list of pieces for each declaration that is touched or added. */
export function excerptsOf({ sdl, definitions }: Outline, splices: readonly Splice[]): Piece[][] {
  const groups = new Map<number, { from: number; to: number; splices: Splice[] }>();
  for (const splice of ordered(splices)) {
    const isNew = splice.from === sdl.length && splice.to === splice.from;
    const place = isNew ? undefined : definitions.find(({ loc }) => loc && splice.from < loc.end)?.loc;
    const { start = splice.from, end = splice.to } = place ?? {};
    const group = groups.get(start) ?? { from: Math.min(start, splice.from), to: end, splices: [] };
    groups.set(start, { ...group, to: Math.max(group.to, splice.to), splices: [...group.splices, splice] });
  }
  return [...groups.values()].map(group => {
    const pieces: Piece[] = [];
    let at = group.from;
    for (const { from, to, text } of group.splices) {
      pieces.push({ kind: 'same', text: shortened(sdl.slice(at, from)) });
      pieces.push({ kind: 'removed', text: sdl.slice(from, to) }, { kind: 'added', text });
      at = to;
    }
    pieces.push({ kind: 'same', text: shortened(sdl.slice(at, group.to)) });
    return pieces
      .filter(piece => piece.text !== '')
      .map((piece, index) => (index === 0 ? { ...piece, text: piece.text.replace(/^[\r\n]+/, '') } : piece));
  });
}

function shortened(text: string): string {
  const lines = text.split('\n');
  const skipped = lines.length - 2 * CONTEXT_LINES;
  if (skipped < 2) return text;
  return [...lines.slice(0, CONTEXT_LINES), `  … ${skipped} lines`, ...lines.slice(-CONTEXT_LINES)].join('\n');
}
