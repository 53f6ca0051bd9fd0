//! The source map that a bundled module has as its last line. Stacks name its sources, and the page shows the bundle.

import type { Frame } from '../../ui/Stack';

const COMMENT = /^\/\/# sourceMappingURL=data:[^,]*;base64,(\S*)\s*$(?![\s\S])/m;
const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

type Place = Omit<Frame, 'file'>;

export const withoutSourceMap = (text: string): string => text.replace(COMMENT, '');

/** Where a frame is in the module's text. One that is in no source of a map is there already. */
export function placeInModule(text: string, frame: Frame): Place {
  const { sources, mappings } = sourceMapOf(text);
  let found: Place = { line: frame.line, column: frame.column };
  let distance = Number.POSITIVE_INFINITY;
  let [source, line, column] = [0, 1, 1];
  mappings.split(';').forEach((segments, index) => {
    let at = 1;
    for (const segment of segments.split(',')) {
      const [step = 0, sourceStep, lineStep = 0, columnStep = 0] = numbersOf(segment);
      at += step;
      if (sourceStep === undefined) continue;
      [source, line, column] = [source + sourceStep, line + lineStep, column + columnStep];
      if (sources[source] !== frame.file || line !== frame.line || Math.abs(column - frame.column) >= distance)
        continue;
      distance = Math.abs(column - frame.column);
      found = { line: index + 1, column: at };
    }
  });
  return found;
}

function sourceMapOf(text: string): { sources: unknown[]; mappings: string } {
  try {
    const bytes = Uint8Array.from(atob(COMMENT.exec(text)?.[1] ?? ''), letter => letter.charCodeAt(0));
    const { sources, mappings } = JSON.parse(new TextDecoder().decode(bytes));
    return { sources: [...sources], mappings: String(mappings) };
  } catch {
    return { sources: [], mappings: '' };
  }
}

/** A digit has five bits, and a sixth that says that more follow. The lowest bit of a number is its sign. */
function numbersOf(segment: string): number[] {
  const numbers = [];
  let [bits, shift] = [0, 0];
  for (const letter of segment) {
    const digit = DIGITS.indexOf(letter);
    bits |= (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    numbers.push(bits & 1 ? -(bits >>> 1) : bits >>> 1);
    [bits, shift] = [0, 0];
  }
  return numbers;
}
