// An app on the generated types. `openapi.test.ts` generates `api.d.ts`, compiles this file and runs it.

import assert from 'node:assert/strict';
import createClient from 'openapi-fetch';
import type { components, paths } from './api.js';

const api = createClient<paths>({ baseUrl: process.argv[2] });
const ann: components['schemas']['CustomerCreate'] = {
  email: 'ann@example.com',
  name: 'Ann',
  address: { street: 'Main', city: 'Bonn' },
  orders: { create: [{ total: '10.50' }, { total: 200, status: 'PAID' }] },
};
const created = await api.POST('/rest/customers', { body: ann });
assert.ok(created.data && !Array.isArray(created.data), created.error?.detail);
const path = { id: created.data.id };

const query = { 'status.in': 'NEW,PAID', 'total.gte': '10', customer: path.id, orderBy: '-total', first: 1 };
const page = await api.GET('/rest/orders', { params: { query: { ...query, fields: 'total,customer.name' } } });
assert.deepEqual(
  page.data?.nodes.map(order => [order.total, order.customer?.name]),
  [['200', 'Ann']],
);
const after = page.data.pageInfo.endCursor ?? undefined;
assert.equal((await api.GET('/rest/orders', { params: { query: { ...query, after } } })).data?.nodes[0]?.total, '10.50');

const params = { path, header: { 'If-Match': created.response.headers.get('etag') ?? '' } };
const patched = await api.PATCH('/rest/customers/{id}', { params, body: { address: { street: null } } });
assert.deepEqual(patched.data?.address, { street: null, city: 'Bonn' });
const outdated = await api.PUT('/rest/customers/{id}', { params, body: { email: ann.email, name: 'Anna' } });
assert.deepEqual([outdated.error?.status, outdated.error?.code], [412, 'PRECONDITION_FAILED']);

// @ts-expect-error A required field is missing.
assert.equal((await api.POST('/rest/coupons', { body: {} })).error?.pointer, '/code');
// @ts-expect-error The enum has no such value.
assert.equal((await api.GET('/rest/orders', { params: { query: { status: 'LOST' } } })).error?.parameter, 'status');
// @ts-expect-error The collection offers no deletes.
assert.equal((await api.DELETE('/rest/events', {})).response.status, 405);

assert.equal((await api.DELETE('/rest/orders', { params: { query: { customer: path.id } } })).data?.affectedCount, 2);
assert.equal((await api.DELETE('/rest/customers/{id}', { params: { path } })).response.status, 204);
