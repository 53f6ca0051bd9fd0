//! The dialog of the top bar that is open.

import { signal } from '@preact/signals';

export type ShellDialog = 'sign-in' | 'account' | 'database' | 'view-as';

export const shellDialog = signal<ShellDialog | undefined>(undefined);

export function openDialog(dialog: ShellDialog): void {
  shellDialog.value = dialog;
}

export function closeDialog(): void {
  shellDialog.value = undefined;
}
