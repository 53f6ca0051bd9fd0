//! The map of a schema. To the keyboard and to a screen reader it is a list of collections, of which one is chosen.

import { useComputed } from '@preact/signals';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Lock } from '../../../ui/Lock';
import { COSTS, SAFETIES } from '../cost';
import { CardView, offsetIn, sizeOf } from './CardView';
import type { Card, Diagram, End } from './diagram';
import { Lines, linkOf } from './Lines';
import { type Layout, layOut, nextBox, type Point } from './layout';
import { Viewport } from './viewport';
import './map.css';

/** With more collections, or on a narrower screen, cards begin without their fields. */
const DETAILED = { cardsMax: 24, widthMin: 600 };
/** Below this scale cards show only their names and counts, in larger letters. */
const FAR_SCALE = 0.6;
const ZOOM_STEP = 1.3;
const PAN_PIXELS = 120;
const ARROWS: Record<string, Point> = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
};
const KEYS = 'Arrows choose a collection, and Enter opens it. Shift and arrows move the map. + and - zoom; 0 fits it.';

interface Props {
  diagram: Diagram;
  chosen?: string;
  /** How many records a collection has, or will get, in words. */
  recordsOf(card: Card): string;
  onChoose(name: string | undefined): void;
  /** Enter or a double click on a collection, or on one of its fields. */
  onOpen(name: string, field?: string): void;
}

interface Drawn {
  diagram: Diagram;
  layout: Layout;
  hasFields: boolean;
}

/** The diagram with its layout. The one before stays until the next is laid out. */
function useDrawn(diagram: Diagram, hasFields: boolean): Drawn | undefined {
  const [cards, links, key] = useMemo(() => {
    const sized = diagram.cards.map(card => ({ name: card.name, ...sizeOf(card, { hasFields }) }));
    const linked = diagram.relations.map(linkOf);
    return [sized, linked, JSON.stringify([sized, linked])] as const;
  }, [diagram, hasFields]);
  const [laidOut, setLaidOut] = useState<{ key: string; layout: Layout }>();
  useEffect(() => {
    let isWanted = true;
    void layOut(cards, links, () => isWanted).then(layout => layout && isWanted && setLaidOut({ key, layout }));
    return () => {
      isWanted = false;
    };
  }, [key]);
  const drawn = useRef<Drawn | undefined>(undefined);
  if (laidOut?.key === key) drawn.current = { diagram, layout: laidOut.layout, hasFields };
  return drawn.current;
}

