// Law: sending back the values that `request` returned changes nothing, and changing one of them changes no other.
// The program chooses the fields of an update, so this law is about their values. The export is the oracle.

import assert from 'node:assert/strict';
import type { Context, Database, Law, Random } from './property.js';
import { JSON_TYPE } from './scripted-proxy.js';

/** JSON texts of values. */
const SCALARS: Record<string, string[]> = {
  String: ['"🌱"', '"a\\":12345678901234567890,\\\\"', '""'],
  Float: ['0.30000000000000004', '1e300', '5e-324'],
  BigInt: ['"9223372036854775807"'],
  Decimal: ['"0.1234567890123456789012"', '"1.50"'],
  DateTime: ['"2026-02-03T04:05:06.000007Z"'],
  JSON: [
    '1',
    'true',
    '0.12345678901234567890123',
    '9007199254740993',
    '-123456789012345678901234',
    '"9007199254740993"',
  ],
};

interface Field {
  name: string;
  type: string;
  isList: boolean;
  members: Field[];
}

function drawFields(random: Random, owner: string, isNested: boolean): Field[] {
  return random.list(2 + random.below(4), index => {
    const [name, isList] = [`f${index}`, random.percent(30)];
    if (!isNested && random.percent(25)) {
      return { name, type: `${owner}E${index}`, isList, members: drawFields(random, owner, true) };
    }
    return { name, type: random.pick([...Object.keys(SCALARS), 'JSON', 'JSON', 'JSON']), isList, members: [] };
  });
}

function drawJson(random: Random, depth: number): string {
  if (depth === 2 || random.percent(30))
    return depth > 0 && random.percent(10) ? 'null' : random.pick(SCALARS.JSON ?? []);
  const values = random.list(random.below(4), () => drawJson(random, depth + 1));
  return random.percent(50) ? `[${values}]` : `{${values.map((value, index) => `"k${index}":${value}`)}}`;
}

function drawMembers(random: Random, fields: Field[]): string {
  const one = ({ type, members }: Field) => {
    if (members.length > 0) return `{${drawMembers(random, members)}}`;
    return type === 'JSON' ? drawJson(random, 0) : random.pick(SCALARS[type] ?? []);
  };
  const value = (field: Field) => (field.isList ? `[${random.list(random.below(3), () => one(field))}]` : one(field));
  return fields.map(field => `"${field.name}":${random.percent(10) ? 'null' : value(field)}`).join();
}

const declare = (fields: Field[]) => fields.map(({ name, type, isList }) => `${name}: ${isList ? `[${type}!]` : type}`);

const select = (fields: Field[]): string =>
  fields.map(({ name, members }) => (members.length > 0 ? `${name} { ${select(members)} }` : name)).join(' ');

async function checkCase({ random, client }: Context, { admin }: Database, fields: Field[], keys: string[]) {
  const body = `{"other":0,${drawMembers(random, fields)}}`;
  const created = await (
    await admin.fetch(`${admin.url}/rest/items`, { method: 'POST', headers: JSON_TYPE, body })
  ).json();
  const id = created.id ?? assert.fail(created.detail);
  const stored = async () => (await admin.fetch(`${admin.url}/admin/export?collection=Item`)).text();
  const before = await stored();

  const db = client.connect({ url: admin.url, token: random.pick(keys) });
  const read = `query ($id: ID!) { item(by: { id: $id }) { other ${select(fields)} } }`;
  const { item } = await db.request<{ item: { other: number } }>(read, { id });
  item.other = random.below(2);
  const write = 'mutation ($id: ID!, $item: ItemUpdate) { updateItem(by: { id: $id }, data: $item) { item { id } } }';
  await db.request(write, { id, item });
  assert.equal(await stored(), before.replace('"other":0', `"other":${item.other}`), `values have changed: ${body}`);
  await admin.fetch(`${admin.url}/rest/items/${id}`, { method: 'DELETE' });
}

export const writeBack: Law = {
  name: 'writing back what was read changes nothing',
  quickSeeds: 1,
  casesPerSeed: 6,
  plantedBugs: [
    {
      name: 'numbers are rounded to doubles',
      edit: ['json.js', '!LONG_NUMBER.test(text)', 'true'],
      failure: /values have changed/,
    },
  ],
  async run(context) {
    const fields = drawFields(context.random, 'Item', false);
    const embedded = fields.filter(field => field.members.length > 0);
    const db = await context.database(`
      type Item @collection @access(to: [READ, UPDATE], role: "app") { id: ID! other: Int! ${declare(fields)} }
      ${embedded.map(({ type, members }) => `type ${type} { ${declare(members)} }`).join(' ')}`);
    const keys = [await db.key('admin', 'admin'), await db.key('app', 'app')];
    for (let index = 0; index < this.casesPerSeed; index++) await checkCase(context, db, fields, keys);
  },
};
