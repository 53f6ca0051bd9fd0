//! What the map shows of a draft: a card for each collection and a line for each relation, with what their changes cost.
//! What the draft removes is still shown, and marked, unless something else takes its name.

import type { Change, Safety } from '../../../api/admin';
import { encryptedFields } from '../../data/rules';
import { costsOf, worst } from '../cost';
import { sourceOf } from '../forms/splice';
import {
  appliedField,
  appliedType,
  collectionsIn,
  type DeclaredField,
  type DeclaredType,
  directiveOf,
  fieldIn,
  inverseOf,
  type Outline,
  rulesOf,
} from '../outline';

export interface Marked {
  cost?: Safety;
  state?: 'added' | 'removed';
}

export interface Row extends Marked {
  name: string;
  /** As it is written: `[String!]!`. */
  type: string;
  role?: 'computed' | 'relation' | 'unique' | 'index';
}

export interface Card extends Marked {
  name: string;
  /** The name under which its records are counted. */
  appliedName?: string;
  rows: Row[];
  /** The names of its encrypted fields. */
  encrypted: ReadonlySet<string>;
  history: boolean;
  rules: number;
}

export interface End {
  collection: string;
  field?: string;
  /** Whether a record of the other end can have several of this end. */
  many: boolean;
}

/** `from` holds the reference. Of many to many, it is the side that is declared last. */
export interface Relation extends Marked {
  from: End;
  to: End;
}

export interface Diagram {
  cards: Card[];
  relations: Relation[];
}

export function diagramOf(draft: Outline, applied: Outline | undefined, changes: readonly Change[]): Diagram {
  const costs = costsOf(changes);
  // A change of an enum or an embedded type shows at the fields that have it.
  const typeCosts = costsOf(changes.map(one => ({ ...one, coordinate: one.coordinate.split('.')[0] as string })));
  const kept = new Set<DeclaredType | undefined>();
  const cards = collectionsIn(draft).map((type): Card => {
    const before = appliedType(applied, type);
    kept.add(before);
    const removed = new Set(before?.fields.filter(one => !fieldIn(type, one.name)));
    const rows = type.fields.map((field): Row => {
      const old = appliedField(before, field);
      if (old) removed.delete(old);
      if (!before) return rowOf(draft, field);
      // The server reports an index at its collection.
      const isEdited = old && sourceOf(old.node) !== sourceOf(field.node);
      const own = costs.get(`${type.name}.${field.name}`) ?? (isEdited ? costs.get(type.name) : undefined);
      const inherited = draft.types.get(field.type)?.isCollection ? undefined : typeCosts.get(field.type);
      return { ...rowOf(draft, field), cost: worst([own, inherited]), state: old ? undefined : 'added' };
    });
    for (const field of removed)
      rows.push({
        ...rowOf(applied as Outline, field),
        cost: costs.get(`${type.name}.${field.name}`),
        state: 'removed',
      });
    const cost = worst([typeCosts.get(type.name), ...rows.map(row => row.cost)]);
    return { ...cardOf(draft, type, rows), cost, appliedName: before?.name, state: before ? undefined : 'added' };
  });
  for (const type of applied ? collectionsIn(applied) : []) {
    if (kept.has(type) || draft.types.get(type.name)?.isCollection) continue;
    const rows = type.fields.map(field => rowOf(applied as Outline, field));
    cards.push({
      ...cardOf(applied as Outline, type, rows),
      cost: costs.get(type.name),
      appliedName: type.name,
      state: 'removed',
    });
  }
  return { cards, relations: markedRelations(cards, draft, applied) };
}

function cardOf(outline: Outline, type: DeclaredType, rows: Row[]): Card {
  return {
    name: type.name,
    // Every collection has it.
    rows: rows.filter(row => row.name !== 'id'),
    encrypted: encryptedFields(outline.sdl, type.name),
    history: directiveOf(type, 'history') !== undefined,
    rules: [type, ...type.fields].flatMap(rulesOf).length,
  };
}

function rowOf(outline: Outline, field: DeclaredField): Row {
  const key = (['unique', 'index'] as const).find(name => directiveOf(field, name));
  const words = directiveOf(field, 'search') && 'index';
  const relation = outline.types.get(field.type)?.isCollection ? 'relation' : undefined;
  const role = directiveOf(field, 'computed') ? (key ?? words ?? 'computed') : (relation ?? key ?? words);
  return { name: field.name, type: sourceOf(field.node.type), role };
}

/** The relations of the draft, and those of the applied schema that it removes. */
function markedRelations(cards: readonly Card[], draft: Outline, applied: Outline | undefined): Relation[] {
  const byName = new Map(cards.map(card => [card.name, card]));
  const marksOf = ({ from, to }: Relation): Marked[] =>
    [from, to].flatMap(({ collection, field }) => {
      const card = byName.get(collection);
      return (card?.state ? card : card?.rows.find(row => row.name === field)) ?? [];
    });
  const costOf = (relation: Relation) => worst(marksOf(relation).map(mark => mark.cost));
  const present = relationsOf(draft).map(one => ({ ...one, cost: costOf(one) }));
  const removed = (applied ? relationsOf(applied) : [])
    .filter(one => byName.has(one.from.collection) && byName.has(one.to.collection))
    .filter(one => marksOf(one).some(mark => mark.state === 'removed'))
    .map((one): Relation => ({ ...one, cost: costOf(one), state: 'removed' }));
  return [...present, ...removed];
}

export function relationsOf(outline: Outline): Relation[] {
  const seen = new Set<DeclaredField | undefined>();
  return collectionsIn(outline).flatMap(type =>
    type.fields.flatMap((field): Relation[] => {
      const target = outline.types.get(field.type);
      // A computed relation follows the lines of others.
      if (!target || seen.has(field) || directiveOf(field, 'computed')) return [];
      const inverse = inverseOf(outline, type.name, field);
      seen.add(inverse);
      const here = { collection: type.name, field: field.name, many: inverse?.list ?? !directiveOf(field, 'unique') };
      if (!target.isCollection)
        return referencesIn(outline, target).map(to => ({ from: here, to: { ...to, many: to.many || field.list } }));
      const there = { collection: target.name, field: inverse?.name, many: field.list };
      return [field.list && inverse ? { from: there, to: here } : { from: here, to: there }];
    }),
  );
}

/** The collections that an embedded type refers to. A draft may nest types in a circle. */
function referencesIn(outline: Outline, embedded: DeclaredType): End[] {
  const types = new Set([embedded]);
  const ends: End[] = [];
  for (const type of types) {
    for (const field of type.fields) {
      const inner = outline.types.get(field.type);
      if (inner?.isCollection) ends.push({ collection: inner.name, many: field.list });
      else if (inner) types.add(inner);
    }
  }
  return ends;
}

/** A card has room for so many rows; the last one then counts the rest. */
const ROWS_MAX = 16;

/** The rows that a card shows, in their order: changes and relations are left out last. */
export function shownRows({ rows }: Card): Row[] {
  if (rows.length <= ROWS_MAX) return rows;
  const rank = (row: Row) => (row.state || row.cost ? 0 : row.role === 'relation' ? 1 : 2);
  const shown = new Set(rows.toSorted((a, b) => rank(a) - rank(b)).slice(0, ROWS_MAX - 1));
  return rows.filter(row => shown.has(row));
}
