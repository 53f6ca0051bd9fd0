//! Which databases may have a tour. Its examples are loaded only there.

import { signal } from '@preact/signals';
import { database } from '../../api/connection';
import type { Collection } from '../../collection';

/** The demo's two databases. */
export type TourName = 'shop' | 'todos';

/** The id of a step that somebody asked for; empty for the first. */
export const wantedStep = signal<string | undefined>(undefined);

export function tourOf(collections: readonly Collection[]): TourName | undefined {
  const has = (...names: string[]) => names.every(name => collections.some(one => one.name === name));
  if (has('Customer', 'OrderLine', 'Product')) return 'shop';
  return database === 'todos' && has('Todo') ? 'todos' : undefined;
}
