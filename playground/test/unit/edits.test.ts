//! Changes that wait for their commit: each happens once, whichever way it is sent and whatever becomes of the answer.

import { beforeEach, expect, test, vi } from 'vitest';
import { execute, type Operation } from '../../src/api/http';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection } from '../../src/collection';
import {
  commit,
  drop,
  dropForNow,
  edits,
  isUnknown,
  mutationOf,
  pack,
  put,
  refused,
  unpack,
} from '../../src/pages/data/edits';
import { sendShown } from '../../src/pages/data/shown-mutation';
import { schema } from '../../src/state/server';
import sdl from './shop.api.graphql?raw';

vi.mock('../../src/pages/data/unsaved', () => ({ takeUp() {} }));

schema.value = buildSchema(parseSdl(sdl));
const customer = collectionsOf(schema.value).find(one => one.name === 'Customer') as Collection;
const create = (id: string, name = 'Ada') => ({ kind: 'create', collection: customer, id, data: { name } }) as const;

let asked: string[] = [];
const answer = (body?: object) =>
  vi.stubGlobal('fetch', async (_: string, request: { body: string }) => {
    asked.push(request.body);
    if (!body) throw new TypeError('no network');
    return new Response(JSON.stringify(body));
  });

/** The pending changes as Query shows them. */
function shown() {
  const { query, variables } = mutationOf(edits.value);
  return { query, variables: JSON.stringify(variables, null, 2), operationName: 'Edit' };
}

const runShown = (operation: Operation, ids: string[] = []) => sendShown(operation, ids, execute);

beforeEach(() => {
  drop();
  asked = [];
});

test('a commit whose answer was lost is sent again as it was, and nothing comes between', async () => {
  put(create('new-1'));
  answer();
  expect(await commit()).toBe(false);
  expect([refused.value[0]?.message, isUnknown.value]).toEqual(['The server did not respond.', true]);
  expect(put(create('new-2'))).toContain('Commit again first');
  drop('new-1');
  expect(edits.value.length).toBe(1);
  answer({ data: {} });
  expect(await commit()).toBe(true);
  expect(asked[1]).toBe(asked[0]);
  expect(asked[0]).toContain('@idempotent');
  expect(edits.value).toEqual([]);
  expect(put(create('new-2'))).toBeUndefined();
});

test('what got no answer is settled by running its mutation elsewhere', async () => {
  put(create('new-1'));
  const operation = shown();
  answer();
  await commit();
  answer({ data: {} });
  await runShown(operation);
  expect(edits.value).toEqual([]);
  expect(put(create('new-2'))).toBeUndefined();
});

test('a commit that is under way when the page goes is in doubt on the next page', async () => {
  put(create('new-1'));
  answer({ data: {} });
  const committed = commit();
  const packed = pack() as string;
  await committed;

  unpack(packed, [customer]);
  expect(put(create('new-2'))).toContain('Commit again first');
  await commit();
  expect(asked[1]).toBe(asked[0]);
});

test('a retry that is rejected before it runs leaves the doubt, and one that has run ends it', async () => {
  put(create('new-1'));
  answer();
  await commit();
  answer({ errors: [{ message: 'Too many requests.', extensions: { code: 'RATE_LIMITED' } }] });
  await commit();
  expect(put(create('new-2'))).toContain('Commit again first');

  answer({ data: null, errors: [{ message: 'Taken.', path: ['e0'], extensions: { code: 'UNIQUE_VIOLATION' } }] });
  await commit();
  expect(put(create('new-2'))).toBeUndefined();
});

test('a commit is sent once, however often it is asked for', async () => {
  put(create('new-1'));
  answer({ data: {} });
  expect(await Promise.all([commit(), commit()])).toEqual([true, false]);
  expect(asked.length).toBe(1);
});

test('a shown mutation ends its changes, also with another layout, and another operation of its text does not', async () => {
  put(create('new-1'));
  const operation = shown();
  const query = `${operation.query.replaceAll('\n', ' ')} mutation Other { createCustomer }`;
  answer({ data: {} });
  await runShown({ ...operation, query, operationName: 'Other' });
  expect(edits.value).toEqual([create('new-1')]);
  await runShown({ ...operation, query });
  expect(edits.value).toEqual([]);
});

