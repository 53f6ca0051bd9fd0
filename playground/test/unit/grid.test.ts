//! What the grid computes: filters from chips, ranges of live rows, and cells on the clipboard.

import { parse, validate } from 'graphql';
import { expect, test } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection, Input } from '../../src/collection';
import { microsOf, timeText } from '../../src/moment';
import { declared } from '../../src/pages/data/browse';
import { type Clause, clausesOf, whereOf } from '../../src/pages/data/clauses';
import { readTable, type Table, writeTable } from '../../src/pages/data/clipboard';
import {
  type Condition,
  conditionOf,
  exampleOf,
  filterOf,
  operandOf,
  subjectsOf,
} from '../../src/pages/data/conditions';
import { pasted, tellPasted } from '../../src/pages/data/paste';
import { rangeAfter, rangeOf, variablesOf, withPage, withValues } from '../../src/pages/data/range';
import { pageQuery, rangeOperation } from '../../src/pages/data/read';
import { cellOf } from '../../src/pages/data/typing';
import { read } from '../../src/pages/data/values';
import { viewOf } from '../../src/pages/data/view';
import * as server from '../../src/state/server';
import sdl from './shop.api.graphql?raw';

const schema = buildSchema(parseSdl(sdl));
const collections = collectionsOf(schema);
const product = collections.find(one => one.name === 'Product') as Collection;
server.schema.value = schema;
server.collections.value = collections;
declared.value = shop;

const faultsOf = (collection: Collection, filter: string) =>
  validate(schema, parse(pageQuery(collection, 'id', { filter })));

test('every condition that is offered is a filter that the schema takes, and is read back from it', () => {
  const texts: Record<string, string> = {
    Boolean: 'true',
    Date: '2026-01-31',
    DateTime: '2026-01-31T09:00:00Z',
    JSON: '"a"',
    String: 'a"\\ }',
  };
  for (const collection of collections) {
    const subjects = subjectsOf(collection);
    const conditions = subjects.flatMap(subject =>
      subject.operators.map(operator => {
        const { type, values } = operandOf({ subject, operator });
        return { subject, operator, text: operator.flag === undefined ? (values[0] ?? texts[type] ?? '1') : '' };
      }),
    );
    const clauses = clausesOf(`{ and: [${conditions.map(filterOf).join(' ')}] }`) as Clause[];
    expect(faultsOf(collection, whereOf(clauses))).toEqual([]);
    const told = (one?: (typeof conditions)[number]) => `${one?.subject.path} ${one?.operator.label} ${one?.text}`;
    expect(clauses.map(clause => told(conditionOf(clause, subjects)))).toEqual(conditions.map(told));
    expect(faultsOf(collection, exampleOf(subjects))).toEqual([]);
  }
});

test('a time is edited in the form that the grid shows, and is read back as the same moment', () => {
  const input = collections.find(one => one.name === 'Order')?.update.find(one => one.name === 'placedAt') as Input;
  expect(cellOf(input, '2026-01-31T09:00:00Z').text).toBe(timeText('2026-01-31T09:00:00Z'));
  for (const moment of ['2026-01-31T09:00:00Z', '2026-10-25T01:30:10.12Z', '2026-07-01T23:59:59.000001Z'])
    expect(microsOf(read(input, cellOf(input, moment).text) as string)).toBe(microsOf(moment));
});

test('a search narrows a filter, also one that has an or of its own', () => {
  const where = '{ or: [{ stock: { eq: 1 } }, { stock: { eq: 2 } }] }';
  const { filter } = viewOf(product, { where, search: 'fern' });
  expect(faultsOf(product, filter)).toEqual([]);
  expect(clausesOf(filter)?.map(one => one.name)).toEqual(['or', 'or']);
  expect(viewOf(product, { where: '{ stock: ', search: 'fern' }).filter).toBe('{ stock: ');
  expect(validate(schema, parse(`query ${rangeOperation(product, 'id', { filter }, true)}`))).toEqual([]);
});

const page = (ids: string, hasNextPage = false) => ({
  edges: [...ids].map(id => ({ cursor: `at ${id}`, node: { id } })),
  pageInfo: { hasNextPage },
});
const idsOf = ({ rows }: { rows: Record<string, unknown>[] }) => rows.map(row => row.id).join('');

