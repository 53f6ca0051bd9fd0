// The client's option `offline` on each engine's own IndexedDB, Web Locks and `fetch`. The client's own tests run in Node, on
// imitations of these.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, suite, test } from 'node:test';
import { Site } from '../site.js';
import { ENGINES, Tab, until } from './tab.js';

const SCHEMA = `
  type User @collection @account(login: "email") @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) {
    id: ID!
    email: Email! @unique
  }
  type Note @collection @access(to: [CREATE, READ], role: "user") {
    id: ID!
    text: String! @check(expr: { ne: "rejected" })
    photo: File
  }`;

/** The page's script. Each frame that runs it is a tab to the client. */
const SCRIPT = `
  import { connect } from '@vivarium-db/client';
  const db = connect({ url: DATABASE, session: localStorage, offline: true });
  const List = 'subscription { notes(first: 100) { nodes { text } } }';
  const Add = 'mutation ($text: String!, $photo: Upload) { createNote(data: { text: $text, photo: $photo }) { note { id } } }';
  const write = db.write('add', Add, ({ text }, { change }) => {
    change(List, ({ notes }) => ({ notes: { nodes: [...notes.nodes, { text }] } }));
  });
  const list = db.live(List);
  list.subscribe(() => {});
  const photoOf = bytes => bytes && new File([new Uint8Array(bytes).fill(97)], 'ä.csv', { type: 'text/csv' });
  window.client = {
    signUp: email => db.auth.signUp({ email, password: 'correct horse' }),
    signOut: discard => db.auth.signOut({ discard }).catch(error => error.code),
    add: (text, bytes) => write({ text, photo: photoOf(bytes) }).then(() => {}),
    request: (text, bytes) => db.request(Add, { text, photo: photoOf(bytes) }),
    dismiss: () => db.outbox.get().failed[0].dismiss(),
    state: () => ({
      shown: list.get().data?.notes.nodes.map(note => note.text),
      waiting: db.outbox.get().waiting.map(write => write.variables.text),
      failed: db.outbox.get().failed.map(write => write.error.name),
    }),
  };`;

const folder = mkdtempSync(join(tmpdir(), 'vivarium-engines-'));
const site = new Site(folder, process.env.VIVARIUM_BINARY ?? assert.fail('run run.sh'));

before(async () => {
  await site.install();
  writeFileSync(join(site.app, 'vivarium/schema.graphql'), SCHEMA);
  rmSync(join(site.app, 'vivarium/functions.ts'));
  rmSync(join(site.app, 'src'), { recursive: true });
  writeFileSync(join(site.app, 'page.js'), SCRIPT.replace('DATABASE', `'${site.databaseUrl}'`));
  mkdirSync(join(site.app, 'dist'));
  writeFileSync(join(site.app, 'dist/index.html'), '<script type="module" src="/page.js"></script>');
  writeFileSync(join(site.app, 'dist/two.html'), '<iframe src="/"></iframe><iframe src="/"></iframe>');
  await site.run('npx esbuild page.js --bundle --splitting --format=esm --outdir=dist');
  await site.start();
});

after(async () => {
  await site.stop();
  rmSync(folder, { recursive: true });
});

/** @returns {Promise<{ text: string, photo: object | null }[]>} */
async function committed() {
  return (await site.admin('{ notes(first: 100) { nodes { text photo { name type sha256 } } } }')).notes.nodes;
}

const committedTexts = async () => (await committed()).map(note => note.text);

function photoOf(/** @type {number} */ bytes) {
  const sha256 = createHash('sha256').update(new Uint8Array(bytes).fill(97)).digest('hex');
  return { name: 'ä.csv', type: 'text/csv', sha256 };
}