test('a shown mutation does not run while it differs from its pending changes', async () => {
  put(create('new-differing'));
  const operation = shown();
  answer({ data: {} });
  const edited = { ...operation, variables: operation.variables.replace('Ada', 'Grace') };
  await expect(runShown(edited)).rejects.toThrow('Not run');
  const unkeyed = { ...operation, query: operation.query.replace(/@idempotent\(.*?\)/, '') };
  await expect(runShown(unkeyed, ['new-differing'])).rejects.toThrow('Not run');
  put(create('new-differing', 'Grace'));
  await expect(runShown(operation)).rejects.toThrow('Not run');
  expect(asked).toEqual([]);

  await runShown({ ...unkeyed, query: unkeyed.query.replace('{', '@preview {') }, ['new-differing']);
  expect(edits.value).toEqual([create('new-differing', 'Grace')]);
  drop();
  await runShown(edited, ['new-differing']);
  expect(asked.length).toBe(2);
});

test('a shown mutation without a response leaves its changes in doubt, and a rejected one does not', async () => {
  put(create('new-1'));
  answer({ errors: [{ message: 'Too many requests.', extensions: { code: 'RATE_LIMITED' } }] });
  await runShown(shown());
  expect(isUnknown.value).toBe(false);

  answer();
  await expect(runShown(shown())).rejects.toThrow();
  expect(put(create('new-2'))).toContain('Commit again first');
});

test('other changes are another mutation', () => {
  put(create('new-1'));
  const first = mutationOf(edits.value).query;
  expect(mutationOf(edits.value).query).toBe(first);
  put(create('new-1', 'Grace'));
  expect(mutationOf(edits.value).query).not.toBe(first);
});

test('pending changes are taken up by another page, under the same key', async () => {
  put(create('new-1'));
  answer();
  await commit();
  const packed = pack() ?? '';
  drop();
  expect(pack()).toBeUndefined();
  expect(unpack(packed, [customer])).toBe(0);
  expect(put(create('new-2'))).toContain('Commit again first');
  answer({ data: {} });
  expect(await commit()).toBe(true);
  expect(asked[1]).toBe(asked[0]);
  expect(unpack(packed, [])).toBe(1);
  expect(edits.value).toEqual([]);
});

test('a refused commit says all that is wrong, each at its change and with its fields', async () => {
  put(create('new-1'));
  put(create('new-2'));
  const fault = (name: string) => ({
    message: 'Any wording.',
    extensions: {
      code: 'BAD_USER_INPUT',
      kind: 'INVALID_VARIABLE',
      variable: `data1.${name}`,
      problem: `is no ${name}.`,
      fields: [name],
    },
  });
  const taken = { message: 'This name is taken.', path: ['e0'], extensions: { code: 'UNIQUE_VIOLATION' } };
  answer({ errors: [fault('email'), fault('birthday'), taken] });
  expect(await commit()).toBe(false);
  expect(refused.value).toMatchObject([
    { at: 1, fields: ['email'], message: 'The value is no email.' },
    { at: 1, fields: ['birthday'], message: 'The value is no birthday.' },
    { at: 0, message: 'This name is taken.' },
  ]);
  drop('new-2');
  expect(refused.value).toEqual([]);
});

test('only the discarded changes come back, and none that was changed or saved since', async () => {
  const ids = () => edits.value.map(edit => edit.id);
  put(create('back-1'));
  put(create('back-2'));
  const back = dropForNow('back-1');
  put(create('back-2', 'Later'));
  expect(back()).toBeUndefined();
  expect(edits.value).toEqual([create('back-2', 'Later'), create('back-1')]);

  const afterCommit = dropForNow('back-1');
  answer({ data: {} });
  await commit();
  afterCommit();
  expect(ids()).toEqual(['back-1']);
  await commit();
  expect(back()).toContain('saved since');
  expect(ids()).toEqual([]);

  put(create('back-3'));
  answer();
  await commit();
  dropForNow()();
  expect(put(create('new-4')), 'what became of them is still not known').toContain('Commit again first');
});

test('a commit whose preview gets no response is not in doubt, because it was never sent', async () => {
  put(create('new-1'));
  answer();
  const approve = () => execute({ query: '{ __typename }' }).then(() => null);
  expect(await commit({ approve })).toBe(false);
  expect([asked.length, isUnknown.value]).toEqual([1, false]);
});
