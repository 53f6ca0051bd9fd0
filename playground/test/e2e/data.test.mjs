//! The Data page in a real browser against the real server.

import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { browser, closePages, handOver, takeOver } from './browser.mjs';
import { open, SCHEMES, Server, SHOP, shot, shows, textOf, write } from './stage.mjs';

const CUSTOMERS = Array.from({ length: 130 }, (_, at) => ({
  email: `c${at}@example.com`,
  name: `Customer ${String(at).padStart(3, '0')}`,
  loyaltyPoints: at,
}));

describe('data', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(SHOP).start();
    await server.createCustomers(CUSTOMERS);
    chrome = await browser();
  });
  after(async () => {
    await closePages();
    await server?.remove();
  });

  const rows = page => page.locator('table[aria-label="Customer"] tbody tr:not(.spacer)');
  const show = async ({ hash = '#/data/Customer', scheme = 'dark' } = {}) => {
    const watched = await (scheme === 'dark' ? takeOver(server, hash) : open(chrome, server, { hash, scheme }));
    await rows(watched.page).first().waitFor();
    return watched;
  };
  /** Data shows the rows of a collection's last view until it has read the next. */
  const leave = async watched => {
    await watched.page.evaluate(() => location.assign('#/data/Review'));
    await watched.page.getByText('No reviews yet').waitFor();
    await handOver(watched);
  };
  const filter = async (page, text) => {
    await page.locator('.cm-content[aria-label="Filter"]').click();
    await page.keyboard.press('Control+a');
    await page.keyboard.press('Delete');
    await page.keyboard.insertText(text);
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: 'Filter', exact: true }).click();
  };

  test('a filter or a search that may hold an encrypted value stays out of the address', async context => {
    const clinic = new Server(`type Patient @collection { id: ID! name: String ssn: String @encrypted }
      type Visit @collection { id: ID! patient: Patient }`);
    clinic.options = ['--encryption-key-command', `echo ${'ab'.repeat(32)}`];
    await clinic.start();
    context.after(() => clinic.remove());
    await clinic.data(
      'mutation { createPatients(data: [{ name: "Ann", ssn: "x-17" }, { name: "Bob" }]) { __typename } }',
    );
    const watched = await open(await browser(), clinic, { hash: '#/data/Patient' });
    const { page } = watched;
    const addresses = [];
    page.on('framenavigated', frame => addresses.push(frame.url()));
    const bob = page.getByRole('gridcell', { name: 'Bob' });
    const filterBy = async text => {
      await write(page, 'Filter', text);
      await page.keyboard.press('Escape');
      await page.getByRole('button', { name: 'Filter', exact: true }).click();
    };
    await page.getByRole('img', { name: 'encrypted' }).waitFor();

    await filterBy('{ ssn: { eq: "x-17" } }');
    await bob.waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Use in my app' }).click();
    await page.getByRole('tab', { name: 'SQL' }).click();
    await page.getByRole('region', { name: 'Snippet' }).getByText("'x-17'").waitFor();
    assert.equal(await page.getByText('Open in the SQL console').count(), 0, 'the console stores its text');
    await page.keyboard.press('Escape');
    await page.getByRole('link', { name: 'Live' }).click();
    await page.goBack();
    await page.locator('.filter-chip', { hasText: 'x-17' }).waitFor();
    await page.reload();
    await page.getByText('These records are not filtered').waitFor();
    await bob.waitFor();

    await page.getByLabel('Search the records').fill('x-17');
    await bob.waitFor({ state: 'detached' });
    await page.getByRole('button', { name: 'Clear' }).click();
    await filterBy('{ name: { eq: "Ann" } }');
    await page.waitForURL(/where=.*Ann/);
    await page.getByRole('button', { name: 'Use in my app' }).click();
    await page.getByRole('tab', { name: 'SQL' }).click();
    await page.getByText('Open in the SQL console').click();
    await page.locator('.cm-content', { hasText: "'Ann'" }).waitFor();
    await page.evaluate(() => location.assign('#/data/Visit'));
    await page.getByPlaceholder('Search visits').waitFor();
    await filterBy('{ patient: { ssn: { eq: "x-17" } } }');
    await page.locator('.filter-chip', { hasText: 'x-17' }).waitFor();
    assert.doesNotMatch(addresses.join(), /x-17/);
    await watched.context.close();
  });

  test('encrypted fields have a lock, and their values stay out of the storage of the browser', async context => {
    const clinic = new Server(`type Home { street: String @encrypted town: String }
      type Patient @collection { id: ID! name: String ssn: String @encrypted home: Home
        loud: String @computed(expr: "upper(ssn)") town: String @computed(expr: "home.town") }
      type Visit @collection { id: ID! note: String patient: Patient }
      type Ward @collection @access(to: [READ, CREATE], role: "public") { id: ID! name: String }`);
    clinic.options = ['--encryption-key-command', `echo ${'ab'.repeat(32)}`];
    await clinic.start();
    await clinic.data('mutation { createPatient(data: { name: "Ann", ssn: "x-17" }) { __typename } }');
    const watched = await open(chrome, clinic, { hash: '#/data/Patient' });
    context.after(() => watched.context.close().then(() => clinic.remove()));
    const { page } = watched;
    await page.getByText('X-17', { exact: true }).waitFor();
    const locked = page.locator('th', { has: page.getByRole('img', { name: 'encrypted' }) });
    await locked.first().waitFor();
    assert.deepEqual(await locked.locator('.sort, .ellipsis').allTextContents(), ['ssn', 'home', 'loud']);
    const button = name => page.getByRole('button', { name, exact: true });
    const lock = page.getByRole('img', { name: 'encrypted' });
    const look = async name => {
      for (const colorScheme of SCHEMES) {
        await page.emulateMedia({ colorScheme });
        await shot(page, `${name}-${colorScheme}`);
        await watched.accessible(name);
      }
    };
    await page.locator('.grid tbody button.link').click();
    await page.locator('#field-ssn').waitFor();
    assert.deepEqual(await page.locator('.form label', { has: lock }).locator('.field').allTextContents(), [
      'ssn',
      'home',
    ]);
    await look('data-encrypted');
    await button('Erase…').click();
    await page.getByRole('heading', { name: 'Erase Patient Ann?' }).waitFor();
    await page.getByText('This cannot be undone.').waitFor();
    await look('data-erase');
    await button('Cancel').click();

    /** Reloads. Returns whether the browser asked first, and all that it has stored. */
    const reload = async () => {
      let asked = false;
      const accept = dialog => {
        asked = true;
        return dialog.accept();
      };
      page.on('dialog', accept);
      await page.reload();
      page.off('dialog', accept);
      const session = await page.evaluate(() => ({ ...sessionStorage }));
      return { asked, stored: JSON.stringify([session, await watched.context.storageState({ indexedDB: true })]) };
    };
    const forgets = async what => {
      const { asked, stored } = await reload();
      assert.ok(asked, what);
      assert.doesNotMatch(stored, /x-17|typed/i, what);
    };
    const draft = async (collection, field) => {
      await page.goto(`${clinic.url}/#/data/${collection}`);
      await button('New').click();
      await page.locator(`#field-${field}`).fill('typed');
    };
    await page.locator('#field-name').fill('typed');
    await button('Show mutation').click();
    await shows(page, 'Operation', 'updatePatient');
    await forgets('a pending change, and its mutation');
    await draft('Patient', 'ssn');
    await button('Add to pending changes').click();
    await button('Show mutation').click();
    await shows(page, 'Operation', 'createPatient');
    await page.locator('.cm-content[aria-label="Operation"]').click();
    await page.keyboard.press('Control+Home');
    await page.keyboard.type(' ');
    await page.keyboard.press('Control+Enter');
    await page.getByText('Committed 1 change from the Data page.').waitFor();
    await draft('Patient', 'ssn');
    await forgets('a new record, and a mutation that was run');
    await draft('Visit', 'note');
    await forgets('a record that refers to an encrypted one');
    await draft('Ward', 'name');
    await button('Add to pending changes').click();
    assert.equal((await reload()).asked, false);
    await button('Discard all').click();

    await page.goto(`${clinic.url}/#/schema`);
    const marked = page.locator('.map-rows > :has(.lock) > :first-child');
    await page.getByRole('option', { name: /^Patient.*encrypted: ssn, home, loud$/ }).waitFor();
    assert.deepEqual(await marked.allTextContents(), ['ssn', 'home', 'loud']);
    await look('map-encrypted');
    await page.locator('[data-collection="Ward"] [data-field="name"]').dblclick();
    const note = page.getByText('a lost key loses the whole collection');
    await page.getByRole('checkbox', { name: 'Encrypted' }).check();
    await note.waitFor();
    await look('field-encrypted');
    await page.getByRole('checkbox', { name: 'Encrypted' }).uncheck();
    await note.waitFor({ state: 'detached' });
    await watched.clean();

    await page.evaluate(() => sessionStorage.removeItem('credential.key'));
    await page.goto('about:blank');
    await draft('Ward', 'name');
    await page.getByRole('banner').getByRole('button', { name: 'Sign in' }).click();
    await page.getByText('Signing in reloads the page, and discards your uncommitted changes').waitFor();
    await button('Cancel').click();
    await forgets('a caller who cannot tell which fields are encrypted');
  });

  test('a collection opens with its first page, and the rest comes as it is scrolled to', async () => {
    const watched = await show();
    const { page } = watched;
    await page.getByText('First 50').waitFor();
    for (const shown of ['First 100', '130 records']) {
      await page.locator('.gridbox').evaluate(box => box.scrollTo(0, box.scrollHeight));
      await page.getByText(shown).waitFor();
    }
    assert.ok((await rows(page).count()) < 80, 'only rows in sight are drawn');
    await filter(page, '{ loyaltyPoints: { gte: 10 } }');
    await page.getByText('First 50').waitFor();
    await page.getByRole('button', { name: 'Count all' }).click();
    await page.getByText('120 in total').waitFor();
    await leave(watched);
  });

  test('a filter is completed and kept in the address; a scan is said, with the index that would help', async () => {
    const watched = await show();
    const { page } = watched;
    await page.locator('.cm-content[aria-label="Filter"]').click();
    await page.keyboard.insertText('{ loyaltyP');
    await page.keyboard.press('Control+Space');
    await page.locator('.cm-tooltip-autocomplete li', { hasText: 'loyaltyPoints' }).first().waitFor();
    await filter(page, '{ email: { eq: "c7@example.com" } }');
    await page.getByText('1 record', { exact: true }).waitFor();
    assert.match(page.url(), /where=/);
    assert.equal(await page.locator('.warn-note').count(), 0, 'an index serves it');
    await filter(page, '{ loyaltyPoints: { gte: 125 } }');
    await page.getByText('5 records').waitFor();
    await page.locator('.warn-note').waitFor();
    await page.reload();
    await page.getByText('5 records').waitFor();
    await filter(page, 'customer 12');
    await page.getByText('10 records').waitFor();
    assert.match(await page.locator('.cm-content[aria-label="Filter"]').innerText(), /name: .*"customer 12"/);
    // As it stands in an operation.
    await page.evaluate(() => navigator.clipboard.writeText('{\n  email: {\n    eq: "c7@example.com"\n  }\n}\n'));
    await page.locator('.cm-content[aria-label="Filter"]').click();
    await page.keyboard.press('Control+a');
    await page.keyboard.press('Control+v');
    await page.getByRole('button', { name: 'Filter', exact: true }).click();
    await page.getByText('1 record', { exact: true }).waitFor();
    await filter(page, '{ loyaltyPoints: ');
    await page.getByText('Invalid filter').waitFor();
    await page.getByRole('button', { name: 'Clear' }).click();
    await page.getByText('First 50').waitFor();
    await page.getByRole('button', { name: 'name', exact: true }).click();
    await page.getByRole('button', { name: 'name ↑' }).click();
    await page.getByRole('button', { name: 'name ↓' }).waitFor();
    await rows(page).first().getByText('Customer 129').waitFor();
    await filter(page, '{ loyaltyPoints: { gte: 125 } }');
    await page.getByRole('button', { name: /Add index on/ }).click();
    await page.getByRole('list', { name: 'Changes' }).getByText('in background').waitFor();
    await page.getByRole('button', { name: 'Discard' }).click();
    await leave(watched);
  });

  test('records are changed, created and deleted in one transaction, after their diff was seen', async () => {
    const watched = await show({
      hash: `#/data/Customer?where=${encodeURIComponent('{ email: { eq: "c1@example.com" } }')}`,
    });
    const { page } = watched;
    await rows(page).first().getByRole('button').first().click();
    await page.getByLabel('name String').fill('Ada');
    await page.getByLabel('loyaltyPoints Int').fill('77');
    await page.getByText('1 pending change').waitFor();
    await page.getByRole('button', { name: 'New', exact: true }).click();
    await page.getByLabel('email Email!').fill('new@example.com');
    await page.getByLabel('name String!').fill('Newcomer');
    await page.getByLabel('birthday Date').fill('2');
    await page.getByLabel('birthday Date').fill('');
    await page.getByRole('button', { name: 'Add to pending changes' }).click();
    await page.getByText('2 pending changes').waitFor();
    await shot(page, 'data-pending-dark');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Committed 2 changes.').waitFor();
    const found = await server.data(
      '{ a: customer(by: { email: "c1@example.com" }) { name loyaltyPoints } b: customer(by: { email: "new@example.com" }) { name birthday } }',
    );
    assert.deepEqual(found, { a: { name: 'Ada', loyaltyPoints: 77 }, b: { name: 'Newcomer', birthday: null } });

    await rows(page).first().getByRole('button').first().click();
    await page.getByRole('button', { name: 'Delete', exact: true }).click();
    await page.getByRole('dialog').getByText('No other records change with it.').waitFor();
    await page.getByRole('dialog').getByRole('button', { name: 'Delete on next commit' }).click();
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText(/^Committed 1 change/).waitFor();
    assert.equal((await server.data('{ customer(by: { email: "c1@example.com" }) { id } }')).customer, null);
    await leave(watched);
  });

  test('changes whose mutation is run in Query happen once, also when they are committed after it', async () => {
    const watched = await show();
    const { page } = watched;
    const count = async () =>
      (await server.data('{ customers(where: { name: { eq: "Only once" } }) { totalCount } }')).customers.totalCount;
    const add = async email => {
      await page.getByRole('button', { name: 'New', exact: true }).click();
      await page.getByLabel('email Email!').fill(email);
      await page.getByLabel('name String!').fill('Only once');
      await page.getByRole('button', { name: 'Add to pending changes' }).click();
    };
    await add('once@example.com');
    await page.getByRole('button', { name: 'Show mutation' }).click();
    await shows(page, 'Operation', 'mutation Edit');
    await page.getByRole('button', { name: /^Run mutation/ }).click();
    await page.getByText(/^Committed 1 change/).waitFor();
    assert.equal(await count(), 1);
    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await rows(page).first().waitFor();
    assert.equal(await page.getByRole('button', { name: /^Commit/ }).count(), 0, 'nothing is pending');

    // The other way round: what was committed here is run there, from the tab that still shows it.
    await add('twice@example.com');
    await page.getByRole('button', { name: 'Show mutation' }).click();
    await shows(page, 'Operation', 'mutation Edit');
    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByRole('button', { name: /^Commit/ }).waitFor({ state: 'detached' });
    await page.getByRole('link', { name: 'Query' }).click();
    await page.getByRole('button', { name: /^Run mutation/ }).click();
    await page.getByText('its new records may be saved already').waitFor();
    await page.getByRole('button', { name: /^Run mutation/ }).click();
    await page.locator('.status .ok').waitFor();
    assert.equal(await count(), 2);
    await leave(watched);
  });

  test('a shown mutation runs only as its pending changes are, also after a reload', async () => {
    const watched = await show();
    const { page } = watched;
    const button = name => page.getByRole('button', { name });
    const visit = name => page.getByRole('link', { name, exact: true }).click();
    const stored = async () =>
      (await server.data('{ customer(by: { email: "shown@example.com" }) { name } }')).customer;
    await button(/^New$/).click();
    await page.getByLabel('email Email!').fill('shown@example.com');
    await page.getByLabel('name String!').fill('First');
    await button('Add to pending changes').click();
    await button('Show mutation').click();
    await shows(page, 'Operation', 'mutation Edit');

    await visit('Data');
    await button(/^create Customer/).click();
    await page.getByLabel('name String!').fill('Corrected');
    await visit('Query');
    await button(/^Run mutation/).click();
    await page.getByText(/^Not run: this mutation differs/).waitFor();
    assert.equal(await stored(), null);

    await visit('Data');
    await button('Show mutation').click();
    await shows(page, 'Variables', 'Corrected');
    await write(page, 'Variables', (await textOf(page, 'Variables')).replace('Corrected', 'Edited'));
    await write(page, 'Operation', (await textOf(page, 'Operation')).replace(/@idempotent\(.*?\)/, ''));
    await page.reload();
    await shows(page, 'Variables', 'Edited');
    await button(/^Run mutation/).click();
    await page.getByText(/^Not run: this mutation differs/).waitFor();
    assert.equal(await stored(), null);

    await visit('Data');
    await button(/^create Customer.*Corrected/).waitFor();
    await button('Discard all').click();
    await visit('Query');
    await button(/^Run mutation/).click();
    await page.locator('.status .ok').waitFor();
    assert.deepEqual(await stored(), { name: 'Edited' });
    await visit('Data');
    await server.data('mutation { deleteCustomer(by: { email: "shown@example.com" }) { __typename } }');
    await leave(watched);
  });

  test('two people who edit one record are told of each other, and nothing is overwritten', async () => {
    const watched = await show({
      hash: `#/data/Customer?where=${encodeURIComponent('{ email: { eq: "c2@example.com" } }')}`,
    });
    const { page } = watched;
    await rows(page).first().getByRole('button').first().click();
    await page.getByLabel('name String').fill('Mine');
    await server.data(
      'mutation { updateCustomer(by: { email: "c2@example.com" }, data: { name: "Theirs" }) { commit { version } } }',
    );
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText('Nothing was saved. Choose between your changes and theirs').waitFor();
    await page.locator('.conflict').getByText('name Customer 002 → Theirs').waitFor();
    assert.equal((await server.data('{ customer(by: { email: "c2@example.com" }) { name } }')).customer.name, 'Theirs');
    await page.getByRole('button', { name: 'Keep theirs' }).click();
    await rows(page).first().getByText('Theirs').waitFor();
    await leave(watched);
  });

  for (const colorScheme of SCHEMES) {
    test(`a finger changes cells and a form, and commits, ${colorScheme}`, async () => {
      const email = `c${colorScheme === 'dark' ? 8 : 9}@example.com`;
      const context = await chrome.newContext({
        colorScheme,
        viewport: { width: 390, height: 844 },
        hasTouch: true,
        isMobile: true,
      });
      const watched = await open(chrome, server, {
        hash: `#/data/Customer?where=${encodeURIComponent(`{ email: { eq: "${email}" } }`)}`,
        context,
      });
      const { page } = watched;
      const stored = async () =>
        (await server.data(`{ customer(by: { email: "${email}" }) { name status } }`)).customer;
      const tapTwice = async name => {
        const cell = page.getByRole('gridcell', { name, exact: true });
        await cell.tap();
        await page.waitForFunction(() => document.activeElement?.tagName === 'TD');
        assert.equal(await page.locator('.cell').count(), 0, 'one tap opens nothing');
        await cell.tap();
      };
      const button = name => page.locator('.cell').getByRole('button', { name });
      await page.getByRole('tab', { name: 'Records' }).tap();
      const before = await stored();

      await tapTwice('ACTIVE');
      await page.locator('.cell select').selectOption('BLOCKED');
      await watched.accessible('an open cell');
      await shot(page, `data-touch-${colorScheme}`);
      await button('Done').tap();
      await tapTwice(before.name);
      await page.locator('.cell textarea').fill('Never');
      await button('Cancel').tap();
      await page.getByRole('gridcell', { name: before.name, exact: true }).waitFor();

      // The commit is in reach from the form too.
      await rows(page).first().getByRole('button').first().tap();
      await page.getByLabel('loyaltyPoints Int').fill('3');
      await shot(page, `data-narrow-${colorScheme}`);
      assert.ok((await page.evaluate(() => document.documentElement.scrollWidth)) <= 390);
      await watched.accessible('a form at 390 pixels');
      await page.getByRole('button', { name: /^Commit/ }).tap();
      await page.getByText('Committed 1 change.').waitFor();
      assert.deepEqual(await stored(), { name: before.name, status: 'BLOCKED' });
      await watched.clean();
      await watched.context.close();
    });
  }

  test('related records are chosen by name, taken away again, and shown by name before the commit', async () => {
    await server.data(`mutation { createCategories(data: [{ slug: "house", title: "House plants" }, { slug: "shade", title: "Shade" }]) { affectedCount }
      createProduct(data: { sku: "A-1", title: "Fern", price: "5", parcel: { grams: 1 }, categories: { connect: [{ slug: "shade" }] } }) { commit { version } } }`);
    const watched = await takeOver(server, '#/data/Product');
    const { page } = watched;
    const categories = async () =>
      (await server.data('{ product(by: { sku: "A-1" }) { categories { nodes { slug } } } }')).product.categories.nodes;
    await page.getByRole('gridcell').first().focus();
    await page.keyboard.press('Enter');
    const field = page.getByRole('combobox', { name: 'categories' });
    await page.getByRole('button', { name: 'Remove Shade' }).click();
    await field.fill('hou');
    await watched.accessible('a search for related records');
    await page.getByRole('option', { name: 'House plants' }).click();
    await page.getByRole('button', { name: 'Remove House plants' }).waitFor();
    await shot(page, 'data-related-dark');
    await page.locator('.pending ins', { hasText: 'House plants' }).waitFor();
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByText(/^Committed 1 change/).waitFor();
    assert.deepEqual(await categories(), [{ slug: 'house' }]);

    await page.getByRole('button', { name: 'Category', exact: true }).click();
    await page.getByRole('button', { name: 'New', exact: true }).click();
    await page.getByLabel('slug String!').fill('ferns');
    await page.getByLabel('title String!').fill('Ferns');
    const parent = page.getByRole('combobox', { name: 'parent' });
    await parent.fill('nobody');
    await page.keyboard.press('Enter');
    await page.getByText(/^Choose from existing categories, for example/).waitFor();
    await page.getByRole('button', { name: 'Add to pending changes' }).click();
    assert.equal(await parent.inputValue(), 'nobody', 'no record is added without the one that was named');
    // By its key, however long it takes to find: the record is added with it.
    let goOn;
    const held = new Promise(resolve => {
      goOn = resolve;
    });
    await page.route('**/graphql', route => held.then(() => route.continue()));
    await parent.fill('house');
    await page.getByRole('button', { name: 'Add to pending changes' }).click();
    goOn();
    await page.getByText('1 pending change').waitFor();
    await page.unroute('**/graphql');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await page.getByRole('button', { name: /^Commit/ }).waitFor({ state: 'detached' });
    const { category } = await server.data('{ category(by: { slug: "ferns" }) { parent { slug } } }');
    assert.deepEqual(category.parent, { slug: 'house' });
    await leave(watched);
  });

  test('a relation is changed in its cell by names', async () => {
    await server.data(`mutation { createCategories(data: [{ slug: "wild", title: "Wild" }, { slug: "tame", title: "Tame" }]) { affectedCount }
      createProduct(data: { sku: "B-1", title: "Ivy", price: "5", parcel: { grams: 1 }, categories: { connect: [{ slug: "wild" }] } }) { commit { version } } }`);
    const where = encodeURIComponent('{ sku: { eq: "B-1" } }');
    const watched = await takeOver(server, `#/data/Product?where=${where}`);
    const { page } = watched;
    const slugs = async () =>
      (await server.data('{ product(by: { sku: "B-1" }) { categories { nodes { slug } } } }')).product.categories.nodes
        .map(({ slug }) => slug)
        .sort();
    const cell = page.getByRole('gridcell', { name: '1 ›' });
    await cell.focus();
    await page.keyboard.press('F2');
    await page.locator('.cell .chip', { hasText: 'Wild' }).waitFor();
    await page.keyboard.type('tam');
    await page.getByRole('option', { name: 'Tame' }).waitFor();
    await page.getByRole('option', { name: 'Wild' }).waitFor({ state: 'detached' });
    await watched.accessible('a relation in a cell');
    await shot(page, 'data-cell-relation-dark');
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.locator('.cell .chip.new', { hasText: 'Tame' }).waitFor();
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.activeElement?.textContent === '+Tame');
    await page.keyboard.press('Control+Shift+s');
    await page.waitForFunction(() => document.activeElement?.textContent === '2 ›');
    assert.deepEqual(await slugs(), ['tame', 'wild']);

    // Other rows show the change too: a category counts its children.
    await page.evaluate(() => {
      location.hash = `#/data/Category?where=${encodeURIComponent('{ slug: { in: ["wild", "tame"] } }')}`;
    });
    const tame = page.getByRole('row', { name: /Tame/ });
    const wild = page.getByRole('row', { name: /Wild/ });
    await page.getByRole('columnheader', { name: 'children' }).waitFor();
    const column = await page.getByRole('columnheader').allTextContents();
    const setParent = async (row, parent) => {
      await row.getByRole('gridcell').nth(column.indexOf('parent')).focus();
      await page.keyboard.press('F2');
      // Faster than the search: the commit waits for what is looked up.
      await page.keyboard.type(parent);
      await page.keyboard.press('Enter');
      await page.locator('.cell').waitFor({ state: 'detached' });
    };
    await setParent(tame, 'Wild');
    await page.getByRole('button', { name: /^Commit/ }).click();
    await wild.getByRole('gridcell').nth(column.indexOf('children')).getByText('1 ›').waitFor();
    await leave(watched);
  });

  test('relations lead on, in both directions', async () => {
    const { order } =
      await server.data(`mutation { order: createOrder(data: { total: "5", shipTo: { street: "a", city: "b", zip: "c", country: "DE" },
      customer: { connect: { email: "c3@example.com" } } }) { order { id } } }`);
    assert.ok(order.order.id);
    const watched = await show({
      hash: `#/data/Customer?where=${encodeURIComponent('{ email: { eq: "c3@example.com" } }')}`,
    });
    const { page } = watched;
    await rows(page).first().getByRole('link', { name: '1 ›' }).first().click();
    const orders = page.locator('table[aria-label="Order"] tbody tr');
    await orders.first().waitFor();
    assert.equal(await orders.count(), 1);
    await orders.first().getByRole('link', { name: 'Customer 003' }).click();
    await rows(page).first().waitFor();
    await rows(page).first().getByRole('button').first().click();
    await page.getByRole('button', { name: 'Delete', exact: true }).click();
    await page.getByRole('dialog').getByText('1 order prevents this').waitFor();
    await page.getByRole('link', { name: 'Show it' }).click();
    await orders.getByRole('link', { name: 'Customer 003' }).click();
    await rows(page).first().getByRole('button').first().click();
    await page.getByRole('tab', { name: 'Relations' }).click();
    await page.getByRole('button', { name: 'all 1' }).first().click();
    await orders.first().waitFor();
    await leave(watched);
  });

  for (const scheme of SCHEMES) {
    test(`axe finds nothing, ${scheme}`, async () => {
      const watched = await show({ scheme });
      const { page } = watched;
      await rows(page).nth(1).getByRole('button').first().click();
      await page.getByLabel('name String').fill('Changed');
      await page.getByText('1 pending change').waitFor();
      await watched.accessible('record');
      await shot(page, `data-${scheme}`);
      await page.getByRole('tab', { name: 'Relations' }).click();
      await watched.accessible('relations');
      await watched.clean();
      await watched.context.close();
    });
  }
});
