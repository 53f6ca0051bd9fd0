//! What an undo writes, by collection: the commit's changes in reverse.

import { useState } from 'preact/hooks';
import { FieldDiff } from '../../ui/FieldDiff';
import { summary } from '../../ui/Grid';
import { count, counted } from '../../words';
import { type Effect, effectOf } from './commits';
import { recordName } from './rows';
import { SIGNS, TONES } from './Tally';
import type { Declarations } from './undo/declarations';
import { type Link, linksNotIn } from './undo/links';
import { restoredDifferences } from './undo/rewrite';
import type { Written, WrittenCollection } from './undo/written';

/** Drawn at a time. */
const RECORDS_PAGE = 25;
const VALUE_CHARS_MAX = 2_000;

const REVERSES: Record<Effect, { effect: Effect; verb: string }> = {
  created: { effect: 'deleted', verb: 'delete' },
  updated: { effect: 'updated', verb: 'revert' },
  deleted: { effect: 'created', verb: 'restore' },
};

interface Props {
  declared: Declarations;
  written: Written;
}

export function UndoDiff({ declared, written }: Props) {
  const { before, after } = written.links;
  const links = { linked: linksNotIn(before, after), unlinked: linksNotIn(after, before) };
  return written.parts.map(part => <Part key={part.collection.name} declared={declared} part={part} {...links} />);
}

interface PartProps {
  declared: Declarations;
  part: WrittenCollection;
  linked: readonly Link[];
  unlinked: readonly Link[];
}

function Part({ declared, part: { collection, records }, linked, unlinked }: PartProps) {
  const [shown, setShown] = useState(RECORDS_PAGE);
  const linkDiff = (links: readonly Link[], id: string, Tag: 'ins' | 'del') =>
    links
      .filter(link => link.from === id || (link.to.id === id && !link.relation.hasInverse))
      .map(({ relation: { owner, field }, from, to }) => (
        <code key={`${from} ${field.name} ${to.id}`} class="mono diff">
          <span class="field">{from === id ? field.name : `${owner.name}.${field.name}`}</span>{' '}
          <Tag>
            {Tag === 'ins' && '+ '}
            {from === id ? summary(to) : from}
          </Tag>
        </code>
      ));
  return (
    <section aria-label={collection.name}>
      <h3>
        {collection.name} <span class="muted">{counted(records.length, 'record')}</span>
      </h3>
      <ul>
        {records.slice(0, shown).map(record => {
          const { id, before, after } = record;
          const { effect, verb } = REVERSES[effectOf(record)];
          const differences = restoredDifferences(declared, collection, after, before);
          return (
            <li key={id}>
              <span class="badge" data-tone={TONES[effect]}>
                <span aria-hidden="true">{SIGNS[effect]}</span> {verb}
              </span>
              <bdi>{recordName(collection, after ?? before ?? { id })}</bdi>
              <span class="past-fields">
                <FieldDiff differences={differences} charsMax={VALUE_CHARS_MAX} />
                {linkDiff(linked, id, 'ins')}
                {linkDiff(unlinked, id, 'del')}
              </span>
            </li>
          );
        })}
      </ul>
      {records.length > shown && (
        <button type="button" class="plain" onClick={() => setShown(shown + RECORDS_PAGE)}>
          Show more of the other {count(records.length - shown)}
        </button>
      )}
    </section>
  );
}
