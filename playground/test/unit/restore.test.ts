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
import { ExpiredVersion, restore } from '../../src/pages/data/history';
import { previewOf } from '../../src/pages/data/restore-preview';
import { restoreRulesOf } from '../../src/pages/data/rules';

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

function preview(changes: Partial<Parameters<typeof previewOf>[0]>, living: object | null = current) {
  const fields = previewOf({ collection, target, rules, ...changes }, { current: living, now: NOW, dangling: [] });
  return Object.fromEntries(fields.map(({ name, after, remark }) => [name, remark ?? after]));
}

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

test('the preview promises no old value for a stamp, nor for what is computed from one', () => {
  expect(preview({})).toEqual({
    name: 'old',
    label: 'old updatedAt',
    issuedAt: old.issuedAt,
    updatedAt: 'the time of the restore',
    seenAt: 'computed anew',
  });
  expect(preview({ target: { ...target, isInOldSchema: true } }).label).toBe('computed anew');
  expect(preview({}, { ...old, updatedAt: NOW, seenAt: NOW })).toEqual({});
  expect(preview({ prolongation: { field: 'issuedAt', value: current.issuedAt } })).not.toHaveProperty('issuedAt');
  expect(preview({ prolongation: { field: 'issuedAt', value: NOW } }).issuedAt).toBe(NOW);
});

test('without the declared schema, the preview promises nothing that the caller cannot write', () => {
  const undecided = 'decided by the server';
  expect(preview({ rules: undefined })).toMatchObject({ name: 'old', label: undecided, updatedAt: undecided });
  expect(preview({ rules: undefined }, null)).toMatchObject({ label: old.label, updatedAt: undecided });
});

test('after a refusal, a caller without the declared schema is offered the writable times that have passed', async () => {
  const message = 'This version of the Ticket has expired.';
  vi.stubGlobal('fetch', async () =>
    Response.json({ errors: [{ message, extensions: { code: 'PRECONDITION_FAILED' } }] }),
  );
  await expect(restore(collection, target)).rejects.toBeInstanceOf(ExpiredVersion);
  expect(possibleTtlsOf(collection, old, NOW)).toEqual([{ field: 'issuedAt', isNullable: false }]);
  for (const issuedAt of [null, '2200-01-01T00:00:00Z'])
    expect(possibleTtlsOf(collection, { issuedAt }, NOW)).toEqual([]);
});
