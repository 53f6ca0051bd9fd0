//! The relations of the map, each from the row of its field to that of its inverse. A fork marks an end with many records.

import { COSTS } from '../cost';
import type { End, Relation } from './diagram';
import { type Box, keyOf, type Layout, type Link, type Point } from './layout';

/** How far a line leaves a card before it bends, and the length of a fork. */
const STUB = 12;
const FORK = 5;
const BEND_MIN = 28;

/** What is referred to stands left of what refers to it. */
export const linkOf = ({ from, to }: Relation): Link => [to.collection, from.collection];

interface Props {
  relations: readonly Relation[];
  layout: Layout;
  chosen?: string;
  /** How far below the top of its card an end is. */
  offsetOf(end: End): number;
}

export function Lines({ relations, layout, chosen, offsetOf }: Props) {
  const isNear = (relation: Relation) => linkOf(relation).includes(chosen ?? '');
  return (
    <svg class="map-lines" width={layout.width} height={layout.height} aria-hidden="true">
      {relations
        .toSorted((a, b) => Number(isNear(a)) - Number(isNear(b)))
        .map(relation => {
          const link = linkOf(relation);
          const key = `${keyOf(link)} ${relation.from.field} ${relation.state}`;
          return (
            <path
              key={key}
              d={pathOf(relation, layout, offsetOf)}
              data-near={chosen ? isNear(relation) : undefined}
              data-far={link[0] !== link[1] && !layout.routes.has(keyOf(link)) ? '' : undefined}
              data-tone={relation.cost && COSTS[relation.cost].tone}
              data-state={relation.state}
            />
          );
        })}
    </svg>
  );
}

/** A place on a line, and whether the line runs to the right (1) or to the left (-1) there. */
interface Stop extends Point {
  heading: number;
}

function pathOf(relation: Relation, { boxes, routes }: Layout, offsetOf: Props['offsetOf']): string {
  const [first, last] = [relation.to, relation.from];
  const [start, end] = [boxes.get(first.collection), boxes.get(last.collection)];
  if (!start || !end) return '';
  const heading = end.x + end.width <= start.x ? -1 : 1;
  // Between cards of one column, a line leaves and comes back on the right.
  const arrival = Math.abs(end.x - start.x) < start.width ? -1 : heading;
  const portOf = (box: Box, at: End, side: number): Stop => ({
    x: side > 0 ? box.x + box.width : box.x,
    y: box.y + offsetOf(at),
    heading: side,
  });
  const [from, to] = [portOf(start, first, heading), portOf(end, last, -arrival)];
  if (start === end && from.y === to.y) {
    from.y -= 2 * FORK;
    to.y += 2 * FORK;
  }
  let at: Stop = { ...from, x: from.x + heading * STUB };
  let path = `${tipOf(from, first)}${tipOf(to, last)}M${from.x} ${from.y}H${at.x}`;
  for (const { x, y } of routes.get(keyOf(linkOf(relation))) ?? []) {
    const half = (heading * start.width) / 2;
    path += `${curve(at, { x: x - half, y, heading })}H${x + half}`;
    at = { x: x + half, y, heading };
  }
  return `${path}${curve(at, { x: to.x - arrival * STUB, y: to.y, heading: arrival })}H${to.x}`;
}

function curve(from: Stop, to: Stop): string {
  const bend = Math.max(BEND_MIN, Math.abs(to.x - from.x) / 2);
  return `C${from.x + from.heading * bend} ${from.y} ${to.x - to.heading * bend} ${to.y} ${to.x} ${to.y}`;
}

function tipOf({ x, y, heading }: Stop, { many }: End): string {
  if (many) return `M${x} ${y - FORK}L${x + heading * (STUB - 2)} ${y}L${x} ${y + FORK}`;
  return `M${x + heading * (STUB / 2)} ${y - FORK + 1}v${2 * FORK - 2}`;
}
