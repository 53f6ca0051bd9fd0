//! The map of the schema and its forms, and the way from a dropped file to its records. The tests share one page, and
//! each goes on where the one before it ended.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { holdResponse, IS_LONG, open, Server, shot } from './stage.mjs';

const PEOPLE = 'Full Name,Born,Visits\n<b>Ann</b>,3/4/1990,3\nBob,5/6/1985,12\n';

/** Drops a file on the window, as from a file manager. */
async function drop(page, name, text) {
  const dataTransfer = await page.evaluateHandle(
    ([file, content]) => {
      const transfer = new DataTransfer();
      transfer.items.add(new File([content], file));
      return transfer;
    },
    [name, text],
  );
  await page.locator('main').dispatchEvent('drop', { dataTransfer });
}

for (const [scheme, width] of IS_LONG
  ? [
      ['dark', 1440],
      ['light', 1024],
    ]
  : [['dark', 1440]]) {
  describe(`map, ${scheme}`, () => {
    let server;
    let watched;
    let page;
    before(async () => {
      server = await new Server().start();
      watched = await open(await browser(), server, { hash: '#/data', scheme, width });
      ({ page } = watched);
    });
    after(async () => {
      await closePages();
      await server?.remove();
    });

    const button = name => page.getByRole('button', { name, exact: true });
    const input = label => page.getByRole('dialog').getByLabel(label, { exact: true });
    const card = name => page.getByRole('listbox', { name: 'Map of the schema' }).getByRole('option', { name });
    const field = name => page.getByRole('list', { name: 'Fields' }).getByRole('button', { name });
    const applied = async () => (await server.admin('{ schema { sdl version } }')).schema;
    const inspect = async what => {
      await shot(page, `map-${what.replaceAll(' ', '-')}-${scheme}`);
      await watched.accessible(what);
    };
    const writeDraft = async () => {
      await button('Write to the draft').click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    };

    test('a file that is dropped on an empty database is proposed, applied, imported and shown', async () => {
      await button('Choose a file').waitFor();
      await inspect('empty database');
      await drop(page, 'people.csv', PEOPLE);
      await card(/^Person, 2 to import.* new, change: safe$/).waitFor();
      assert.equal(await card(/^Artist/).count(), 0, 'the example gives way');
      await inspect('proposed');
      await page.getByRole('button', { name: /^Month first/ }).press('Enter');
      await page
        .getByRole('button', { name: /^Change Month first/ })
        .and(page.locator(':focus'))
        .press('Enter');
      await page
        .getByRole('button', { name: /^Day first/ })
        .and(page.locator(':focus'))
        .press('Enter');
      await card(/^Person/)
        .getByText('Date!')
        .waitFor();
      await card(/^Person/)
        .getByText('visits')
        .dblclick();
      await input('Name').fill('calls');
      await writeDraft();
      assert.equal((await applied()).version, 0, 'nothing is written before Apply');
      await button('Apply v1 and import').click();
      await page.getByRole('gridcell', { name: '<b>Ann</b>' }).waitFor();
      assert.deepEqual((await server.data('{ people { nodes { fullName born calls } } }')).people.nodes, [
        { fullName: '<b>Ann</b>', born: '1990-04-03', calls: 3 },
        { fullName: 'Bob', born: '1985-06-05', calls: 12 },
      ]);
      assert.doesNotMatch((await applied()).sdl, /--date-order|@column/);
      await watched.clean();
    });

    test('forms write a collection, a relation and a rule, and keep the comments', async () => {
      const commented = `# Ours.\n${(await applied()).sdl.replace('born: Date!', 'born:  Date!  # checked')}`;
      await server.apply(commented);
      await page.getByRole('link', { name: 'Schema', exact: true }).click();
      await page.getByText('version 2 is live').waitFor();
      await button('New collection').click();
      await input('Name').fill('Person');
      await button('Write to the draft').click();
      await page.locator('[aria-invalid]:focus').waitFor();
      await page.getByText('Person exists already.').waitFor();
      await input('Name').fill('Pet');
      await input('Name of field 2').fill('age');
      await input('Type of field 2').selectOption('Int');
      await page.getByRole('region', { name: 'SDL' }).getByText('age: Int').waitFor();
      await writeDraft();

      await button('Add a field').click();
      await input('Name').fill('owner');
      await input('Type').selectOption('Person');
      await input('Inverse field in Person').fill('pets');
      await input('When the Person is deleted').selectOption('SET_NULL');
      await input('Required').check();
      await button('Write to the draft').click();
      await page
        .getByRole('list', { name: 'Consequences' })
        .getByText('Pet.owner is required and cannot become null')
        .waitFor();
      await inspect('field form');
      await input('Required').uncheck();
      await writeDraft();

      await button('Add a rule').click();
      await input('Roles').fill('public');
      await input('Where').fill('{ age: { gte: 1 }');
      await page.getByText('Expected Name, found <EOF>.').waitFor();
      await inspect('rule form');
      await input('Where').fill('{ age: { gte: 1 } }');
      await writeDraft();
      await card(/^Pet, history, 1 rule, new, change: access, related to Person$/).waitFor();
      await button('Apply v3').click();
      await page.getByText('version 3 is live', { exact: true }).waitFor();
      const pet = `
type Pet @collection @history(retain: "P30D")
  @access(to: [READ], role: "public", where: { age: { gte: 1 } }) {
  id: ID!
  name: String!
  age: Int
  owner: Person @relation(inverse: "pets", onDelete: SET_NULL)
}
`;
      assert.equal(
        (await applied()).sdl,
        commented.replace('\n}', '\n  pets: [Pet!]! @relation(inverse: "owner")\n}') + pet,
      );
      // The first rule creates the admin key, so the server rejects a request that was already sent without it.
      await watched.clean('401');
      watched.wrong.length = 0;
    });

    test('the map is walked, zoomed and moved by keyboard and mouse, and marks what a change costs', async () => {
      const map = page.getByRole('listbox', { name: 'Map of the schema' });
      const person = card(/^Person, 2 records/);
      await map.press('ArrowLeft');
      await person.and(page.locator('[aria-selected=true]')).waitFor();
      assert.equal(await page.locator('.map-lines path').count(), 1);
      const fitted = await person.boundingBox();
      await map.press('-');
      const small = await person.boundingBox();
      assert.ok(small.width < fitted.width);
      await page.mouse.move(small.x, small.y - 40);
      await page.mouse.down();
      await page.mouse.move(small.x + 60, small.y - 40);
      await page.mouse.up();
      assert.equal(Math.round((await person.boundingBox()).x - small.x), 60);
      await map.press('0');
      assert.equal((await person.boundingBox()).width, fitted.width);
      await map.press('Enter');
      await page.locator('h2:focus', { hasText: 'Person' }).waitFor();

      await field(/^calls/).press('Enter');
      await input('Required').uncheck();
      await writeDraft();
      await page.getByRole('list', { name: 'Changes' }).getByText('✗ breaking for clients').waitFor();
      await page.getByText('No data is lost').waitFor();
      await card(/^Person.*change: breaking/)
        .locator('[data-field=calls][data-tone=bad]')
        .waitFor();
      assert.equal(await page.getByRole('alert').getByText('is live').count(), 0, 'that was said of another text');
      await inspect('costs');
      await button('Discard').click();
      await watched.clean();
    });

    test('a file with the name of a collection can go into it, and its lists are split', async () => {
      await page.getByRole('searchbox', { name: 'Find a collection or field' }).fill('age');
      await page.keyboard.press('Enter');
      await button('Add a field').click();
      await input('Name').fill('toys');
      await input('List').check();
      await writeDraft();
      // The apply ends only once the page has the new API. An import that begins earlier must stay open.
      const api = await holdResponse(page, '/schema.graphql', /^/);
      await button('Apply v4').click();
      await page.getByText('version 4 is live', { exact: true }).waitFor();
      await drop(page, 'pets.csv', 'name,toys\nRex,"ball,rope"\n');
      await button('Import into Pet').click();
      await page.getByRole('dialog').getByText('pets.csv', { exact: true }).waitFor();
      api.release();
      await page.getByText('Applying', { exact: true }).waitFor({ state: 'detached' });
      await button('At commas').click();
      await page.getByRole('cell', { name: '["ball","rope"]' }).waitFor();
      await page.getByRole('dialog').getByRole('button', { name: 'Import', exact: true }).click();
      await page.getByRole('gridcell', { name: 'Rex', exact: true }).waitFor();
      assert.deepEqual((await server.data('{ pets { nodes { toys } } }')).pets.nodes, [{ toys: ['ball', 'rope'] }]);
      await watched.clean();
    });

    test('a file that waits is offered for import when the response to its apply is lost', async () => {
      await page.evaluate(() => location.assign('#/schema'));
      await button('From a file').waitFor();
      await drop(page, 'shops.csv', 'name\nCorner\n');
      await page.route('**/admin/graphql', async route => {
        if (!route.request().postData().includes('applySchema')) return route.fallback();
        await route.fetch();
        await route.abort();
      });
      await button('Apply v5 and import').click();
      await button('Import now').click();
      await page.getByRole('gridcell', { name: 'Corner', exact: true }).waitFor();
    });

    test('the form of a field states the defaults and the deletes that the server has', async () => {
      await page.unroute('**/admin/graphql');
      const types = `
type Owner @collection { id: ID! name: String! @unique
  badge: Badge @relation(inverse: "owner")
  desk: Desk @relation(inverse: "owner")
  ends: DateTime! @default(now: true, plus: "P7D") }
type Badge @collection { id: ID! owner: Owner! @relation(inverse: "badge") }
type Desk @collection { id: ID! owner: Owner @relation(inverse: "desk", holdsReference: true, onDelete: SET_NULL)
  code: String @default(sql: "upper('a')") }`;
      await server.apply((await applied()).sdl + types);
      const { version } = await applied();
      const inForm = async (type, name, read) => {
        await page.evaluate(to => location.assign(to), `#/schema/${type}`);
        await field(new RegExp(`^${name} `)).click();
        const found = await read();
        await button('Cancel').click();
        return found;
      };
      const preset = () => input('Default').inputValue();
      assert.equal(await inForm('Owner', 'ends', preset), 'now + P7D');
      assert.equal(await inForm('Desk', 'code', preset), `sql: "upper('a')"`);
      const onDelete = () => input('When the Owner is deleted').inputValue();
      assert.equal(await inForm('Desk', 'owner', onDelete), 'SET_NULL');
      assert.equal(await inForm('Owner', 'desk', onDelete), 'SET_NULL');

      await field(/^badge /).click();
      await input('When the Owner is deleted').selectOption({ label: 'Delete its Badge records too' });
      await writeDraft();
      await button(`Apply v${version + 1}`).click();
      await page.getByText(`version ${version + 1} is live`, { exact: true }).waitFor();
      await server.data('mutation { createOwner(data: { name: "Ann", badge: { create: {} } }) { __typename } }');
      await server.data('mutation { deleteOwner(by: { name: "Ann" }) { __typename } }');
      assert.equal((await server.data('{ badges { totalCount } }')).badges.totalCount, 0);
    });
  });
}
