//! The moment that the Query and Data pages read. A reload returns to the present.

import { signal } from '@preact/signals';

/** A version or a time; undefined in the present. */
export const asOf = signal<string | undefined>(undefined);

export function travelTo(moment: string | undefined): void {
  asOf.value = moment;
}

/** Set when the user turns time travel on, until the slider has taken the focus. */
export const isEntering = signal(false);

export const READ_ONLY = 'The past is read-only. Choose "Back to now" first.';