export function SchemaMap({ diagram, chosen, recordsOf, onChoose, onOpen }: Props) {
  const [wantsFields, setWantsFields] = useState<boolean>();
  const hasFields = wantsFields ?? (diagram.cards.length <= DETAILED.cardsMax && innerWidth >= DETAILED.widthMin);
  const drawn = useDrawn(diagram, hasFields);
  const viewport = useMemo(() => new Viewport(), []);
  const isFar = useComputed(() => viewport.scale.value < FAR_SCALE).value;
  const frame = useRef<HTMLDivElement>(null);
  const box = drawn?.layout.boxes.get(chosen ?? '');
  /** A card that was clicked stays under the pointer, for the second click of a double one. */
  const clicked = useRef<string | undefined>(undefined);
  useLayoutEffect(() => viewport.attach(frame.current as HTMLDivElement), []);
  useLayoutEffect(() => {
    if (drawn) viewport.setContent(drawn.layout);
  }, [drawn?.layout]);
  useLayoutEffect(() => {
    if (box && clicked.current !== chosen) viewport.reveal(box);
    clicked.current = undefined;
  }, [box]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (!drawn || event.ctrlKey || event.metaKey || event.altKey) return;
    const names = diagram.cards.map(card => card.name);
    const arrow = ARROWS[event.key];
    const act = {
      '+': () => viewport.zoom(ZOOM_STEP),
      '=': () => viewport.zoom(ZOOM_STEP),
      '-': () => viewport.zoom(1 / ZOOM_STEP),
      '0': () => viewport.fit(),
      Home: () => onChoose(names[0]),
      End: () => onChoose(names.at(-1)),
      Escape: () => onChoose(undefined),
      Enter: () => (chosen ? onOpen(chosen) : onChoose(names[0])),
    }[event.key];
    if (arrow && event.shiftKey) viewport.pan({ x: -arrow.x * PAN_PIXELS, y: -arrow.y * PAN_PIXELS });
    else if (arrow) onChoose(box ? (nextBox(drawn.layout.boxes, box, arrow) ?? chosen) : names[0]);
    else if (act) act();
    else return;
    event.preventDefault();
  };
  const dataOf = ({ target }: Event, name: string) =>
    (target as Element).closest(`[data-${name}]`)?.getAttribute(`data-${name}`) ?? undefined;
  return (
    <div class="map">
      <div
        ref={frame}
        class="map-frame"
        role="listbox"
        tabIndex={0}
        aria-label="Map of the schema"
        aria-description={KEYS}
        aria-busy={drawn?.diagram !== diagram}
        aria-activedescendant={box ? `map-${chosen}` : undefined}
        data-far={isFar ? '' : undefined}
        onKeyDown={onKeyDown}
        onClick={event => {
          const name = dataOf(event, 'collection');
          if (viewport.wasDragged || name === chosen) return;
          clicked.current = name;
          onChoose(name);
        }}
        onDblClick={event => {
          const name = dataOf(event, 'collection');
          if (name) onOpen(name, dataOf(event, 'field'));
        }}
      >
        <div class="map-plane">{drawn && <Plane drawn={drawn} chosen={chosen} recordsOf={recordsOf} />}</div>
      </div>
      <div class="map-foot">
        <Legend diagram={diagram} hasFields={hasFields} />
        <div class="map-tools" role="group" aria-label="View of the map">
          <label class="check">
            <input type="checkbox" checked={hasFields} onChange={() => setWantsFields(!hasFields)} /> Fields
          </label>
          <button
            type="button"
            class="ghost icon"
            data-repeats
            aria-label="Zoom out"
            onClick={() => viewport.zoom(1 / ZOOM_STEP)}
          >
            −
          </button>
          <button
            type="button"
            class="ghost icon"
            data-repeats
            aria-label="Zoom in"
            onClick={() => viewport.zoom(ZOOM_STEP)}
          >
            +
          </button>
          <button type="button" class="ghost" title={KEYS} onClick={() => viewport.fit()}>
            Fit
          </button>
        </div>
      </div>
    </div>
  );
}

function Plane({ drawn, chosen, recordsOf }: { drawn: Drawn } & Pick<Props, 'chosen' | 'recordsOf'>) {
  const { diagram, layout, hasFields } = drawn;
  const cards = new Map(diagram.cards.map(card => [card.name, card]));
  const related = new Map(diagram.cards.map(card => [card.name, new Set<string>()]));
  for (const [left, right] of diagram.relations.map(linkOf)) {
    related.get(left)?.add(right);
    related.get(right)?.add(left);
  }
  const offsetOf = ({ collection, field }: End) => offsetIn(cards.get(collection), hasFields ? field : undefined);
  return (
    <>
      <Lines relations={diagram.relations} layout={layout} chosen={chosen} offsetOf={offsetOf} />
      {[...layout.boxes].map(([name, box]) => (
        <CardView
          key={name}
          card={cards.get(name) as Card}
          box={box}
          records={recordsOf(cards.get(name) as Card)}
          related={[...(related.get(name) ?? [])].join(', ')}
          hasFields={hasFields}
          focus={name === chosen ? 'chosen' : related.get(name)?.has(chosen ?? '') ? 'near' : undefined}
        />
      ))}
    </>
  );
}

function Legend({ diagram, hasFields }: { diagram: Diagram; hasFields: boolean }) {
  const isChanged = diagram.cards.some(card => card.cost);
  return (
    <ul class="map-legend" aria-label="Legend">
      {isChanged &&
        SAFETIES.map(safety => (
          <li key={safety} class={COSTS[safety].tone}>
            {COSTS[safety].sign} {COSTS[safety].name}
          </li>
        ))}
      {hasFields && <li data-role="unique">unique</li>}
      {hasFields && <li data-role="index">index</li>}
      {hasFields && diagram.cards.some(card => card.encrypted.size > 0) && (
        <li>
          <Lock /> <span aria-hidden="true">encrypted</span>
        </li>
      )}
      {diagram.relations.length > 0 && (
        <li>
          <svg width="30" height="12" aria-hidden="true">
            <path d="M0 6H30M6 2v8M30 1L20 6L30 11" />
          </svg>
          one to many
        </li>
      )}
    </ul>
  );
}
