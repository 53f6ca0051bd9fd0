//! The caller as the server sees it. Pages use this to choose what they offer; only the server enforces access.

import { batch, computed, signal } from '@preact/signals';
import { loadPrivileges, type Privileges } from '../api/access';
import { loadSession, type Session } from '../api/auth';
import { credential, viewAs } from '../api/connection';
import { isRefusal, type Refusal } from '../api/errors';

export const session = signal<Session | undefined>(undefined);
/** Why the server does not admit the caller. */
export const refusal = signal<Refusal | undefined>(undefined);
export const privileges = signal<Privileges | undefined>(undefined);
export const viewRoles = signal<string[]>([]);
/** Why the server does not accept the view: its user was deleted, for instance. */
export const viewRefusal = signal('');

export const isAdmin = computed(() => session.value?.admin === true);
/** May read the state of the cluster. */
export const isMonitor = computed(() => privileges.value?.monitor ?? session.value?.roles.includes('monitor') === true);
/** No rules apply. Import and export bypass rules, so a view does not offer them. */
export const isUnrestricted = computed(() => isAdmin.value && !viewAs);

/** Asks the server again. Fails if the server cannot answer now. */
export async function refreshSession(): Promise<void> {
  const token = credential()?.token;
  let found: Session | undefined;
  let refused: Refusal | undefined;
  try {
    found = await loadSession();
  } catch (error) {
    if (!isRefusal(error)) throw error;
    refused = error;
  }
  // The Access page switches to a key that it has just created or rotated.
  if (token !== credential()?.token) return refreshSession();
  if (found?.admin) privileges.value ??= await loadPrivileges();
  if (found && viewAs && !viewRefusal.value) await refreshView();
  batch(() => {
    if (JSON.stringify(found) !== JSON.stringify(session.value)) session.value = found;
    if (!found?.admin) privileges.value = undefined;
    refusal.value = refused;
  });
}

async function refreshView(): Promise<void> {
  try {
    viewRoles.value = (await loadSession(viewAs)).roles;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    viewRefusal.value = error.message;
  }
}
