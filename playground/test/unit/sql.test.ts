//! Tables outside `public`: how they are written, listed and completed.

import { CompletionContext, type CompletionSource } from '@codemirror/autocomplete';
import { EditorState } from '@codemirror/state';
import { expect, test } from 'vitest';
import type { SqlTable } from '../../src/api/sql';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import { sqlLanguage } from '../../src/editor/sql';
import { requestOf } from '../../src/pages/app/request';
import { sql } from '../../src/pages/app/statement';
import { bySchema, tableLabel, tableName } from '../../src/pages/sql/names';
import sdl from './shop.api.graphql?raw';

function table(schema: string, name: string, column: string): SqlTable {
  const traits = { type: 'text', nullable: false, hidden: false, isQueryable: true, isOrdered: true };
  return { schema, name, collection: 'Order', linkField: null, columns: [{ name: column, path: [column], ...traits }] };
}

const BILLED = table('billing', 'orders', 'amount');
const TABLES = [BILLED, table('public', 'orders', 'title'), table('My.App', 'user', 'login')];

/** The schemas, tables and columns that are offered at `|`. */
async function offered(text: string): Promise<string[]> {
  const at = text.indexOf('|');
  const state = EditorState.create({ doc: text.replace('|', ''), extensions: sqlLanguage(TABLES) });
  const sources = state.languageDataAt<CompletionSource>('autocomplete', at);
  const results = await Promise.all(sources.map(source => source(new CompletionContext(state, at, true))));
  const known = TABLES.flatMap(one => [one.schema, one.name, ...one.columns.map(column => column.name)]);
  const options = results.flatMap(result => result?.options ?? []);
  return options.flatMap(({ label }) => (known.includes(label) ? [label] : [])).sort();
}

test('a table outside public is qualified, and listed with its schema', () => {
  expect(TABLES.map(tableName)).toEqual(['billing.orders', 'orders', '"My.App"."user"']);
  expect(bySchema(TABLES).map(tableLabel)).toEqual(['orders', 'billing.orders', 'My.App.user']);
});

test('a snippet names the schema', () => {
  const schema = buildSchema(parseSdl(sdl));
  const request = requestOf({
    url: 'http://h',
    query: '{ orders { totalCount } }',
    variables: '',
    headers: {},
    schema,
  });
  const api = { schema, collections: collectionsOf(schema), tables: [BILLED], inverses: new Map() };
  expect(sql(request, api).code).toContain('FROM billing.orders;');
});

test('completion keeps tables of the same name apart', async () => {
  const top = ['My.App', 'billing', 'orders', 'public'];
  expect(await offered('SELECT * FROM |')).toEqual(top);
  expect(await offered('SELECT * FROM billing.|')).toEqual(['orders']);
  expect(await offered('SELECT * FROM "My.App".|')).toEqual(['user']);
  expect(await offered('SELECT o.| FROM billing.orders o')).toEqual(['amount']);
  expect(await offered('SELECT orders.| FROM orders')).toEqual(['title']);
  expect(await offered('SELECT | FROM billing.orders')).toEqual([...top, 'amount'].sort());
  expect(await offered('SELECT | FROM public.orders')).toEqual([...top, 'title'].sort());
});
