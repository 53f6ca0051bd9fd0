//! What the map shows of a schema, and where.

import { expect, test } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import type { Change, Safety } from '../../src/api/admin';
import { affectsOnlyClients } from '../../src/pages/schema/cost';
import { type Card, diagramOf, relationsOf, shownRows } from '../../src/pages/schema/map/diagram';
import { type Box, type Layout, type Link, layOut, nextBox } from '../../src/pages/schema/map/layout';
import { type Outline, outlineOf } from '../../src/pages/schema/outline';

const read = (sdl: string) => outlineOf(sdl) as Outline;
const change = (coordinate: string, safety: Safety, description = ''): Change => ({
  coordinate,
  safety,
  description,
  successor: null,
  mayLoseData: false,
  forceCanDiscard: false,
});
const told = (sdl: string) =>
  relationsOf(read(sdl)).map(({ from, to }) =>
    [from, to].map(end => `${end.collection}.${end.field ?? ''}${end.many ? '*' : ''}`).join(' '),
  );

test('a relation is one line, from the side that holds the reference', () => {
  expect(told(shop)).toEqual([
    'Order.customer* Customer.orders',
    'Review.customer* Customer.reviews',
    'Category.parent* Category.children',
    'Product.categories* Category.products*',
    'OrderLine.product* Product.lines',
    'Review.product* Product.reviews',
    'OrderLine.order* Order.lines',
  ]);
  const oneSided = `type A @collection { b: B  part: Part } type Part { part: Part  owner: B }
    type B @collection { id: ID! } extend type B { as: [A!]! @relation(field: "b") }`;
  expect(told(oneSided)).toEqual(['A.b* B.as', 'A.part* B.']);
});

test('a change marks its field and its collection; what is removed stays, and what is renamed is there once', () => {
  const applied = read(`type A @collection { id: ID! kept: Int indexed: Int gone: Int old: Int b: B size: Size }
    type B @collection { id: ID! } type C @collection { id: ID! } enum Size { S }`);
  const draft =
    read(`type A @collection { id: ID! kept: Int indexed: Int @index new: Int @rename(from: "old") size: Size }
    type D @collection @rename(from: "C") { id: ID! } type E @collection { id: ID! } enum Size { S M }`);
  const { cards, relations } = diagramOf(draft, applied, [
    change('A', 'NEEDS_BACKFILL'),
    change('Size.M', 'SAFE'),
    change('E', 'SAFE'),
    ...['A.gone', 'A.new', 'A.b', 'B', 'D'].map(one => change(one, 'BREAKING')),
  ]);
  const marks = (all: readonly Pick<Card, 'name' | 'cost' | 'state'>[] = []) =>
    all.map(({ name, cost, state }) => [name, cost, state].filter(Boolean).join(' '));
  expect(marks(cards)).toEqual(['A BREAKING', 'D BREAKING', 'E SAFE added', 'B BREAKING removed']);
  expect(cards[1]?.appliedName).toBe('C');
  expect(marks(cards[0]?.rows)).toEqual([
    'kept',
    'indexed NEEDS_BACKFILL',
    'new BREAKING',
    'size SAFE',
    'gone BREAKING removed',
    'b BREAKING removed',
  ]);
  expect(relations).toMatchObject([{ state: 'removed', cost: 'BREAKING' }]);
});

test('of 500 fields a card shows the changed ones and the relations', () => {
  const fields = Array.from({ length: 500 }, (_, at) => `f${at}: Int`).join(' ');
  const sdl = `type A @collection { ${fields} a: A }`;
  const [card] = diagramOf(read(sdl), read(sdl), [change('A.f400', 'SAFE')]).cards;
  const names = shownRows(card as Card).map(row => row.name);
  expect(names).toHaveLength(15);
  expect(names.slice(-2)).toEqual(['f400', 'a']);
});

test('no cards of 200 overlap, and arrow keys reach each', async () => {
  const cards = Array.from({ length: 200 }, (_, at) => ({ name: `T${at}`, width: 200, height: 50 + (at % 7) * 40 }));
  const links = cards
    .slice(0, 180)
    .flatMap((_, at) => [at >> 2, (at * 37) % 180].map((other): Link => [`T${other}`, `T${at}`]));
  const { boxes, width, height } = (await layOut(cards, links, () => true)) as Layout;
  const all = [...boxes.values()];
  const overlap = (a: Box, b: Box) =>
    a !== b && a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
  expect(all).toHaveLength(200);
  expect(all.filter(a => all.some(b => overlap(a, b)))).toEqual([]);
  expect(Math.max(width / height, height / width)).toBeLessThan(3);
  const reached = new Set(['T0']);
  for (const name of reached) {
    for (const [x, y] of [
      [1, 0],
      [-1, 0],
      [0, 1],
      [0, -1],
    ] as const)
      reached.add(nextBox(boxes, boxes.get(name) as Box, { x, y }) ?? name);
  }
  expect(reached.size).toBe(200);
}, 60_000);

test('a breaking change is said to keep the data only if no change at its coordinate may lose any', () => {
  const renamed = change('A.b', 'BREAKING');
  const converted = { ...renamed, mayLoseData: true };
  expect(affectsOnlyClients(renamed, [renamed, { ...converted, coordinate: 'A.c' }])).toBe(true);
  expect(affectsOnlyClients(converted, [converted])).toBe(false);
  expect(affectsOnlyClients(renamed, [renamed, converted])).toBe(false);
});

test('a rename onto a name in use keeps what is renamed, unless the old name is only computed from the new one', () => {
  const rowsOf = ({ rows }: Card) => rows.map(({ name, state }) => [name, state].filter(Boolean).join(' '));
  const applied = read('type A @collection { id: ID! } type B @collection { id: ID! price: Float cents: Int }');
  const draft = read('type A @collection @rename(from: "B") { id: ID! price: Int @rename(from: "cents") }');
  const { cards } = diagramOf(draft, applied, []);
  expect(cards.map(card => [card.name, card.appliedName, card.state, rowsOf(card)])).toEqual([
    ['A', 'B', undefined, ['price']],
  ]);

  const aliased = read('type A @collection { id: ID! b: Int @rename(from: "a") a: Int @computed(expr: "b") }');
  expect(diagramOf(aliased, aliased, []).cards.map(rowsOf)).toEqual([['b', 'a']]);
});
