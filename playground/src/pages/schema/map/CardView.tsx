//! A collection on the map. Its measures are known without drawing it; map.css has the same.

import { useMemo } from 'preact/hooks';
import { Lock } from '../../../ui/Lock';
import { counted } from '../../../words';
import { COSTS } from '../cost';
import { type Card, type Marked, shownRows } from './diagram';
import type { Box, Size } from './layout';

const WIDTH = { detailed: 236, compact: 176 };
const HEAD = 50;
const ROW = 20;
const PADDING = 5;

export function sizeOf(card: Card, { hasFields }: { hasFields: boolean }): Size {
  if (!hasFields) return { width: WIDTH.compact, height: HEAD };
  const shown = shownRows(card).length;
  const rows = shown < card.rows.length ? shown + 1 : shown;
  return { width: WIDTH.detailed, height: HEAD + (rows > 0 ? rows * ROW + 2 * PADDING : 0) };
}

/** From the top of a card to the middle of a field's row, or of its head if the field is not shown. */
export function offsetIn(card: Card | undefined, field: string | undefined): number {
  const at = card && field ? shownRows(card).findIndex(row => row.name === field) : -1;
  return at < 0 ? HEAD / 2 : HEAD + PADDING + (at + 0.5) * ROW;
}

const marksOf = ({ cost, state }: Marked) => ({ 'data-tone': cost && COSTS[cost].tone, 'data-state': state });

interface Props {
  card: Card;
  box: Box;
  records: string;
  /** The names of the collections that it has a relation with. */
  related: string;
  hasFields: boolean;
  focus?: 'chosen' | 'near';
}

export function CardView({ card, box, records, related, hasFields, focus }: Props) {
  const cost = card.cost && COSTS[card.cost];
  const state = card.state === 'added' ? 'new' : card.state;
  const facts = [records, card.history && 'history', card.rules > 0 && counted(card.rules, 'rule')].filter(Boolean);
  const label = [card.name, ...facts, state, cost && `change: ${cost.name}`, related && `related to ${related}`];
  if (card.encrypted.size > 0) label.push(`encrypted: ${[...card.encrypted].join(', ')}`);
  // Choosing another card renders no rows again.
  const rows = useMemo(() => hasFields && card.rows.length > 0 && <Rows card={card} />, [card, hasFields]);
  return (
    <div
      id={`map-${card.name}`}
      class="map-card"
      role="option"
      aria-selected={focus === 'chosen'}
      data-collection={card.name}
      data-focus={focus}
      {...marksOf(card)}
      style={{ left: `${box.x}px`, top: `${box.y}px`, width: `${box.width}px`, height: `${box.height}px` }}
    >
      {/* Lines and colours are said in words. The pane beside the map lists the fields. */}
      <span class="unseen">{label.filter(Boolean).join(', ')}</span>
      <div class="map-head" title={card.name} aria-hidden="true">
        <b>{card.name}</b>
        {(cost || state) && (
          <i>
            {cost?.sign} {state ?? (hasFields && cost?.name)}
          </i>
        )}
        <span>
          {facts[0]}
          <small>{facts.slice(1).map(fact => ` · ${fact}`)}</small>
        </span>
      </div>
      {rows}
    </div>
  );
}

function Rows({ card }: { card: Card }) {
  const shown = shownRows(card);
  return (
    <div class="map-rows" aria-hidden="true">
      {shown.map(row => (
        <div
          key={row.name}
          data-field={row.name}
          data-role={row.role}
          title={`${row.name}: ${row.type}`}
          {...marksOf(row)}
        >
          <span>{row.name}</span>
          {card.encrypted.has(row.name) && <Lock />}
          <span>{row.type}</span>
          {row.cost && <i>{COSTS[row.cost].sign}</i>}
        </div>
      ))}
      {shown.length < card.rows.length && (
        <div class="muted">{counted(card.rows.length - shown.length, 'more field')}</div>
      )}
    </div>
  );
}
