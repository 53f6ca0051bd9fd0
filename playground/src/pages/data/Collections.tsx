//! The collections with their counts. Tab stops once in the list; arrows lead through it.

import { computed } from '@preact/signals';
import type { TargetedKeyboardEvent } from 'preact';
import { useState } from 'preact/hooks';
import { go } from '../../router';
import { countText, useCounts } from '../../state/counts';
import { asOf } from '../../state/past';
import { collections } from '../../state/server';
import { count } from '../../words';
import { HiddenCollections } from '../Hidden';
import { found } from './browse';

/** More are searched sooner than read. */
const WITHOUT_SEARCH_MAX = 15;

function onKeyDown(event: TargetedKeyboardEvent<HTMLElement>): void {
  const buttons = [...event.currentTarget.querySelectorAll('button')];
  const at = buttons.indexOf(event.target as HTMLButtonElement);
  const next = buttons[{ ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: buttons.length - 1 }[event.key] ?? -1];
  if (!next) return;
  event.preventDefault();
  next.focus();
}

/** The grid knows the size of its collection sooner than the counts do, and also under rules. */
const listed = computed(() => {
  const { of, rows, more, total, moment, isWhole } = found.value;
  const size = more ? total : rows.length;
  return isWhole && !moment && size !== undefined ? `${of} ${count(size)}` : '';
});

export function Collections({ chosen, onChosen }: { chosen: string; onChosen(): void }) {
  const [word, setWord] = useState('');
  const counts = useCounts();
  const matching = collections.value.filter(one => one.name.toLowerCase().includes(word.trim().toLowerCase()));
  const stop = matching.find(one => one.name === chosen) ?? matching[0];
  const [live, liveCount] = listed.value.split(' ');
  const countOf = (name: string) => {
    const size = counts.get(name);
    return asOf.value ? '' : name === live ? liveCount : size && countText(size);
  };
  return (
    <>
      <div class="bar">
        {collections.value.length > WITHOUT_SEARCH_MAX ? (
          <input
            type="search"
            class="grow"
            aria-label="Find a collection"
            placeholder="Find a collection"
            value={word}
            onInput={event => setWord(event.currentTarget.value)}
          />
        ) : (
          <b class="title">Collections</b>
        )}
      </div>
      <div class="grow scroll">
        <ul class="list collections" onKeyDown={onKeyDown}>
          {matching.map(({ name }) => (
            <li key={name}>
              <button
                type="button"
                tabIndex={name === stop?.name ? 0 : -1}
                aria-current={name === chosen ? 'true' : undefined}
                aria-describedby={`count-${name}`}
                onClick={() => {
                  onChosen();
                  if (name !== chosen) go('data', name);
                }}
              >
                <span>{name}</span>
                <span id={`count-${name}`} class="size muted" aria-hidden="true">
                  {countOf(name)}
                </span>
              </button>
            </li>
          ))}
          <HiddenCollections />
        </ul>
      </div>
    </>
  );
}
