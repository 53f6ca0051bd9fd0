//! Where the cards of the map stand. Related collections form a group, which dagre lays out; groups are packed into rows.
//! dagre's time grows faster than its graph, so a large group is split, and the browser gets its turn between groups.

import { Graph, layout as layOutGraph } from '@dagrejs/dagre';

export interface Point {
  x: number;
  y: number;
}

export interface Size {
  width: number;
  height: number;
}

export interface Box extends Point, Size {}

export interface Sized extends Size {
  name: string;
}

/** The first stands left of the second, where no circle prevents it. */
export type Link = readonly [string, string];

export interface Layout extends Size {
  boxes: Map<string, Box>;
  /** By `keyOf` a link within a group: the middles of the gaps that it passes through in other columns. */
  routes: Map<string, Point[]>;
}

export const keyOf = ([left, right]: Link): string => `${left} ${right}`;

/** Up to this size related collections stay in one group. */
const GROUP_MAX = 30;
/** The size of the parts of a larger one. */
const PART_SIZE = 14;
const GAP = { column: 76, row: 30, group: 56 };
/** The shape of the whole, as that of a screen. */
const ASPECT = 1.5;

/** Undefined once `isWanted` says no. */
export async function layOut(
  cards: readonly Sized[],
  links: readonly Link[],
  isWanted: () => boolean,
): Promise<Layout | undefined> {
  const byName = new Map(cards.map(card => [card.name, card]));
  const parts: Layout[] = [];
  for (const names of groupsOf([...byName.keys()], links)) {
    if (names.length > 1 && parts.length > 0) await new Promise(resolve => setTimeout(resolve));
    if (!isWanted()) return undefined;
    parts.push(
      layOutGroup(
        names.map(name => byName.get(name) as Sized),
        links,
      ),
    );
  }
  return packed(parts);
}

/** The largest first. */
export function groupsOf(names: readonly string[], links: readonly Link[]): string[][] {
  const neighbours = new Map(names.map(name => [name, new Set<string>()]));
  for (const [left, right] of links) {
    neighbours.get(left)?.add(right);
    neighbours.get(right)?.add(left);
  }
  const free = new Set(names);
  /** Adds the free neighbour with the most links into the group, again and again. */
  const grow = (seed: string, size: number): Set<string> => {
    const group = new Set<string>();
    const linksInto = new Map([[seed, 0]]);
    while (linksInto.size > 0 && group.size < size) {
      const [next] = [...linksInto].reduce((best, one) => (one[1] > best[1] ? one : best));
      linksInto.delete(next);
      group.add(next);
      for (const name of neighbours.get(next) ?? []) {
        if (free.has(name) && !group.has(name)) linksInto.set(name, (linksInto.get(name) ?? 0) + 1);
      }
    }
    return group;
  };
  const groups: string[][] = [];
  for (const seed of names) {
    if (!free.has(seed)) continue;
    const whole = grow(seed, GROUP_MAX + 1);
    const group = whole.size > GROUP_MAX ? grow(seed, PART_SIZE) : whole;
    for (const name of group) free.delete(name);
    groups.push(names.filter(name => group.has(name)));
  }
  return groups.toSorted((a, b) => b.length - a.length);
}

function layOutGroup(cards: readonly Sized[], links: readonly Link[]): Layout {
  const [only] = cards;
  if (only && cards.length === 1) {
    const { name, width, height } = only;
    return { width, height, boxes: new Map([[name, { x: 0, y: 0, width, height }]]), routes: new Map() };
  }
  const graph = new Graph();
  graph.setGraph({ rankdir: 'LR', ranksep: GAP.column, nodesep: GAP.row, edgesep: GAP.row / 2 });
  for (const { name, width, height } of cards) graph.setNode(nodeOf(name), { width, height });
  const inner = links.filter(link => link[0] !== link[1] && link.every(name => graph.hasNode(nodeOf(name))));
  for (const [left, right] of inner) graph.setEdge(nodeOf(left), nodeOf(right), {});
  layOutGraph(graph);
  const boxes = cards.map(({ name, width, height }): [string, Box] => {
    const { x, y } = graph.node(nodeOf(name)) as Point;
    return [name, { x: x - width / 2, y: y - height / 2, width, height }];
  });
  // dagre gives both ends, and a point in each gap between columns and in each column in turn.
  const routes = inner.map((link): [string, Point[]] => {
    const { points } = graph.edge(nodeOf(link[0]), nodeOf(link[1])) as { points: Point[] };
    return [keyOf(link), points.slice(1, -1).filter((_, at) => at % 2 === 1)];
  });
  const { width, height } = graph.graph() as Size;
  return { width, height, boxes: new Map(boxes), routes: new Map(routes) };
}

/** dagre keeps nodes in plain objects, where a collection called `constructor` would be found before it is added. */
const nodeOf = (name: string) => `type ${name}`;

function packed(parts: readonly Layout[]): Layout {
  const area = parts.reduce((sum, part) => sum + (part.width + GAP.group) * (part.height + GAP.group), 0);
  const widthMax = Math.max(Math.sqrt(area * ASPECT) * 1.2, ...parts.map(part => part.width));
  const whole: Layout = { width: 0, height: 0, boxes: new Map(), routes: new Map() };
  const corner = { x: 0, y: 0 };
  for (const part of parts) {
    if (corner.x > 0 && corner.x + part.width > widthMax) Object.assign(corner, { x: 0, y: whole.height + GAP.group });
    const moved = <T extends Point>(point: T): T => ({ ...point, x: point.x + corner.x, y: point.y + corner.y });
    for (const [name, box] of part.boxes) whole.boxes.set(name, moved(box));
    for (const [key, points] of part.routes) whole.routes.set(key, points.map(moved));
    whole.width = Math.max(whole.width, corner.x + part.width);
    whole.height = Math.max(whole.height, corner.y + part.height);
    corner.x += part.width + GAP.group;
  }
  return whole;
}

/** The box that an arrow key leads to: the nearest in its direction, where straight ahead counts as nearer. */
export function nextBox(boxes: ReadonlyMap<string, Box>, from: Box, direction: Point): string | undefined {
  let best: { name: string; distance: number } | undefined;
  for (const [name, box] of boxes) {
    const x = box.x + box.width / 2 - from.x - from.width / 2;
    const y = box.y + box.height / 2 - from.y - from.height / 2;
    const ahead = x * direction.x + y * direction.y;
    const distance = ahead + 2 * Math.abs(x * direction.y + y * direction.x);
    if (ahead > 1 && (!best || distance < best.distance)) best = { name, distance };
  }
  return best?.name;
}
