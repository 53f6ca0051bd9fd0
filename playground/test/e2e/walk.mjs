//! A random walk over the Schema page and the grid, beside a second client. The API is the oracle. After each step:
//!
//! - what the page calls live is what the server has;
//! - the schema has changed only in ways that its author wrote;
//! - no value has changed unless it was written, or the page showed a ticked consent to its loss.

import assert from 'node:assert/strict';
import { untilWithin } from '../../../tools/harness/process.mjs';
import { holdResponse, open, Server, textOf, write } from './stage.mjs';

const until = untilWithin(15_000);

const SCHEMA = `type Item
  @collection
  @access(to: [READ], role: "reader")
  @history
  @access(to: [READ], role: "guest")
{
  id: ID!
  number: Int! @unique
  state: String
  group: String
  size: String
  colour: String
  note: String
}
`;

/** Each feature is one of two texts. `field` is the one whose values the second text endangers. */
const FEATURES = {
  reader: { texts: ['  @collection\n  @access(to: [READ], role: "reader")\n', '  @collection\n'] },
  guest: { texts: ['  @history\n  @access(to: [READ], role: "guest")\n', '  @history\n'] },
  unique: { texts: ['group: String\n', 'group: String @unique\n'] },
  size: { texts: ['size: String', 'size: Int'], field: 'size', needsForce: true },
  colour: { texts: ['colour: String', 'colour: Int'], field: 'colour', needsForce: true },
  note: { texts: ['  note: String\n}', '}'], field: 'note' },
};
const ROWS = 90;

const isPlain = (sdl, name) => sdl.includes(FEATURES[name].texts[0]);

function toggled(sdl, name) {
  const [plain, other] = FEATURES[name].texts;
  return isPlain(sdl, name) ? sdl.replace(plain, other) : sdl.replace(other, plain);
}

