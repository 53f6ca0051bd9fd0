//! The stack of a function that failed. For an admin, each frame leads to its line in the module.

import { href } from '../router';
import { privileges } from '../state/session';
import './stack.css';

export interface Frame {
  file: string;
  line: number;
  column: number;
}

/** Reads `at checkout (app.js:3:9)` and `at app.js:3`. A frame of the engine has no place. */
export function frameOf(text: string): Frame | undefined {
  const found = /^\s*at (?:[^(]* \((.+?):(\d+)(?::(\d+))?\)|(.+?):(\d+)(?::(\d+))?)$/.exec(text);
  if (!found) return undefined;
  const [file = '', line, column = 1] = found[1] ? found.slice(1, 4) : found.slice(4);
  return { file, line: Number(line), column: Number(column) };
}

/** The address of a place in the applied module, or in a file that it was bundled from. */
export const moduleHref = ({ file, line, column }: Omit<Frame, 'file'> & { file?: string }): string =>
  href('functions', 'module', { line: String(line), column: String(column), ...(file && { file }) });

export function Stack({ frames }: { frames: readonly string[] | undefined }) {
  if (!frames?.length) return null;
  return (
    <span class="stack mono" role="group" aria-label="Stack">
      {frames.map((text, at) => {
        const frame = privileges.value && frameOf(text);
        return frame ? (
          <a key={at} href={moduleHref(frame)}>
            {text}
          </a>
        ) : (
          <span key={at}>{text}</span>
        );
      })}
    </span>
  );
}