test('a live range replaces its own rows only, and lists no record twice', () => {
  const listed = withPage(rangeAfter([], 6), page('abcdef', true));
  const range = rangeOf(listed, 2, 4);
  expect(variablesOf(range)).toMatchObject({ after: 'at b', before: 'at e' });
  expect(idsOf(withPage(range, page('xd')))).toBe('abxdef');
  expect(idsOf(withPage(range, page('facd')))).toBe('bfacde');
  expect(variablesOf(rangeOf(listed, -25, 99))).toMatchObject({ after: null, before: 'at f' });
  expect(variablesOf(rangeOf({ ...listed, more: false }, -25, 99)).before).toBeNull();
  const full = withPage({ ...range, first: 3, more: false }, page('xyz'));
  expect([idsOf(full), full.more]).toEqual(['abxyz', true]);
  expect(idsOf({ rows: withValues(listed.rows, page('xd')) })).toBe('abcdef');
});

test('cells come back from the clipboard as they were', () => {
  const cells = [null, '', 'a', '"123"', 'a\tb', 'a\r\nb', '{"a":"b"}', '=1+1', "'=1", "'a", '-5', '-a', '"'];
  for (const one of cells) {
    expect(readTable(writeTable([[one]]))).toEqual([[one]]);
    for (const other of cells) {
      const table = [
        [one, other],
        [other, one],
      ];
      expect(readTable(writeTable(table))).toEqual(table);
    }
  }
  expect(writeTable([['=1+1', '-5', '@a']])).toBe("'=1+1\t-5\t'@a");
  expect(readTable('"123"\t5" pot\r\n"a\nb"\t\r\n')).toEqual([
    ['"123"', '5" pot'],
    ['a\nb', null],
  ]);
});

const rows = ['a', 'b'].map(id => ({
  id,
  title: id,
  description: '',
  price: '1.00',
  stock: 1,
  _meta: { version: '1' },
}));
const paste = (names: string[], table: Table, height = 1) =>
  pasted(
    {
      refresh: async some => some,
      collection: product,
      rows,
      fields: names.flatMap(name => product.fields.find(one => one.name === name) ?? []),
      height,
      width: 1,
      more: false,
    },
    table,
  );

test('a paste checks every cell, keeps the text of a wrong one, and says what it left out', async () => {
  const result = await paste(
    ['id', 'description', 'price', 'stock'],
    [
      ['a', null, '2.50', '1'],
      ['x', 'new', '1.00', '1,200'],
    ],
  );
  expect(result.edits.map(edit => edit.data)).toEqual([{ price: '2.50' }, { description: 'new' }]);
  expect(result.edits[1]?.typed?.stock?.text).toBe('1,200');
  expect(tellPasted(result)).toBe(
    'Pending: 2 changed records. Correct 1 invalid value before you commit. Skipped id, which cannot be written here.',
  );
  expect((await paste(['stock'], [['7']], 2)).edits.map(edit => edit.data)).toEqual([{ stock: 7 }, { stock: 7 }]);
  expect((await paste(['stock'], [['+1']])).edits[0]?.data).toEqual({});
  await expect(paste(['stock'], [['1', '2']])).rejects.toThrow('has 2 columns');
  await expect(paste(['stock'], Array(1_002).fill(['1']))).rejects.toThrow('at most 1,000');
});

test('lines under a header are new records, in which what is required must be given', async () => {
  const { edits } = await paste(
    ['stock'],
    [
      ['Title', 'sku'],
      ['Fern', 'F-1'],
    ],
  );
  expect(edits).toMatchObject([
    { kind: 'create', data: { title: 'Fern', sku: 'F-1' }, faults: { price: 'price is required.' } },
  ]);
  await expect(
    paste(
      ['stock'],
      [
        ['title', 'sku', 'colour'],
        ['a', 'b', 'c'],
      ],
    ),
  ).rejects.toThrow('no field "colour"');
});

test('a changed condition ignores case if it did before, until it gets another operator', () => {
  const changed = (where: string, label?: string) => {
    const condition = conditionOf(clausesOf(where)?.[0] as Clause, subjectsOf(product)) as Condition;
    const operator = condition.subject.operators.find(one => one.label === label) ?? condition.operator;
    return filterOf({ ...condition, operator, text: 'b' });
  };
  const anyCase = '{ title: { startsWith: "a", ignoreCase: true } }';
  expect(changed(anyCase)).toBe('{ title: { startsWith: "b", ignoreCase: true } }');
  expect(changed('{ title: { contains: "a" } }')).toBe('{ title: { contains: "b" } }');
  expect(changed(anyCase, '>')).toBe('{ title: { gt: "b" } }');
  expect(changed('{ title: { eq: "a" } }', 'contains')).toBe('{ title: { contains: "b", ignoreCase: true } }');
});