/** A linear congruential generator: the same seed gives the same numbers below 1. */
function randomOf(seed) {
  let state = Math.imul(seed, 0x9e3779b1);
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

class Walk {
  /** The features that the user has toggled in the draft. */
  edited = new Set();
  /** What the server must have: its schema, and its records by their numbers. */
  sdl = SCHEMA;
  records = new Map();
  /** The states that wait for Commit, by the numbers of their records. */
  pending = new Map();
  written = 0;

  constructor(server, page, seed) {
    this.server = server;
    this.page = page;
    this.random = randomOf(seed);
    // The steps of a seed do not depend on how many boxes a page offers.
    this.randomTick = randomOf(-seed);
  }

  pick = list => list[Math.floor(this.random() * list.length)];
  button = name => this.page.getByRole('button', { name });
  applied = async () => (await this.server.admin('{ schema { sdl version } }')).schema;
  isInGrid = () => this.page.url().includes('#/data');

  async stored(sdl) {
    const fields = `number state group size colour ${isPlain(sdl, 'note') ? 'note' : ''}`;
    const { items } = await this.server.data(`{ items(first: 1000) { nodes { ${fields} } } }`);
    return new Map(items.nodes.map(item => [item.number, { note: null, ...item }]));
  }

  // The Schema page

  /** Waits until the page has had the plan of its text. */
  async planned(act) {
    const isPlan = response => response.request().postData()?.includes('diffSchema');
    await Promise.all([this.page.waitForResponse(isPlan).then(response => response.finished()), act()]);
    await this.page.evaluate(() => new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve))));
  }

  async toSchema() {
    if (this.isInGrid()) await this.planned(() => this.page.evaluate(() => location.assign('#/schema?view=text')));
  }

  async edit(name = this.pick(Object.keys(FEATURES))) {
    const text = toggled(await textOf(this.page, 'Schema'), name);
    await write(this.page, 'Schema', text);
    this.edited.add(name);
  }

  /** Ticks some of the consents that the page offers. Returns the fields whose values may then be lost. */
  async consent() {
    const force = this.page.getByLabel(/unconvertible|data may be lost/);
    for (const box of [...(await this.page.getByLabel('Accept', { exact: true }).all()), ...(await force.all())])
      if (this.randomTick() < 0.8) await box.check();

    const isForced = (await force.count()) > 0 && (await force.isChecked());
    const accepted = await this.page.locator('.change:has(input:checked) > code').allTextContents();
    return Object.values(FEATURES)
      .filter(({ field, needsForce }) => field && (isForced || (!needsForce && accepted.includes(`Item.${field}`))))
      .map(({ field }) => field);
  }

  /** With `meanwhile`, the response is held back until that is done. */
  async apply(meanwhile) {
    const mayLose = await this.consent();
    if (await this.button(/^Apply v/).isDisabled()) return;
    const sent = new Set(this.edited);
    const held = await holdResponse(this.page, '/admin/graphql', /"dryRun":false/);
    await this.button(/^Apply v/).click();
    const isSent = await Promise.race([held.arrived.then(() => true), this.idle().then(() => false)]);
    if (isSent) await meanwhile?.();
    held.release();
    await this.idle();

    const { sdl } = await this.applied();
    for (const name of Object.keys(FEATURES))
      if (isPlain(sdl, name) !== isPlain(this.sdl, name)) assert.ok(sent.has(name), `Apply changed ${name} unasked`);
    if (sdl === this.sdl) return;
    for (const [number, now] of await this.stored(sdl))
      for (const field of mayLose) if (now[field] === null) this.records.get(number)[field] = null;
    this.sdl = sdl;
    if (!meanwhile) this.edited.clear();
  }

  /** A rejection may offer more consents. A draft that is rejected twice is given up. */
  async insist() {
    await this.planned(() => this.edit());
    for (const _ of [1, 2]) {
      await this.apply();
      await this.check();
    }
    await this.discard();
  }

  async editDuringApply() {
    await this.planned(() => this.edit(this.pick(['reader', 'guest'])));
    await this.apply(() => this.planned(() => this.edit()));
  }

  async idle() {
    await this.page.evaluate(() => new Promise(requestAnimationFrame));
    await this.page.locator('.busy').waitFor({ state: 'detached' });
  }

  async discard() {
    if (await this.button('Discard').isDisabled()) return;
    await this.planned(() => this.button('Discard').click());
    this.edited.clear();
  }

  /** No Undo may take back what was written after it was offered. */
  async discardEditAndUndo() {
    await this.discard();
    await this.planned(() => this.edit());
    const text = await textOf(this.page, 'Schema');
    const undo = this.page.locator('.toast', { hasText: 'to the schema' }).getByRole('button', { name: 'Undo' });
    if ((await undo.count()) > 0) await undo.last().click();
    assert.equal(await textOf(this.page, 'Schema'), text);
  }

  async merge() {
    const merge = this.button(/^(Merge|Compare with) version/);
    if ((await merge.count()) === 0) return;
    await this.planned(() => merge.click());
    if ((await textOf(this.page, 'Schema')).includes('<<<<<<<')) await this.discard();
  }

  async cancelForm() {
    await this.button('New collection').click();
    await this.page.getByLabel('Name', { exact: true }).fill('Unwanted');
    await this.button('Cancel').click();
  }

  // The grid

  async toGrid() {
    if (!this.isInGrid()) await this.page.evaluate(() => location.assign('#/data/Item?orderBy=number'));
    await this.page.getByRole('button', { name: /^Live/ }).waitFor();
  }

  cell = (number, column) =>
    this.page.locator(`.records [aria-rowindex="${number + 1}"] > [aria-colindex="${column}"]`);

  async typeState() {
    const number = this.pick([1, 2, 3]);
    const state = `typed ${++this.written}`;
    await this.cell(number, 3).click();
    await this.page.keyboard.type(state);
    await this.page.keyboard.press('Enter');
    this.pending.set(number, state);
  }

  async create() {
    const number = ROWS + ++this.written;
    const state = `typed ${this.written}`;
    await this.cell(1, 3).click();
    await this.page.evaluate(text => navigator.clipboard.writeText(text), `number\tstate\n${number}\t${state}`);
    await this.page.keyboard.press('Control+v');
    this.pending.set(number, state);
    await this.page
      .locator('.pending')
      .getByText(new RegExp(`^${this.pending.size} pending`))
      .waitFor();
  }

  /** Discards one change, does something else, and presses the Undo of the discard. */
  async discardOneAndUndo() {
    const [number, state] = [...this.pending].find(([, text]) => text !== 'open') ?? [];
    const entry = this.page.locator('.pending li', { hasText: new RegExp(`${state}(?!\\d)`) });
    if (!state || (await entry.count()) !== 1) return;
    await entry.getByLabel('Discard this change').click();
    this.pending.delete(number);
    await this.pick([this.typeState, this.create, this.commit]).call(this);

    const toast = this.page.locator('.toast', { hasText: 'Discarded 1 change.' }).last();
    if ((await toast.count()) === 0) return;
    await toast.getByRole('button', { name: 'Undo' }).click();
    if (!this.pending.has(number)) this.pending.set(number, state);
  }

  async setAllStates() {
    await this.page.getByLabel('Select row 1', { exact: true }).check();
    await this.button(/^Select (all|up to)/).click();
    await this.page.getByText(`${this.records.size} selected`).waitFor();
    await this.writeAsOther(ROWS - 5);
    await this.button('Set a field…').click();
    await this.page.getByLabel('Field', { exact: true }).selectOption('state');
    await this.page.getByLabel('Value', { exact: true }).fill('open');
    await this.button('Add to pending changes').click();
    await this.page
      .locator('.pending')
      .getByText(/pending change/)
      .waitFor();
    await this.button('Clear the selection').click();
    for (const [number, { state }] of this.records)
      if (state === 'open') this.pending.delete(number);
      else this.pending.set(number, 'open');
  }

  async commit() {
    const list = this.page.locator('.pending');
    const keepMine = this.button(/^Keep mine/).first();
    await until('the changes are committed', async () => {
      if ((await list.count()) === 0) return true;
      if ((await keepMine.count()) > 0) await keepMine.click();
      await this.page.keyboard.press('Control+Shift+s');
      return false;
    });
    const blank = { group: null, size: null, colour: null, note: null };
    for (const [number, state] of this.pending)
      this.records.set(number, { ...blank, number, ...this.records.get(number), state });
    this.pending.clear();
  }

  async discardChanges() {
    if (this.pending.size > 0) await this.button('Discard all').click();
    this.pending.clear();
  }

  // The second client

  async writeAsOther(number = this.pick([1, 2, 3, ROWS])) {
    const texts = ['size', 'colour', 'note'].filter(name => isPlain(this.sdl, name));
    const data = Object.fromEntries(['state', ...texts].map(field => [field, `theirs ${++this.written}`]));
    const text =
      'mutation ($number: Int!, $data: ItemUpdate!) { updateItem(by: { number: $number }, data: $data) { __typename } }';
    await this.server.data(text, { number, data });
    Object.assign(this.records.get(number), data);
  }

  async applyAsOther() {
    this.sdl = toggled(this.sdl, this.pick(['reader', 'guest']));
    await this.server.apply(this.sdl);
    await this.page.evaluate(() => dispatchEvent(new Event('focus')));
  }

  async reload() {
    await (this.isInGrid() ? this.page.reload() : this.planned(() => this.page.reload()));
  }

  // The oracle

  async check() {
    const { sdl, version } = await this.applied();
    assert.equal(sdl, this.sdl, 'the schema changed without Apply');
    assert.deepEqual(await this.stored(sdl), this.records, 'values changed without a consent');

    if (this.isInGrid()) {
      await this.toGrid();
      for (const number of [1, 2, 3]) {
        const state = this.pending.get(number) ?? this.records.get(number).state;
        await this.cell(number, 3).getByText(state, { exact: true }).waitFor();
      }
      return;
    }

    await this.page.getByText(`version ${version} is live`, { exact: true }).waitFor();
    await until('the text that the page calls live is applied', async () => {
      const isDraft = (await this.page.getByText('● not applied').count()) > 0;
      return isDraft || (await textOf(this.page, 'Schema')) === sdl;
    });
  }
}

