//! Files into collections and back, in a real browser against the real server.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { closePages, handOver, takeOver } from './browser.mjs';
import { BINARY, Server, shot } from './stage.mjs';

const PEOPLE = `
type Person @collection {
  id: ID!
  email: Email! @unique
  name: String!
  born: Date
  balance: Decimal
  steps: BigInt
  notes: JSON
  secret: String @hidden
  active: Boolean @default(value: true)
  place: Place
  boss: Person @relation
  friends: [Tag!]! @relation(inverse: "people")
}
type Place { city: String zip: String code: String @hidden }
type Formula @collection {
  id: ID!
  slug: String! @unique
  text: String
  amount: Decimal
  count: Int
  data: JSON @default(value: 1)
}
type Tally @collection { id: ID! count: Int! }
type Lead @collection { id: ID! email: String @unique name: String! }
type Word @collection { id: ID! text: String! }
type Fee @collection { id: ID! amount: Int! note: String paid: Boolean @default(value: true) }
type Tag @collection { id: ID! slug: String! @unique people: [Person!]! @relation(inverse: "friends") }
`;

describe('files', () => {
  let server;
  before(async () => {
    server = await new Server(PEOPLE).start();
    await server.data('mutation { createTags(data: [{ slug: "a" }, { slug: "b" }]) { affectedCount } }');
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const show = async () => {
    const watched = await takeOver(server, '#/data/Person');
    await watched.page.getByRole('button', { name: 'Export' }).waitFor();
    return watched;
  };
  const choose = async (page, name, content) => {
    await page.locator('input[type=file]').setInputFiles({ name, mimeType: 'text/csv', buffer: Buffer.from(content) });
  };
  const previewed = (page, name) =>
    page.getByRole('region', { name: 'First rows' }).getByRole('cell', { name, exact: true }).first().waitFor();
  const submit = page => page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).click();
  const person = async (email, fields) =>
    (await server.data(`{ person(by: { email: "${email}" }) { ${fields} } }`)).person;

  test('letters and digits arrive as they are, what is open is asked, and nothing is imported twice', async () => {
    const watched = await show();
    const { page } = watched;
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    // As a spreadsheet on Windows saves it.
    const lines = ['E-Mail;NAME;born;Remarks', 'jose@example.com;José;3/4/2024;hi', 'eve@example.com;Eve;soon;'];
    await choose(page, 'people.csv', Buffer.from(`${lines.join('\r\n')}\r\n`, 'latin1'));
    await page.getByText('Is this right: jose@example.com;José;3/4/2024;hi?').waitFor();
    await watched.accessible('a question');
    await page.getByRole('button', { name: /^Western European/ }).click();
    await page.getByRole('button', { name: /^Day first/ }).click();
    await previewed(page, '2024-04-03');
    assert.equal(await page.getByLabel('Field for E-Mail').inputValue(), 'email');
    await page.getByText('Choose a field of Person for Remarks, or skip it.').waitFor();
    const button = page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true });
    assert.ok(await button.isDisabled(), 'no column is left out without a word');
    await shot(page, 'data-import-dark');
    await watched.accessible('a column that is no field');
    await page.getByRole('button', { name: 'Skip 1 column' }).click();
    await submit(page);
    await page.getByText('1 new record').waitFor();
    await page.getByText('Line 3, born').waitFor();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Download the rejected rows' }).click(),
    ]);
    assert.equal(download.suggestedFilename(), 'people.rejected.csv');
    const rejected = readFileSync(await download.path(), 'utf8');
    assert.match(
      rejected,
      /^\ufeffE-Mail;NAME;born;Remarks;Rejected because\r\neve@example.com;Eve;soon;;"born: .*"\r\n$/,
    );
    assert.deepEqual(await person('jose@example.com', 'name born'), { name: 'José', born: '2024-04-03' });

    await choose(page, 'people.csv', Buffer.from(lines.join('\n').replace('soon', '5/4/2024')));
    await page.getByRole('button', { name: /^Day first/ }).click();
    await page.getByLabel('Field for Remarks').selectOption('secret');
    await previewed(page, 'hi');
    await submit(page);
    await page.getByText('1 new record · 1 rejected').waitFor();
    assert.doesNotMatch(await page.getByRole('dialog').textContent(), /--on-conflict/);
    await page.getByLabel('If a record exists').selectOption('UPDATE');
    await submit(page);
    await page.getByText('0 new records · 1 updated').waitFor();

    const digits = '"balance":12345678901234567.89,"steps":9007199254740993,"notes":{"n":12345678901234567890}';
    await choose(page, 'digits.jsonl', `{"email":"n@example.com","name":"N",${digits}}\n`);
    await previewed(page, '{"n":12345678901234567890}');
    await submit(page);
    await page.getByText('1 new record').waitFor();
    const found = await person('n@example.com', 'balance steps');
    assert.deepEqual(found, { balance: '12345678901234567.89', steps: '9007199254740993' });
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();

    // Nor does a digit go when the value is changed by hand.
    await page.getByRole('gridcell', { name: '{"n":12345678901234567890}' }).dblclick();
    await page.locator('.cell textarea').fill('{"n":12345678901234567890,"m":1.10}');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Committed 1 change.').waitFor();
    await page.getByRole('gridcell', { name: '{"n":12345678901234567890,"m":1.10}' }).waitFor();
    await handOver(watched);
  });

  test('a renamed copy is recognised if only its last row has no key, and again after a correction', async () => {
    const watched = await takeOver(server, '#/data/Lead');
    const { page } = watched;
    const keyed = Array.from({ length: 10 }, (_, at) => `lead${at}@example.com,Lead\n`).join('');
    const text = `email,name\n${keyed},Caller\n`;
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    await choose(page, 'leads.csv', text);
    await submit(page);
    await page.getByText('11 new records').waitFor();

    await choose(page, 'leads (1).csv', text);
    await page.getByRole('button', { name: 'It is a copy of leads.csv' }).click();
    await submit(page);
    await page.getByText('0 new records · 11 already there').waitFor();

    await choose(page, 'leads (1).csv', `${text},Visitor\n`);
    await submit(page);
    await page.getByText('1 new record · 11 already there').waitFor();
    assert.equal((await server.data('{ leads { totalCount } }')).leads.totalCount, 12);
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    await handOver(watched);
  });

  test('rows without a key are imported once, also from a corrected, a renamed or a later file of the same name', async () => {
    const watched = await takeOver(server, '#/data/Tally');
    const { page } = watched;
    await page.getByRole('button', { name: 'Import', exact: true }).click();
    await choose(page, 'tally.csv', 'count\n1\nmany\n');
    await submit(page);
    await page.getByText('import the file again under the same name').waitFor();

    await choose(page, 'tally.csv', 'count\n1\n2\n');
    await submit(page);
    await page.getByText('1 new record · 1 already there').waitFor();
    assert.equal((await server.data('{ tallies { totalCount } }')).tallies.totalCount, 2);

    await choose(page, 'tally (1).csv', 'count\n1\n2\n3\n');
    await page.getByText('A renamed copy of an imported file adds its records a second time').waitFor();
    assert.ok(await page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).isDisabled());
    await shot(page, 'data-import-renamed');
    await watched.accessible('a file that may be a copy');
    await page.getByRole('button', { name: 'It is a copy of tally.csv' }).click();
    await submit(page);
    await page.getByText('1 new record · 2 already there').waitFor();

    await choose(page, 'tally.csv', 'count\n7\n8\nnine\n');
    await page.getByLabel('Rows that were imported from tally.csv').selectOption('Import again, as new records');
    await submit(page);
    await page.getByText('2 new records · 1 rejected').waitFor();
    await choose(page, 'tally.csv', 'count\n7\n8\n9\n');
    await submit(page);
    await page.getByText('1 new record · 2 already there').waitFor();
    assert.equal((await server.data('{ tallies { totalCount } }')).tallies.totalCount, 6);
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    await handOver(watched);
  });

  test('a file of records without a key has their ids, with a filter and without, so that they are known again', async () => {
    const ids = async () => (await server.data('{ fees { nodes { id } } }')).fees.nodes.map(({ id }) => id);
    await server.data('mutation { createFees(data: [{ amount: 1 }, { amount: 2 }, { amount: 2 }]) { affectedCount } }');
    const before = await ids();
    const filter = `?where=${encodeURIComponent('{ amount: { gte: 2 } }')}`;
    for (const [format, hash, records] of [
      ['csv', '', 3],
      ['jsonl', filter, 2],
      ['csv', filter, 2],
    ]) {
      const watched = await takeOver(server, `#/data/Fee${hash}`);
      const { page } = watched;
      await page.getByText(`${records} records`, { exact: true }).waitFor();
      await page.getByRole('button', { name: 'Export', exact: true }).click();
      await page.getByLabel('Format').selectOption(format);
      await page.getByLabel('With ids').uncheck();
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('dialog').getByRole('button', { name: 'Export', exact: true }).click(),
      ]);
      const text = readFileSync(await download.path(), 'utf8');
      await page.getByRole('button', { name: 'Close', exact: true }).click();
      await page.getByRole('button', { name: 'Import', exact: true }).click();
      await choose(page, `again.${format}`, text);
      await page.getByRole('heading', { name: 'Preview' }).waitFor();
      await submit(page);
      await page.getByText(`0 new records · ${records} already there`).waitFor();
      assert.deepEqual(await ids(), before);
      await handOver(watched);
    }
  });

  for (const format of ['jsonl', 'csv']) {
    test(`an export as ${format} is whole: it is imported back, with links, hidden fields and all digits`, async () => {
      await server.data(`mutation { deletePeople(where: { email: { isNull: false } }) { affectedCount }
        createPerson(data: { email: "ada@example.com", name: "Ada, \\"A\\"", place: { city: "London", code: "s3" }, steps: "9007199254740993",
          notes: "5", active: null, secret: "",
          friends: { connect: [{ slug: "a" }, { slug: "b" }] } }) { commit { version } }
        other: createPerson(data: { email: "bob@example.com", name: "Bob", boss: { connect: { email: "ada@example.com" } } }) { commit { version } } }`);
      const whole = async () => (await fetch(`${server.url}/admin/export?collection=Person`)).text();
      const before = await whole();
      const watched = await show();
      const { page } = watched;
      const save = async () => {
        await page.getByRole('button', { name: 'Export', exact: true }).click();
        await page.getByLabel('Format').selectOption(format);
        await page.getByLabel('With ids').uncheck();
        await page.getByLabel('All fields').check();
        const [download] = await Promise.all([
          page.waitForEvent('download'),
          page.getByRole('dialog').getByRole('button', { name: 'Export', exact: true }).click(),
        ]);
        await page.getByRole('button', { name: 'Close', exact: true }).click();
        return readFileSync(await download.path(), 'utf8');
      };
      const text = await save();
      const command = ['export', '--url', server.url, '--collection', 'Person', ...(format === 'csv' ? ['--csv'] : [])];
      assert.equal(text, execFileSync(BINARY, command, { encoding: 'utf8' }), 'as the command line writes it');
      await server.data('mutation { deletePeople(where: { email: { isNull: false } }) { affectedCount } }');
      await page.getByRole('button', { name: 'Import', exact: true }).click();
      await choose(page, `Person.${format}`, text);
      await previewed(page, 'null');
      await submit(page);
      await page.getByText('2 new records').waitFor();
      await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
      assert.deepEqual((await whole()).split('\n').sort(), before.split('\n').sort());

      await page.evaluate(() => {
        location.hash = `#/data/Person?where=${encodeURIComponent('{ name: { eq: "Bob" } }')}`;
      });
      await page.getByText('1 record', { exact: true }).waitFor();
      const filtered = await save();
      assert.ok(filtered.includes('bob@example.com') && !filtered.includes('London'), filtered);
      await handOver(watched);
    });
  }

  test('a download is for spreadsheets, where texts stay texts; the exact form is a second choice', async () => {
    const texts = ['=1+1', '@SUM(A1:A2)', '-5', "''+a", '\tb', "'plain", 'a=b'];
    const data = texts.map((text, at) => ({ slug: `é${at}`, text, amount: '-1.5', count: -2, data: null }));
    await server.data('mutation ($data: [FormulaCreate!]!) { createFormulas(data: $data) { affectedCount } }', {
      data,
    });
    const watched = await takeOver(server, '#/data/Formula');
    const { page } = watched;
    await page.getByRole('button', { name: 'Export', exact: true }).click();
    await page.getByLabel('With ids').uncheck();
    const save = async () => {
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('dialog').getByRole('button', { name: 'Export', exact: true }).click(),
      ]);
      assert.equal(download.suggestedFilename(), 'Formula.csv');
      const [head, ...rows] = readFileSync(await download.path(), 'utf8').split('\r\n');
      return [head, ...rows.sort()];
    };
    const head = 'slug,text,amount,count,data';
    const rowsOf = cells => ['', ...cells.map((text, at) => `é${at},${text},-1.5,-2,`)];
    const safe = ["'=1+1", "'@SUM(A1:A2)", "'-5", "'''+a", `"'\tb"`, "'plain", 'a=b'];
    assert.deepEqual(await save(), [`\ufeff${head}`, ...rowsOf(safe)]);
    await shot(page, 'data-export');
    await page.getByLabel('Format').selectOption('CSV for programs');
    assert.deepEqual(await save(), [head, ...rowsOf(texts.with(4, '"\tb"'))]);
    await handOver(watched);
  });

  test('an embedded value keeps its hidden members when the others are changed', async () => {
    await server.data(`mutation { deletePeople(where: { email: { isNull: false } }) { affectedCount }
      createPerson(data: { email: "ada@example.com", name: "Ada", place: { city: "London", zip: "N1", code: "s3" } }) { commit { version } } }`);
    const watched = await show();
    const { page } = watched;
    await page.getByRole('gridcell').first().getByRole('button').click();
    await page.getByLabel('place.city', { exact: true }).fill('York');
    await page.getByLabel('Set zip to null').click();
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText(/^Committed 1 change/).waitFor();
    const exported = await (await fetch(`${server.url}/admin/export?collection=Person`)).text();
    assert.deepEqual(JSON.parse(exported).place, { city: 'York', zip: null, code: 's3' });
    await handOver(watched);
  });

  test('a text keeps its lines when it is changed in its cell or form, and Enter in a record creates no other', async () => {
    await server.data('mutation { createWord(data: { text: "one\\ntwo" }) { commit { version } } }');
    const texts = async () => (await server.data('{ words { nodes { text } } }')).words.nodes.map(({ text }) => text);
    const watched = await takeOver(server, '#/data/Word');
    const { page } = watched;
    await page.getByRole('gridcell', { name: 'one two' }).dblclick();
    await page.keyboard.press('Control+End');
    await page.keyboard.type('!');
    await page.keyboard.press('Shift+Enter');
    await page.keyboard.type('three');
    await shot(page, 'data-cell-lines-dark');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.locator('.pending').waitFor({ state: 'detached' });
    assert.deepEqual(await texts(), ['one\ntwo!\nthree']);

    await page.getByRole('gridcell').first().getByRole('button').click();
    await page.getByLabel('text String').press('Control+End');
    await page.keyboard.type('?');
    await page.keyboard.press('Enter');
    await page.getByText('1 pending change').waitFor();
    await watched.accessible('a text of several lines');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.locator('.pending').waitFor({ state: 'detached' });
    assert.deepEqual(await texts(), ['one\ntwo!\nthree?']);
    await handOver(watched);
  });

  test('rows without a key are skipped when they come again, by whatever way, unless they are said to be new', async () => {
    const text = 'amount,note\n70,Coffee\n';
    const file = join(server.folder, 'today.csv');
    writeFileSync(file, text);
    execFileSync(BINARY, ['import', '--url', server.url, '--collection', 'Fee', file], { stdio: 'ignore' });
    const watched = await takeOver(server, '#/data/Fee');
    const { page } = watched;
    for (const [choice, outcome] of [
      ['Skip', '0 new records · 1 already there'],
      ['Import again, as new records', '1 new record'],
    ]) {
      await page.getByRole('button', { name: 'Import', exact: true }).click();
      await choose(page, 'today.csv', text);
      if (choice === 'Skip') await page.getByRole('button', { name: 'It is not a renamed copy' }).click();
      await page.getByLabel('Rows that were imported from today.csv before').selectOption(choice);
      await submit(page);
      await page.getByRole('dialog').getByText(outcome, { exact: true }).waitFor();
      await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    }
    const { fees } = await server.data('{ fees(where: { amount: { eq: 70 } }) { totalCount } }');
    assert.equal(fees.totalCount, 2);
    await handOver(watched);
  });
});
