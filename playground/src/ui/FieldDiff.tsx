//! The fields in which two versions of a record differ.

import type { FileValue } from '../api/uploads';
import type { Field } from '../collection';
import { size } from '../words';
import { type Row, summary, textOfValue } from './Grid';

export interface Difference {
  name: string;
  /** Undefined where that version has no such field, or the record does not exist. */
  before: unknown;
  after: unknown;
  field?: Field;
}

type Version = Row | null | undefined;

/** Values whose field is not known are taken for JSON. */
export function differencesOf(
  before: Version,
  after: Version,
  fieldNamed?: (name: string) => Field | undefined,
): Difference[] {
  return Object.keys({ ...before, ...after })
    .filter(name => !['id', '_meta', '__typename'].includes(name))
    .map(name => ({ name, before: before?.[name], after: after?.[name], field: fieldNamed?.(name) }))
    .filter(one => identityOf(one.before, one.field) !== identityOf(one.after, one.field));
}

/** A related record that was renamed is still the same reference. The URL of an earlier file also names a version. */
function identityOf(value: unknown, field?: Field): string {
  if (isFile(value, field) && value.url) return value.url.replace(/\?.*/, '');
  return JSON.stringify(isRecord(value, field) ? { id: value.id } : (value ?? null));
}

const isFile = (value: unknown, field?: Field): value is FileValue => Boolean(field?.isFile && value);

const INLINE_CHARS_MAX = 120;

const isRecord = (value: unknown, field?: Field): value is Row =>
  field?.kind === 'reference' && typeof value === 'object' && value !== null && 'id' in value;

/** Like `textOfValue`, but a related record or a file is its name. */
export function labelOfValue(value: unknown, field?: Field): string {
  if (isFile(value, field) && value.name) return `${value.name} (${size(value.size ?? 0)})`;
  return isRecord(value, field) ? summary(value) : textOfValue(value, field);
}

/** Both sides as text. Two related records of the same name are told apart by their ids. */
export function labelsOf({ before, after, field }: Difference): (string | undefined)[] {
  const areNamesakes = isRecord(before, field) && isRecord(after, field) && summary(before) === summary(after);
  return [before, after].map(value => {
    if (value === undefined) return undefined;
    return areNamesakes && isRecord(value, field) ? `${summary(value)} (${value.id})` : labelOfValue(value, field);
  });
}

interface Props {
  differences: readonly Difference[];
  /** Of each value. */
  charsMax?: number;
}

/** In running text, with long values shortened. */
export function FieldDiff({ differences, charsMax = INLINE_CHARS_MAX }: Props) {
  const brief = (text: string) => (text.length > charsMax ? `${text.slice(0, charsMax)}…` : text);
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
