//! One pending change in words: what its record was, what it will be, and what stands in the way.

import { fieldNamed, type Input } from '../../collection';
import { FieldDiff, labelOfValue } from '../../ui/FieldDiff';
import { summary } from '../../ui/Grid';
import { Stack } from '../../ui/Stack';
import { toast } from '../../ui/Toast';
import { type Conflict, keepMine, keepTheirs } from './conflicts';
import { type Edit, put, type Refusal, strandedOf } from './edits';
import { type Linked, linksOf, nameOfKey } from './linking';
import { orHidden } from './missing';
import { without } from './typing';

/** The record's form shows the rest. */
const SHOWN_CHARS_MAX = 300;
const brief = (text: string): string => (text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text);

export function Refused({ refusal: { fields = [], message, stack } }: { refusal: Refusal }) {
  return (
    <p class="bad refusal" role="alert">
      ✗ {fields.length > 0 && <b class="mono">{fields.join(', ')}: </b>}
      {message}
      <Stack frames={stack} />
    </p>
  );
}

/** What is linked and what is let go of, by name. */
function LinksDiff({ name, value, before }: { name: string; value: unknown; before: unknown }) {
  const linked = before && typeof before === 'object' && 'id' in before ? [before as Linked] : [];
  const { connect, disconnect, create } = linksOf(value, linked);
  const added = [...connect, ...create];
  return (
    <code class="mono diff">
      <span class="field">{name}</span>{' '}
      {disconnect.length > 0 && <del dir="auto">{disconnect.map(nameOfKey).join(', ')}</del>}{' '}
      {added.length > 0 && <ins dir="auto">{added.map(nameOfKey).join(', ')}</ins>}
    </code>
  );
}

export function Diff({ edit }: { edit: Edit }) {
  if (edit.kind === 'delete') {
    return (
      <>
        <span class="badge" data-tone="removed">
          delete
        </span>{' '}
        {edit.collection.name} {summary(edit.before)}
      </>
    );
  }
  const { collection } = edit;
  const before = edit.kind === 'update' ? edit.before : undefined;
  const diffOf = ({ name, kind }: Input) => {
    const isInvalid = edit.faults?.[name] !== undefined;
    if (!isInvalid && !(name in edit.data)) return null;
    const field = fieldNamed(collection, name);
    if (!isInvalid && kind === 'relation')
      return <LinksDiff key={name} name={name} value={edit.data[name]} before={before?.[name]} />;
    return (
      <code key={name} class="mono diff">
        <span class="field">{name}</span>{' '}
        {before && (
          <>
            <del dir="auto">{brief(labelOfValue(before[name] ?? null, field))}</del> →{' '}
          </>
        )}
        {isInvalid ? (
          <b class="bad">✗ {edit.faults?.[name]}</b>
        ) : (
          <ins dir="auto">{brief(labelOfValue(edit.data[name], field))}</ins>
        )}{' '}
      </code>
    );
  };
  return (
    <>
      <span class="badge" data-tone={before ? 'changed' : 'added'}>
        {before ? 'update' : 'create'}
      </span>{' '}
      {collection.name}
      {before && ` ${summary(before)}`}: {(before ? collection.update : collection.create).map(diffOf)}
    </>
  );
}

/** The values for fields that the schema no longer takes. Each can be read, and discarded on its own. */
export function Stranded({ edit }: { edit: Edit }) {
  if (edit.kind === 'delete') return null;
  const discard = (name: string) => {
    const rest = {
      data: without(edit.data, name),
      faults: without(edit.faults, name),
      typed: without(edit.typed, name),
    };
    const why = put({ ...edit, ...rest, ...(edit.kind === 'update' && { merge: without(edit.merge, name) }) });
    if (why) toast(why);
  };
  return strandedOf(edit).map(name => (
    <p key={name} class="conflict" role="status">
      <span>
        <b class="warn">⚠ The schema has changed, and {name} cannot be written any more.</b> Your value:{' '}
        <code dir="auto">{edit.typed?.[name]?.text ?? labelOfValue(edit.data[name], undefined)}</code>
      </span>
      <button type="button" class="plain" onClick={() => discard(name)}>
        Discard {name}
      </button>
    </p>
  ));
}

/** The two ways out of conflicts. */
export function Choice({ all, suffix = '' }: { all: readonly Conflict[]; suffix?: string }) {
  const choose = (keep: typeof keepMine) => () => {
    const why = keep(all);
    if (why) toast(why);
  };
  const isGone = all.every(({ now }) => !now);
  return (
    <>
      {!isGone && (
        <button type="button" class="plain" onClick={choose(keepMine)}>
          Keep mine{suffix}
        </button>
      )}
      <button type="button" class="plain" onClick={choose(keepTheirs)}>
        {isGone ? 'Discard mine' : 'Keep theirs'}
        {suffix}
      </button>
    </>
  );
}

export function Conflicting({ conflict }: { conflict: Conflict }) {
  return (
    <p class="conflict" role="status">
      <span>
        <b class="warn">⚠ Someone else {conflict.now ? 'changed this record' : `deleted this record${orHidden()}`}.</b>{' '}
        <FieldDiff differences={conflict.differences} />
      </span>
      <Choice all={[conflict]} />
    </p>
  );
}
