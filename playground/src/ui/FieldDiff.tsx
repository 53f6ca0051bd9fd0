//! The fields in which two versions of a record differ.

import { type Row, summary } from './Grid';

export interface Difference {
  name: string;
  /** Undefined where that version has no such field, or the record does not exist. */
  before: unknown;
  after: unknown;
}

export function differencesOf(before: Row | null | undefined, after: Row | null | undefined): Difference[] {
  return Object.keys({ ...before, ...after })
    .filter(name => !['id', '_meta', '__typename'].includes(name))
    .map(name => ({ name, before: before?.[name], after: after?.[name] }))
    .filter(one => JSON.stringify(one.before ?? null) !== JSON.stringify(one.after ?? null));
}

const INLINE_CHARS_MAX = 120;

export const textOfValue = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : JSON.stringify(value);

function brief(value: unknown): string {
  const text = typeof value === 'object' && value && 'id' in value ? summary(value) : textOfValue(value);
  return text.length > INLINE_CHARS_MAX ? `${text.slice(0, INLINE_CHARS_MAX)}…` : text;
}

/** In running text, with long values shortened. */
export function FieldDiff({ differences }: { differences: readonly Difference[] }) {
  return differences.map(({ name, before, after }) => (
    <code key={name} class="mono diff">
      <span class="field">{name}</span> {before !== undefined && <del>{brief(before)}</del>}
      {before !== undefined && after !== undefined && ' → '}
      {after !== undefined && <ins>{brief(after)}</ins>}
    </code>
  ));
}
