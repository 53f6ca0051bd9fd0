//! When a version of a `@ttl` record expires, and the new expiry that its restore needs.

import type { Collection } from '../../collection';
import { localTime, millisOf, parseMoment, shifted } from '../../moment';
import type { Row } from '../../ui/Grid';
import type { Prolongation } from './history';
import type { RestoreRules, Ttl } from './rules';

/** Proposed where neither the record nor the schema suggests a lifetime. */
const LIFETIME_MS_DEFAULT = 86_400_000;

/** A new expiry as the dialog holds it. The text is kept while `isNever` is set. */
export interface ExpiryChoice {
  text: string;
  isNever: boolean;
}

/** Undefined if it never expires, or the field is hidden. */
export const expiryOf = ({ field, afterMillis = 0 }: Ttl, row: Row | null): string | undefined =>
  row?.[field] ? shifted(row[field], afterMillis) : undefined;

/** The `@ttl` under which a restore of this version would expire at once. */
export function passedTtlOf(rules: RestoreRules | undefined, row: Row, now: string): Ttl | undefined {
  if (!rules?.ttl) return undefined;
  const { ttl, updatedAt, computed } = rules;
  // Every write prolongs such a record, and so does a restore.
  if ([ttl.field, ...(computed.get(ttl.field) ?? [])].some(name => updatedAt.includes(name))) return undefined;
  const expiry = expiryOf(ttl, row);
  return expiry && millisOf(expiry) <= millisOf(now) ? ttl : undefined;
}

/**
 * For callers who cannot read the declared schema: the writable times that may have expired this version. A wrong choice is
 * harmless, because the server then refuses the whole mutation.
 */
export const possibleTtlsOf = ({ update, fields }: Collection, row: Row, now: string): Ttl[] =>
  update
    .filter(({ type, list }) => type === 'DateTime' && !list)
    .filter(({ name }) => row[name] === undefined || (row[name] !== null && millisOf(row[name]) <= millisOf(now)))
    .map(({ name }) => ({ field: name, isNullable: fields.some(field => field.name === name && !field.required) }));

export const canProlong = ({ update, writes }: Collection, ttl: Ttl): boolean =>
  writes.update !== undefined && update.some(input => input.name === ttl.field);

/** The expiry of the living record; else never; else a whole lifetime from now. */
export function defaultChoiceOf(ttl: Ttl, current: Row | null, now: string): ExpiryChoice {
  const kept = expiryOf(ttl, current);
  if (kept) return { text: localTime(kept), isNever: false };
  const text = localTime(shifted(now, ttl.afterMillis || LIFETIME_MS_DEFAULT)).replace(/\.\d+/, '');
  return { text, isNever: ttl.isNullable };
}

/** What the field must hold for the record to expire as chosen. Undefined if the text is not a time. */
export function prolongationOf(ttl: Ttl, { text, isNever }: ExpiryChoice): Prolongation | undefined {
  if (isNever) return { field: ttl.field, value: null };
  const expiry = parseMoment(text);
  return expiry ? { field: ttl.field, value: shifted(expiry, -(ttl.afterMillis ?? 0)) } : undefined;
}

/** Like `prolongationOf`, but fails with a sentence unless the record would live. */
export function checkedProlongationOf(ttl: Ttl, choice: ExpiryChoice, now: string): Prolongation {
  const prolongation = prolongationOf(ttl, choice);
  if (!prolongation) throw new Error('Enter the new expiry as a time such as 2026-12-01 09:00.');
  const expiry = expiryOf(ttl, { [ttl.field]: prolongation.value });
  // Without `after`, only the server can tell.
  if (expiry && ttl.afterMillis !== undefined && millisOf(expiry) <= millisOf(now))
    throw new Error('The new expiry has passed. Choose a later one.');
  return prolongation;
}