for (const engine of Object.keys(ENGINES)) {
  suite(engine, () => {
    /** @type {Tab} */
    let tab;
    let users = 0;

    /** Calls a function of the script in a frame. @type {(frame: number, name: string, ...given: unknown[]) => Promise<unknown>} */
    const callIn = (frame, name, ...given) =>
      tab.run((frame, name, given) => Reflect.get(window[frame], 'client')[name](...given), frame, name, given);
    /** @type {(name: string, ...given: unknown[]) => Promise<unknown>} */
    const call = (name, ...given) => callIn(0, name, ...given);

    async function reload() {
      await tab.visit(`${site.url}two.html`);
      await until('both frames', () =>
        tab.run(() => [0, 1].every(frame => window[frame] && 'client' in window[frame])),
      );
    }

    /** Waits until both frames have this state. @param {{ shown: string[], waiting?: string[], failed?: string[] }} state */
    async function reaches({ shown, waiting = [], failed = [] }) {
      const expected = JSON.stringify({ shown, waiting, failed });
      for (const frame of [0, 1]) {
        await until(expected, async () => JSON.stringify(await callIn(frame, 'state')) === expected);
      }
    }

    /** @type {(table: string, method: 'count' | 'clear') => Promise<number>} */
    const onTable = (table, method) =>
      tab.run(
        async (table, method) => {
          /** @type {<T>(request: IDBRequest<T>) => Promise<T>} */
          const settled = request =>
            new Promise(done => request.addEventListener('success', () => done(request.result)));
          const database = await settled(indexedDB.open('vivarium'));
          const store = database.transaction(table, 'readwrite').objectStore(table);
          if (method === 'clear') store.clear();
          return settled(store.count()).finally(() => database.close());
        },
        table,
        method,
      );

    before(async () => {
      tab = await Tab.open(engine);
    });
    after(() => tab.close());

    beforeEach(async () => {
      site.isReachable = true;
      site.intercept = undefined;
      await site.admin('mutation { deleteNotes(where: { id: { isNull: false } }) { affectedCount } }');
      await reload();
      await call('signOut', true);
      await call('signUp', `${engine}${users++}@example.com`);
      await reaches({ shown: [] });
      await until('the stored result', () => onTable('results', 'count'));
    });

    test('the writes of two tabs outlast a reload, and commit in order, with their files', async () => {
      site.isReachable = false;
      await callIn(0, 'add', 'small', 1000);
      await callIn(1, 'add', 'large', 2_000_000);
      await callIn(0, 'add', 'plain');
      await reload();
      const texts = ['small', 'large', 'plain'];
      await reaches({ shown: texts, waiting: texts });

      site.isReachable = true;
      await reaches({ shown: texts });
      assert.deepEqual(await committed(), [
        { text: 'small', photo: photoOf(1000) },
        { text: 'large', photo: photoOf(2_000_000) },
        { text: 'plain', photo: null },
      ]);
    });

    test('an upload and a stored write commit once, although their responses are lost', async () => {
      const unanswered = new Set(['uploaded', 'stored']);
      site.intercept = async (body, forward) => {
        const reply = await forward();
        const text = [...unanswered].find(text => body.includes(text));
        return text && unanswered.delete(text) ? { status: 502, headers: {}, body: Buffer.alloc(0) } : reply;
      };
      await call('request', 'uploaded', 1000);
      await call('add', 'stored', 1000);
      await reaches({ shown: ['uploaded', 'stored'] });
      assert.deepEqual([await committedTexts(), unanswered.size], [['uploaded', 'stored'], 0]);
    });

    test('a rejected write fails alone, and stays until it is dismissed', async () => {
      for (const text of ['rejected', 'next']) await call('add', text);
      await reload();
      await reaches({ shown: ['next'], failed: ['VivariumError'] });
      await call('dismiss');
      await reaches({ shown: ['next'] });
    });

    test('a write whose contents are lost fails alone', async () => {
      site.isReachable = false;
      await call('add', 'lost');
      await onTable('contents', 'clear');
      await reload();
      site.isReachable = true;
      await call('add', 'next');
      await reaches({ shown: ['next'], failed: ['StorageError'] });
      assert.deepEqual(await committedTexts(), ['next']);
    });

    test('a sign-out keeps an unsent write, unless it may discard it', async () => {
      site.intercept = (body, forward) => (body.includes('unsent') ? Promise.reject(new Error('down')) : forward());
      await call('add', 'unsent');
      assert.equal(await call('signOut', false), 'PRECONDITION_FAILED');
      assert.equal(await onTable('contents', 'count'), 1);
      await call('signOut', true);
      assert.deepEqual([await onTable('contents', 'count'), await committedTexts()], [0, []]);
    });
  });
}