const onSchema = act => async walk => {
  await walk.toSchema();
  await act(walk);
};
const inGrid = act => async walk => {
  await walk.toGrid();
  await act(walk);
};

/** Each step with how often it is taken. */
export const SCHEMA_STEPS = {
  edit: [2, onSchema(walk => walk.planned(() => walk.edit()))],
  apply: [2, onSchema(walk => walk.apply())],
  'edit and insist': [6, onSchema(walk => walk.insist())],
  'edit during apply': [2, onSchema(walk => walk.editDuringApply())],
  discard: [2, onSchema(walk => walk.discard())],
  merge: [2, onSchema(walk => walk.merge())],
  'cancel a form': [1, onSchema(walk => walk.cancelForm())],
  reload: [1, walk => walk.reload()],
  'another client writes': [2, walk => walk.writeAsOther()],
  'another admin applies': [1, walk => walk.applyAsOther()],
};

export const ALL_STEPS = {
  ...SCHEMA_STEPS,
  type: [4, inGrid(walk => walk.typeState())],
  create: [2, inGrid(walk => walk.create())],
  'discard one and undo': [3, inGrid(walk => walk.discardOneAndUndo())],
  'discard, edit and undo': [1, onSchema(walk => walk.discardEditAndUndo())],
  'set all': [2, inGrid(walk => walk.setAllStates())],
  commit: [4, inGrid(walk => walk.commit())],
  'discard changes': [1, inGrid(walk => walk.discardChanges())],
};

/** Fails with the seed and the steps that led to the failure. */
export async function walk(chrome, { seed, steps, length }) {
  const weighted = Object.entries(steps).flatMap(([name, [weight]]) => Array(weight).fill(name));
  const server = new Server(SCHEMA);
  server.options = ['--dev'];
  await server.start();
  const taken = [];
  let watched;
  try {
    const values = { state: 'open', group: 'same', size: 'large', colour: 'green', note: 'kept' };
    const data = Array.from({ length: ROWS }, (_, at) => ({ number: at + 1, ...values }));
    await server.data('mutation ($data: [ItemCreate!]!) { createItems(data: $data) { affectedCount } }', { data });
    watched = await open(chrome, server, { hash: '#/data/Item?orderBy=number' });
    const state = new Walk(server, watched.page, seed);
    state.records = await state.stored(SCHEMA);
    await state.toGrid();

    while (taken.length < length) {
      taken.push(state.pick(weighted));
      await steps[taken.at(-1)][1](state);
      await state.check();
    }
    await watched.clean();
  } catch (cause) {
    throw new Error(`Seed ${seed}, after: ${taken.join(', ')}\n${cause.stack.slice(0, 1_000)}`);
  } finally {
    await watched?.context.close();
    await server.remove();
  }
}
