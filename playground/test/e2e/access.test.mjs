//! Signing in, switching databases, "view as" and the Access page, against a server with rules.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { browser, closePages } from './browser.mjs';
import { BINARY, IS_LONG, open, row, Server, shot, shows, textOf, write } from './stage.mjs';

const BLOG = `
type User @collection @account(login: "email")
  @access(to: [READ], role: "user")
  @access(to: [CREATE], role: "user", where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } })
}
type Post @collection
  @access(to: [READ], role: "public", where: { published: { eq: true } })
  @access(to: [CREATE, READ, UPDATE, DELETE], role: "user", where: { author: { id: { eq: "$user.id" } } })
  @access(to: [READ, UPDATE], role: "editor") {
  id: ID!
  title: String!
  published: Boolean! @default(value: false)
  fee: Int @access(to: [READ], role: "editor")
  author: User! @relation @default(value: "$user.id") @readOnly
}
type Invoice @collection { id: ID! number: Int! @unique }`;
const PASSWORD = 'correct horse battery';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const confirm = (page, name) => button(page.getByRole('dialog'), name).click();
const cell = (page, name) => page.getByRole('gridcell', { name, exact: true });
const heading = (page, name) => page.getByRole('heading', { name }).waitFor();
const tab = (page, name) => page.getByRole('tab', { name, exact: true }).click();
const go = (page, hash) => page.evaluate(to => location.assign(to), hash);

/** Adds a passkey to the user of a session, as an authenticator on localhost would. */
async function addPasskey(server, token, id, name) {
  const { flow, options } = await (await server.send('/auth/start', { passkey: 'CREATE' }, token)).json();
  const client = { type: 'webauthn.create', challenge: options.challenge, origin: 'http://localhost' };
  const data = Buffer.concat([createHash('sha256').update('localhost').digest(), Buffer.from([5, 0, 0, 0, 0])]);
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const response = {
    clientDataJSON: Buffer.from(JSON.stringify(client)).toString('base64url'),
    authenticatorData: data.toString('base64url'),
    publicKey: publicKey.export({ type: 'spki', format: 'der' }).toString('base64url'),
  };
  assert.equal((await server.send('/auth/finish', { flow, name, credential: { id, response } }, token)).status, 200);
}

