//! The commit whose undo is being shown. The bar of time travel opens the dialog for it.

import { signal } from '@preact/signals';
import { travelTo } from '../../state/past';

export const undoing = signal<number | undefined>(undefined);

/** Travels to a commit and shows what undoing it would write. For admins without a view. */
export function undoCommit(version: string): void {
  undoing.value = Number(version);
  travelTo(version);
}
