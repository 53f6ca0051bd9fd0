//! How many records were created, updated and deleted. Each effect has a sign as well as a colour.

import { count } from '../../words';
import { type Change, type Effect, tallyOf } from './commits';

export const SIGNS: Record<Effect, string> = { created: '+', updated: '~', deleted: '−' };
export const TONES: Record<Effect, string> = { created: 'added', updated: 'changed', deleted: 'removed' };

type Changes = readonly Pick<Change, 'kind'>[];

export const tallyText = (changes: Changes): string =>
  tallyOf(changes)
    .map(([effect, records]) => `${count(records)} ${effect}`)
    .join(', ');

export function Tally({ changes }: { changes: Changes }) {
  return tallyOf(changes).map(([effect, records]) => (
    <span key={effect} class="badge" data-tone={TONES[effect]}>
      <span aria-hidden="true">{SIGNS[effect]}</span> {count(records)} {effect}
    </span>
  ));
}