describe('access', () => {
  let chrome;
  let server;
  before(async () => {
    server = await new Server(BLOG).start();
    await server.createKey('root', 'admin');
    for (const name of ['ada', 'bob']) {
      const account = await (await authenticate('sign-up', name)).json();
      assert.equal(account.errors, undefined);
      const query = `mutation { createPosts(data: [{ title: "Draft by ${name}" }, { title: "News by ${name}", published: true }]) { affectedCount } }`;
      assert.equal((await (await server.send('/graphql', { query }, account.token)).json()).errors, undefined);
    }
    chrome = await browser();
  });
  afterEach(closePages);
  after(async () => {
    await server?.remove();
  });

  const authenticate = (action, name) =>
    server.send(`/auth/${action}`, { email: `${name}@example.com`, password: PASSWORD });
  const statusWith = async token => (await server.send('/graphql', { query: '{ __typename }' }, token)).status;

  async function asAdmin(options) {
    const watched = await open(chrome, server, { hash: `#key=${server.key}`, ...options });
    await shows(watched.page, 'Operation', 'nodes');
    return watched;
  }

  async function inspect(watched, name) {
    for (const colorScheme of ['light', 'dark']) {
      await watched.page.emulateMedia({ colorScheme });
      await watched.page.locator(`html[data-theme=${colorScheme}]`).waitFor();
      await shot(watched.page, `access-${name}-${colorScheme}`);
      await watched.accessible(`${name}, ${colorScheme}`);
    }
  }

  async function takeToken(page) {
    const token = await page.getByLabel('Token').inputValue();
    await confirm(page, 'Close');
    return token;
  }

  test('an open database says so, and its first key signs this tab in', async t => {
    const fresh = await new Server().start();
    t.after(() => fresh.remove());
    const watched = await open(chrome, fresh, { hash: '#/access' });
    const { page } = watched;
    await page.getByRole('link', { name: 'Create the first key' }).click();
    await button(page, 'New key').click();
    await inspect(watched, 'first-key');
    await confirm(page, 'Create key');
    const token = await takeToken(page);
    await row(page, 'admin (this tab)').waitFor();
    assert.equal(await page.getByText('This database is open').count(), 0);

    await button(page, 'Signed in as admin').click();
    await confirm(page, 'Sign out');
    await button(page.getByRole('main'), 'Sign in').click();
    await page.getByLabel('API key').fill('vivk_wrong');
    await confirm(page, 'Sign in');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    await inspect(watched, 'sign-in');
    await page.getByLabel('API key').fill(token);
    await page.keyboard.press('Enter');
    await row(page, 'admin (this tab)').waitFor();
    await page.locator('main:focus').waitFor();
    await watched.clean('401');
  });

  test('a visitor sees public records, and admin pages ask for a key', async () => {
    const watched = await open(chrome, server, { hash: '#/data/Post' });
    const { page } = watched;
    await cell(page, 'News by ada').waitFor();
    await page.getByText('You are not signed in.').waitFor();
    assert.equal(await page.getByText(/Draft by|Invoice|Export|View as/).count(), 0);
    await shot(page, 'access-visitor');
    for (const name of ['Schema', 'Indexes', 'Access']) {
      await page.getByRole('link', { name, exact: true }).click();
      await heading(page, `The ${name} page needs an admin key`);
    }
    await inspect(watched, 'gate');
    await go(page, `#key=${server.key}`);
    await button(page, 'Signed in as root').waitFor();
    assert.doesNotMatch(page.url(), /key=/);
    await watched.clean();
  });

  test('a search reads only what the rules show', async () => {
    const { token } = await (await authenticate('sign-in', 'ada')).json();
    const watched = await open(chrome, server, { hash: `#key=${token}` });
    const { page } = watched;
    await page.getByRole('link', { name: 'Data', exact: true }).click();
    await cell(page, 'Draft by ada').waitFor();
    for (const [word, found] of Object.entries({ 'bob@example': '0 records', draft: '1 record' })) {
      await write(page, 'Filter', word);
      await button(page, 'Filter').click();
      await page.getByText(found, { exact: true }).waitFor();
    }
    await watched.clean();
  });

  test('the key of a link goes with uploads and downloads, and into no address, command or lasting storage', async () => {
    const watched = await asAdmin();
    const { page } = watched;
    await page.keyboard.press('Control+Enter');
    await shows(page, 'Result', 'Draft by bob');
    await button(page, 'Use in my app').click();
    await tab(page, 'curl');
    const command = await page.getByRole('dialog').innerText();
    assert.match(command, /Bearer \$VIVARIUM_KEY/);
    await button(page, 'Close').click();
    await button(page, 'Share').click();
    await page.getByText('Link copied').waitFor();
    const addresses = await page.evaluate(async () => [
      await navigator.clipboard.readText(),
      ...navigation.entries().map(entry => entry.url),
    ]);
    const stored = await watched.context.storageState({ indexedDB: true });
    assert.doesNotMatch(JSON.stringify([command, addresses, stored]), /vivk_/);

    await go(page, '#/data/Invoice');
    await button(page, 'Import').click();
    await page
      .locator('input[type=file]')
      .setInputFiles({ name: 'invoices.csv', mimeType: 'text/csv', buffer: Buffer.from('number\n417\n') });
    await confirm(page, /^Import/);
    await cell(page, '417').waitFor();
    await page.keyboard.press('Escape');
    await button(page, 'Export').click();
    await page.getByLabel('Format').selectOption('jsonl');
    const [download] = await Promise.all([page.waitForEvent('download'), confirm(page, 'Export')]);
    assert.equal(JSON.parse(readFileSync(await download.path(), 'utf8')).number, 417);
    await watched.clean();
  });

  test('a user signs in, edits under the rules, learns that the session ended, and signs out', async () => {
    const watched = await open(chrome, server, { hash: '#/data/Post' });
    const { page } = watched;
    const signIn = async () => {
      await button(page.getByRole('main'), 'Sign in').click();
      await tab(page, 'User');
      await page.getByLabel('Email').fill('ada@example.com');
      await page.getByLabel('Password').fill(PASSWORD);
      await confirm(page, 'Sign in');
      await cell(page, 'Draft by ada').waitFor();
    };
    const retitle = async (from, to) => {
      await cell(page, from).press('F2');
      await page.getByLabel(/^title of/).fill(to);
      await page.keyboard.press('Enter');
      await page.getByRole('button', { name: /^Commit/ }).click();
    };
    await signIn();
    assert.equal(await cell(page, 'Draft by bob').count(), 0);
    await retitle('News by ada', 'More news');
    await page.getByText('Committed 1 change.').waitFor();
    assert.equal(
      (await server.data('{ posts(where: { title: { eq: "More news" } }) { totalCount } }')).posts.totalCount,
      1,
    );
    await retitle('News by bob', 'Not mine');
    await page.locator('.pending').getByRole('alert').waitFor();
    await shot(page, 'access-user');
    await button(page, 'Discard all').click();

    await server.admin('mutation { signOutUser(user: "ada@example.com") }');
    await go(page, '#/data/Post?orderBy=title');
    await heading(page, 'Your session has ended');
    await signIn();
    const { token } = await page.evaluate(() => JSON.parse(sessionStorage.getItem('credential.session')));
    await button(page, 'Signed in as ada@example.com').click();
    await confirm(page, 'Sign out');
    await page.getByText('You are not signed in.').waitFor();
    assert.equal(await statusWith(token), 401);
    await watched.clean('401', '403');
  });

  test('completion, docs and Data follow a view, and mark what it hides', async () => {
    const watched = await asAdmin();
    const { page } = watched;
    await button(page, 'View as').click();
    await confirm(page, 'public');
    await page.getByLabel('Documentation').getByText('Invoice ⊘ hidden').waitFor();
    await write(page, 'Operation', '{ posts { nodes { ');
    await page.keyboard.press('Control+Space');
    await page.getByRole('option', { name: /^title/ }).waitFor();
    assert.equal(await page.getByRole('option', { name: /^fee/ }).count(), 0);

    await button(page, 'View as').click();
    await tab(page, 'User');
    await page.getByLabel('Login or id').fill('nobody@example.com');
    await confirm(page, 'View');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    await inspect(watched, 'view-as');
    await confirm(page, 'bob@example.com');
    await page.getByText('Viewing as user bob@example.com').waitFor();
    await go(page, '#/data/Post');
    await cell(row(page, 'Draft by bob'), '⊘ hidden').waitFor();
    await page.getByText('Invoice ⊘ hidden').waitFor();
    assert.equal(await cell(page, 'Draft by ada').count(), 0);
    await inspect(watched, 'hidden');
    await button(page, 'User').click();
    await page.getByText('2 records').waitFor();
    assert.deepEqual(await page.locator('tbody td:nth-child(2)').allInnerTexts(), ['⊘ hidden', 'bob@example.com']);
    await button(page, 'Stop viewing').click();
    await cell(page, 'ada@example.com').waitFor();
    await watched.clean('status of 40');
  });

  test('two users are shown side by side, live, with the rule that admits each row', async () => {
    const watched = await asAdmin();
    const { page } = watched;
    await go(page, '#/compare/Post?left=user:ada@example.com&right=user:bob@example.com');
    const [left, right] = ['First view', 'Second view'].map(name => page.getByRole('region', { name }));
    const shown = (pane, pattern) => row(pane, pattern).waitFor();
    await shown(left, /^rule 2update, deleteDraft by ada.*⊘ hidden/);
    await shown(right, /^rule 1rule 2update, deleteNews by bob/);
    await shown(left, /^rule 1only readNews by bob/);
    await right.getByText('hidden from ada@example.com').waitFor();
    await right
      .getByRole('listitem')
      .filter({ hasText: /editor.*missing the role/ })
      .waitFor();
    assert.equal(await row(right, 'Draft by ada').count(), 0);
    assert.equal(await row(left, 'Draft by ada').getAttribute('title'), 'Hidden from bob@example.com');
    await inspect(watched, 'compare');

    await button(row(left, 'Draft by ada'), 'Why?').click();
    await left.getByText('READ: allowed').waitFor();
    await right.getByText(/READ: denied\s+line \d+\s+published is false, and must equal true/).waitFor();
    await inspect(watched, 'compare-why');
    await page.getByLabel('Explain the access to a record').fill('');
    await page.keyboard.press('Enter');
    await right.getByText('READ: denied').waitFor({ state: 'detached' });

    const publish = published =>
      server.data(
        `mutation { updatePosts(where: { title: { eq: "Draft by ada" } }, data: { published: ${published} }) { affectedCount } }`,
      );
    await publish(true);
    await shown(right, /^rule 1only readDraft by ada/);
    await shown(left, /^rule 1rule 2update, deleteDraft by ada/);
    await publish(false);
    await row(right, 'Draft by ada').waitFor({ state: 'detached' });

    await right.getByLabel('User or role').selectOption('role:editor');
    await shown(right, /^rule 3updateDraft by ada/);
    await button(left, 'Other…').click();
    await page.getByLabel('Login or id').fill('nobody@example.com');
    await confirm(page, 'View');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    await confirm(page, 'Cancel');
    await right.getByLabel('User or role').selectOption('role:admin');
    await shown(right, /^adminupdate, deleteDraft by bob/);
    if (IS_LONG) {
      for (const width of [1024, 390]) {
        await page.setViewportSize({ width, height: 844 });
        await inspect(watched, `compare-${width}`);
      }
    }
    await server.data('mutation { deleteInvoices(where: { number: { gte: 0 } }) { affectedCount } }');
    await page.getByLabel('Collection', { exact: true }).selectOption('Invoice');
    await left.getByText('No rule lets ada@example.com list Invoice.').waitFor();
    await right.getByText('admin sees no record of Invoice.').waitFor();
    await watched.clean('status of 4');
  });

  test('the Access page shows rules, manages keys and users, and lists the changes', async () => {
    const watched = await asAdmin();
    const { page } = watched;
    await go(page, '#/access');
    await row(page, /Post\s*public.*where.*published/).waitFor();
    await row(page, /Invoice\s*No rule: admins only/).waitFor();
    assert.equal(
      await row(page, /^user.*author/)
        .locator('td[colspan="4"]')
        .count(),
      1,
    );
    await inspect(watched, 'rules');

    await tab(page, 'Keys');
    await button(page, 'New key').click();
    await page.getByLabel('Name').fill('newsroom');
    await page.getByLabel('Roles').fill('editor');
    await confirm(page, 'Create key');
    const tokens = [await takeToken(page)];
    await button(page, 'Rotate newsroom').click();
    await confirm(page, 'Rotate key');
    tokens.push(await takeToken(page));
    await row(page, 'previous token').waitFor();
    await inspect(watched, 'keys');
    assert.deepEqual(await Promise.all(tokens.map(statusWith)), [200, 200]);
    await button(page, 'Revoke newsroom').click();
    await confirm(page, 'Revoke key');
    await button(page, 'Revoke newsroom').waitFor({ state: 'detached' });
    assert.deepEqual(await Promise.all(tokens.map(statusWith)), [401, 401]);

    await tab(page, 'Users');
    await button(page, 'Block bob@example.com').click();
    await confirm(page, 'Block');
    await row(page, '⊘ blocked').waitFor();
    assert.equal((await authenticate('sign-in', 'bob')).ok, false);
    await inspect(watched, 'users');
    await button(page, 'Unblock bob@example.com').click();
    await confirm(page, 'Unblock');
    await page.getByText('Unblocked bob').waitFor();
    const { token } = await (await authenticate('sign-in', 'bob')).json();
    await button(page, 'Sign out a user…').click();
    await page.getByLabel('Login or id').fill('bob@example.com');
    await confirm(page, 'Sign out');
    await page.getByText('Signed out bob').waitFor();
    assert.equal(await statusWith(token), 401);

    await tab(page, 'Audit log');
    await row(page, /root.*revoke.*newsroom/).waitFor();
    await button(page, 'Verify').click();
    await page.getByText('is intact').waitFor();
    await inspect(watched, 'audit');
    await page.setViewportSize({ width: 320, height: 640 });
    await shot(page, 'access-narrow');
    const overflow = name =>
      page.getByRole('region', { name, exact: true }).evaluate(box => box.scrollWidth - box.clientWidth);
    assert.equal(await overflow('Audit log'), 0);
    await tab(page, 'Rules');
    await row(page, /Invoice\s*No rule/).waitFor();
    assert.equal(await overflow('Rules'), 0);
    assert.equal(await page.locator('.top').evaluate(bar => bar.scrollWidth), 320);
    await watched.clean();
  });

  test('a user is added with what its record needs, gets another password, and the server sees neither', async t => {
    const club = await new Server(`type Member @collection @account(login: "mail", verified: "verifiedAt") {
      id: ID! name: String! mail: Email! @unique motto: String verifiedAt: DateTime }`).start();
    t.after(() => club.remove());
    const watched = await open(chrome, club, { hash: '#/access/users' });
    const { page } = watched;
    const sent = [];
    page.on('request', request => sent.push(request.postData()));
    const signIn = async password => (await club.send('/auth/sign-in', { email: 'cy@example.com', password })).status;
    await button(page, 'Add a user…').click();
    await page.getByLabel('mail Email!').fill('Cy@example.com');
    await page.getByLabel('Password').fill('short');
    await confirm(page, 'Add user');
    await page.getByText('name is required.').waitFor();
    await page.getByLabel('name String!').fill('Cy');
    await confirm(page, 'Add user');
    await page.getByText('A password must have 8 to 1,024 characters.').waitFor();
    await shot(page, 'access-add-user');
    await watched.accessible('a new user');
    await page.getByLabel('Password').fill('fougère 🌿 first');
    await confirm(page, 'Add user');
    await row(page, /cy@example.com.*password.*active/).waitFor();
    assert.equal(await signIn('fougère 🌿 first'), 200);

    await button(page, 'Set password of cy@example.com').click();
    await page.getByLabel('New password').fill('fougère second');
    await shot(page, 'access-set-password');
    await confirm(page, 'Set password');
    await page.getByText('cy@example.com has a new password').waitFor();
    assert.deepEqual([await signIn('fougère 🌿 first'), await signIn('fougère second')], [401, 200]);
    assert.doesNotMatch(sent.join(), /fougère/);
    await watched.clean();
  });

  test("a user's identities and passkeys are listed, and the chosen one is removed", async t => {
    const club = new Server(`type Member @collection
      @account(login: "mail", verified: "verifiedAt", methods: [PASSWORD, PROVIDER, PASSKEY]) {
      id: ID! mail: Email! @unique verifiedAt: DateTime }`);
    club.options = ['--dev'];
    await club.start();
    t.after(() => club.remove());
    const email = 'cy@example.com';
    const createdAt = '2024-05-06T07:08:09Z';
    const $identities = [{ id: '1'.repeat(64), provider: 'sso', email: 'cy@work.example', createdAt }];
    const file = join(club.folder, 'Member.jsonl');
    writeFileSync(file, JSON.stringify({ mail: email, verifiedAt: createdAt, $identities }));
    const env = { ...process.env, VIVARIUM_URL: club.url };
    execFileSync(BINARY, ['import', file], { env, stdio: 'pipe' });
    execFileSync(BINARY, ['user', 'set-password', email], { env, stdio: 'pipe', input: PASSWORD });
    const { token } = await (await club.send('/auth/sign-in', { email, password: PASSWORD })).json();
    await addPasskey(club, token, 'AQID', 'Work laptop');
    await addPasskey(club, token, 'BAUG');
    const stored = async () =>
      (await club.admin(`{ user(user: "${email}") { identities { id } passkeys { id } } }`)).user;

    const watched = await open(chrome, club, { hash: '#/access/users' });
    const { page } = watched;
    await row(page, /cy@example.com.*password, sso, passkey/).waitFor();
    await button(page, `Credentials of ${email}`).click();
    await page.getByRole('radio', { name: /Work laptop.*no use recorded/ }).check();
    await inspect(watched, 'credentials');
    await confirm(page, 'Remove');
    await page.getByText('The credential is removed').waitFor();
    assert.deepEqual(await stored(), { identities: [{ id: $identities[0].id }], passkeys: [{ id: 'BAUG' }] });
    assert.equal((await club.send('/graphql', { query: '{ __typename }' }, token)).status, 401);

    await button(page, 'Credentials of a user…').click();
    await page.getByLabel('Login or id').fill('nobody');
    await confirm(page, 'Show');
    await page.getByText('There is no user nobody').waitFor();
    await page.getByLabel('Login or id').fill(email);
    await confirm(page, 'Show');
    await page.getByRole('radio', { name: /sso: cy@work.example.*2024/ }).check();
    await confirm(page, 'Remove');
    await row(page, /cy@example.com.*password, passkey/).waitFor();
    assert.deepEqual(await stored(), { identities: [], passkeys: [{ id: 'BAUG' }] });
    await watched.clean();
  });

  test('each database has its own schema draft, and its admin key opens no other', async () => {
    await server.admin('mutation { createDatabase(name: "music") { name } }');
    const watched = await asAdmin();
    const { page } = watched;
    await go(page, '#/schema?view=text');
    await write(page, 'Schema', '# a draft for main');
    await button(page, /^Database: main/).click();
    await button(page, 'music').waitFor();
    await inspect(watched, 'databases');
    await confirm(page, 'music');
    await page.getByRole('tab', { name: 'Text' }).click();
    await shows(page, 'Schema', 'type Artist');
    assert.doesNotMatch(await textOf(page, 'Schema'), /draft for main/);

    await go(page, `#key=${await server.createKey('musician', 'admin', '/db/music')}`);
    await button(page, 'Signed in as musician').waitFor();
    await go(page, '#/access/keys');
    await row(page, 'musician (this tab)').waitFor();
    await go(page, '#/schema');
    await button(page, /^Apply/).click();
    await page.locator('.health', { hasText: 'schema v1' }).waitFor();
    await watched.clean();
    await button(page, /^Database: music/).click();
    await page.getByRole('dialog').getByLabel('Name').fill('main');
    await confirm(page, 'Open');
    await heading(page, 'Your key is not valid for main');
    await watched.clean('401');
  });
});
