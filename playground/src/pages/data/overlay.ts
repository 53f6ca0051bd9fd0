//! What time travel lays over the grid of the Data page.

import { signal } from '@preact/signals';
import type { Mark, Row } from '../../ui/Grid';

export interface Overlay {
  /** The rows to show, given those that were read. */
  rows?(read: readonly Row[]): readonly Row[];
  rowMark?(row: Row): Mark | undefined;
  cellMark?(row: Row, column: string): Mark | undefined;
}

export const overlay = signal<Overlay | undefined>(undefined);
