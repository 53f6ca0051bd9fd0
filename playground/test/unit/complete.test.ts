//! What can stand at a place of an operation, and how it is written there.

import { CompletionContext } from '@codemirror/autocomplete';
import { EditorState, Transaction, type TransactionSpec } from '@codemirror/state';
import { expect, test, vi } from 'vitest';
import { buildSchema, parseSdl } from '../../src/catalog';
import sdl from './shop.api.graphql?raw';

vi.stubGlobal('document', { querySelector: () => null });
const { operationLanguage } = await import('../../src/editor/graphql');

const schema = buildSchema(parseSdl(sdl));

/** What is offered where `|` stands. */
function offered(text: string, explicit = true) {
  const at = text.indexOf('|');
  const extensions = [operationLanguage({ schema, onDocs: () => undefined })];
  const state = EditorState.create({ doc: text.replace('|', ''), extensions });
  const context = new CompletionContext(state, at, explicit);
  const sources = state.languageDataAt<(context: CompletionContext) => unknown>('autocomplete', at);
  const results = sources.map(source => source(context)) as ({ from: number; options: Offered[] } | null)[];
  return results.flatMap(result => result?.options.map(one => ({ ...one, from: result.from })) ?? []);
}

interface Offered {
  label: string;
  detail?: string;
  apply?: unknown;
}

const labels = (text: string, explicit = true) => offered(text, explicit).map(one => one.label);

test('what is typed of a word leaves out nothing: the editor narrows it', () => {
  const all = labels('{ | }', true).filter(label => label !== 'all fields');
  expect(all).toContain('customers');
  expect(labels('{ zzz| }')).toEqual(all);
  expect(offered('{ cust| }')[0]?.from).toBe(2);
});

test('without being asked it offers where a word or something else is begun, and nowhere else', () => {
  expect(labels('{| }', false)).toEqual([]);
  expect(labels('{ customers { nodes { id | } } }', false)).toEqual([]);
  expect(labels('{ | }', false)).toContain('customers');
  expect(labels('{ customers(|) }', false)).toContain('where');
  expect(labels('{ customers(orderBy: [{ name: | }]) }', false)).toContain('DESC');
  expect(labels('{ c| }', false)).toContain('customers');
});

test('arguments, input fields and values of enums are offered', () => {
  expect(labels('{ customers(fi|) { nodes { id } } }')).toContain('first');
  expect(labels('{ customers(where: { loy| }) { nodes { id } } }')).toContain('loyaltyPoints');
  expect(labels('{ customers(orderBy: [{ name: A| }]) { nodes { id } } }')).toContain('DESC');
});

test('a variable is written with one mark', () => {
  const text = (place: string) => `query Q($count: Int) { customers(first: ${place}) { nodes { id } } }`;
  const written = (place: string) =>
    offered(text(place))
      .filter(one => one.label === '$count')
      .map(one => one.apply);
  expect(written('|')).toEqual(['$count']);
  expect(written('$|')).toEqual(['count']);
  expect(written('$co|')).toEqual(['count']);
});

test('an argument is written with what belongs to it', () => {
  const state = (doc: string) => EditorState.create({ doc });
  const written = (text: string, label: string) => {
    const option = offered(text).find(one => one.label === label);
    const at = text.indexOf('|');
    let view = state(text.replace('|', ''));
    const target = {
      get state() {
        return view;
      },
      dispatch: (spec: TransactionSpec | Transaction) => {
        view = spec instanceof Transaction ? spec.state : view.update(spec).state;
      },
    };
    const apply = option?.apply as (view: unknown, completion: unknown, from: number, to: number) => void;
    apply(target, option, at, at);
    return `${view.sliceDoc(0, view.selection.main.head)}|${view.sliceDoc(view.selection.main.head)}`;
  };
  expect(written('{ customers(|) }', 'where')).toBe('{ customers(where: { | }) }');
  expect(written('{ customers(|) }', 'orderBy')).toBe('{ customers(orderBy: [{ | }]) }');
  expect(written('{ customers(|) }', 'first')).toBe('{ customers(first: |) }');
  expect(written('{ customers(where: { name: { | } }) }', 'eq')).toBe('{ customers(where: { name: { eq: "|" } }) }');
  expect(written('{ customers(where: { name: { | } }) }', 'in')).toBe('{ customers(where: { name: { in: [|] } }) }');
  expect(written('{ customers(|: 3) }', 'first')).toBe('{ customers(first|: 3) }');
});

test('all fields are offered where no word is begun', () => {
  expect(labels('{ customers(|) { nodes { id } } }')).not.toContain('all fields');
  expect(labels('{ customers(orderBy: [{ name: | }]) { nodes { id } } }')).not.toContain('all fields');
  expect(labels('{ customers { nodes { | } } }')).toContain('all fields');
  expect(labels('{ customers { nodes { n| } } }')).not.toContain('all fields');
});
