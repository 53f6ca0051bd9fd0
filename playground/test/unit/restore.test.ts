//! What the restore dialog promises, and the new expiry of an expired version.

import { expect, test, vi } from 'vitest';
import type { Collection, Field, Input } from '../../src/collection';
import {
  canProlong,
  checkedProlongationOf,
  defaultChoiceOf,
  passedTtlOf,
  possibleTtlsOf,
} from '../../src/pages/data/expiry';
import { ExpiredVersion, restore, restoreMutationOf } from '../../src/pages/data/history';
import { oldFieldsOf, previewedFieldsOf } from '../../src/pages/data/restore-preview';
import { restoreRulesOf } from '../../src/pages/data/rules';
import type { Shown } from '../../src/pages/preview/shown';

const NOW = '2026-12-01T12:00:00Z';
const rulesOf = (ttl = 'field: "issuedAt", after: "PT1H"') =>
  restoreRulesOf(
    `type Ticket @collection @ttl(${ttl}) {
      name: String!
      label: String! @computed(expr: "name + ' updatedAt'")
      issuedAt: DateTime!
      updatedAt: DateTime! @updatedAt
      seenAt: DateTime @computed(expr: "coalesce(updatedAt, issuedAt)", stored: true)
    }`,
    'Ticket',
  );
const rules = rulesOf();
const ttl = { field: 'issuedAt', afterMillis: 3_600_000, isNullable: false };
const inputs = [{ name: 'name' }, { name: 'issuedAt', type: 'DateTime' }] as Input[];
const collection = {
  name: 'Ticket',
  fields: ['name', 'label', 'issuedAt', 'updatedAt', 'seenAt'].map(
    name => ({ name, kind: 'scalar', type: name.endsWith('At') ? 'DateTime' : 'String', required: true }) as Field,
  ),
  create: inputs,
  update: inputs,
  writes: { update: 'updateTicket', restore: 'restoreTickets' },
} as Collection;
const ticket = (name: string, time: string) => ({
  name,
  label: `${name} updatedAt`,
  issuedAt: time,
  updatedAt: time,
  seenAt: time,
});
const old = ticket('old', '2026-12-01T11:00:00Z');
const current = ticket('new', '2026-12-01T11:30:00.000001Z');
const target = { row: old, version: '1' };

test('a version has expired when its field plus `after` has passed, unless a write prolongs it', () => {
  expect(passedTtlOf(rules, old, NOW)).toEqual(ttl);
  expect(passedTtlOf(rules, current, NOW)).toBeUndefined();
  expect(passedTtlOf(rules, { issuedAt: null }, NOW)).toBeUndefined();
  expect(passedTtlOf(rulesOf('field: "issuedAt"'), current, NOW)?.afterMillis).toBe(0);
  for (const field of ['updatedAt', 'seenAt'])
    expect(passedTtlOf(rulesOf(`field: "${field}", after: "PT1S"`), old, NOW)).toBeUndefined();
  expect(rulesOf('field: "issuedAt", after: "P1W1DT1H1M1.5S"')?.ttl?.afterMillis).toBe(694_861_500);
  expect(canProlong(collection, { ...ttl, field: 'seenAt' })).toBe(false);
});

test('the new expiry is by default the current one, else never, else a lifetime from now', () => {
  const byDefault = (isNullable: boolean, living: object | null) =>
    checkedProlongationOf(ttl, defaultChoiceOf({ ...ttl, isNullable }, living, NOW), NOW).value;
  expect(byDefault(true, current)).toBe(current.issuedAt);
  expect(byDefault(true, { issuedAt: null })).toBeNull();
  expect(byDefault(true, null)).toBeNull();
  expect(byDefault(false, null)).toBe('2026-12-01T12:00:00.000000Z');
  expect(() => checkedProlongationOf(ttl, { text: NOW, isNever: false }, NOW)).toThrow('has passed');
  expect(() => checkedProlongationOf(ttl, { text: 'soon', isNever: false }, NOW)).toThrow('Enter the new expiry');
});

test('the comparison has the values and links of the preview, and promises none that is provisional', () => {
  const [before, after] = [current, { ...old, name: 'by a trigger', updatedAt: NOW, seenAt: NOW }];
  const change = {
    id: 't',
    kind: 'UPDATED',
    before,
    after,
    provisional: ['updatedAt', 'seenAt'],
    links: { tags: { added: ['a'], removed: [] } },
  };
  const preview = { changes: [change], names: new Map([['a', 'green']]) } as unknown as Shown;
  const fields = previewedFieldsOf(preview, { ...old, id: 't' });
  expect(Object.fromEntries(fields.map(({ name, after, remark }) => [name, remark ?? after]))).toEqual({
    name: 'by a trigger',
    label: 'old updatedAt',
    issuedAt: old.issuedAt,
    updatedAt: 'set by the commit',
    seenAt: 'set by the commit',
    tags: 'green',
  });
  expect(previewedFieldsOf(preview, { id: 'unchanged' })).toEqual([]);
});

test('a caller without previews gets the fields in which the old version differs', () => {
  expect(oldFieldsOf(collection, { name: 'old', label: current.label }, current)).toMatchObject([
    { name: 'name', before: 'new', after: 'old' },
  ]);
});

test('after a refusal, a caller without the declared schema is offered the writable times that have passed', async () => {
  const message = 'This version of the Ticket has expired.';
  vi.stubGlobal('fetch', async () =>
    Response.json({ errors: [{ message, extensions: { code: 'PRECONDITION_FAILED' } }] }),
  );
  await expect(restore(restoreMutationOf(collection, target))).rejects.toBeInstanceOf(ExpiredVersion);
  expect(possibleTtlsOf(collection, old, NOW)).toEqual([{ field: 'issuedAt', isNullable: false }]);
  for (const issuedAt of [null, '2200-01-01T00:00:00Z'])
    expect(possibleTtlsOf(collection, { issuedAt }, NOW)).toEqual([]);
});
