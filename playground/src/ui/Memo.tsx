//! A part of the page that is not drawn again with its parent.

import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';

interface Props {
  /** All that `draw` reads, other than signals. Without them it is always drawn. */
  inputs: readonly unknown[] | undefined;
  draw(): ComponentChildren;
}

/** Draws again when one of the inputs changes, or a signal that it has read. */
export const Memo = ({ inputs, draw }: Props) => useMemo(() => <Drawn draw={draw} />, inputs ?? [{}]);

const Drawn = ({ draw }: Pick<Props, 'draw'>) => draw();
