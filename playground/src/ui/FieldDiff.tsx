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
    .filter(one => identityOf(one.before) !== identityOf(one.after));
}

/** A related record that was renamed is still the same reference. */
const identityOf = (value: unknown): string => JSON.stringify(isRecord(value) ? { id: value.id } : (value ?? null));

const INLINE_CHARS_MAX = 120;

export const textOfValue = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : JSON.stringify(value);

/** A JSON value may have a member `id` too, but hardly one in the form of a record's. */
const isRecord = (value: unknown): value is Row =>
  typeof value === 'object' && value !== null && 'id' in value && /^[\w-]{27}$/.test(String(value.id));

/** Like `textOfValue`, but a related record is its name. */
export const labelOfValue = (value: unknown): string => (isRecord(value) ? summary(value) : textOfValue(value));

/** Both sides as text. Two related records of the same name are told apart by their ids. */
export function labelsOf({ before, after }: Difference): (string | undefined)[] {
  const areNamesakes = isRecord(before) && isRecord(after) && summary(before) === summary(after);
  return [before, after].map(value => {
    if (value === undefined) return undefined;
    return areNamesakes && isRecord(value) ? `${summary(value)} (${value.id})` : labelOfValue(value);
  });
}

const brief = (text: string): string => (text.length > INLINE_CHARS_MAX ? `${text.slice(0, INLINE_CHARS_MAX)}…` : text);

/** In running text, with long values shortened. */
export function FieldDiff({ differences }: { differences: readonly Difference[] }) {
  return differences.map(difference => {
    const [before, after] = labelsOf(difference);
    return (
      <code key={difference.name} class="mono diff">
        <span class="field">{difference.name}</span> {before !== undefined && <del>{brief(before)}</del>}
        {before !== undefined && after !== undefined && ' → '}
        {after !== undefined && <ins>{brief(after)}</ins>}
      </code>
    );
  });
}
