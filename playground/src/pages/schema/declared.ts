//! The draft of the schema beside the applied one, and the plan that leads from one to the other.
//!
//! Invariant: a plan names the subject that it was made for. Whatever depends on a plan ends when the subject changes.

import { batch, computed, signal } from '@preact/signals';
import {
  type Change,
  type DeclaredSchema,
  databaseCreation,
  declaredSchema,
  diffSchema,
  type SchemaFault,
  schemaHistory,
} from '../../api/admin';
import { messageOf } from '../../api/errors';
import { TabDraft } from '../../state/drafts';
import { whenLeaving } from '../../state/leaving';
import { all, remove, type Stored } from '../../state/store';
import { merge } from './merge';
import { outlineOf } from './outline';

/** A text that is not applied yet. */
export interface Draft {
  sdl: string;
  /** The version that it was written against. */
  base: number;
}

interface StoredDraft extends Draft {
  /** When its database was created. A later database may have the same name. Drafts of earlier releases have none. */
  created?: string | null;
}

/** A draft and the applied version. Each change of either makes a new object, also a change back. */
export interface Subject extends Draft {
  version?: number;
}

export interface Plan {
  subject: Subject;
  changes: Change[];
  faults: SchemaFault[];
}

const stored = new TabDraft<StoredDraft>('schema');
let created: string | null | undefined;

export const applied = signal<DeclaredSchema | undefined>(undefined);
/** The version that the text was written against. */
export const base = signal(0);
export const text = signal('');
/** The text as it was when typing last paused. The map and the lists follow this one. */
export const settled = signal('');
/** Grows when the text was replaced from outside its editor. */
export const textReplaced = signal(0);
export const trouble = signal('');

const appliedVersion = computed(() => applied.value?.version);
export const subject = computed((): Subject => ({ sdl: text.value, base: base.value, version: appliedVersion.value }));

/** Whether another version was applied after the draft was begun. Applying the draft as it is would revert that one. */
export const isBehind = computed(() => applied.value !== undefined && base.value !== applied.value.version);

/** It stays on the screen until the next one arrives. */
const lastPlan = signal<Plan | undefined>(undefined);
/** Undefined while the server has not compared the present draft. */
export const plan = computed(() => (lastPlan.value?.subject === subject.value ? lastPlan.value : undefined));
export const changes = computed(() => (isBehind.value ? [] : (lastPlan.value?.changes ?? [])));
export const faults = computed(() => lastPlan.value?.faults ?? []);

/** What somebody can start from: three collections with relations, as the README has them. */
export const FIRST_SCHEMA = `# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`;

export const keyOf = ({ coordinate, description }: Change) => `${coordinate} ${description}`;

/** Whether the text is the example that an empty database begins with. */
export const isExample = (): boolean => applied.value?.version === 0 && text.value === FIRST_SCHEMA;

export const isChanged = () => text.value !== (applied.value?.sdl ?? '');

/** This tab's text that is not applied, if there is one. */
export async function loadDraft(): Promise<Draft | undefined> {
  created = await databaseCreation();
  if (unkept) keep();

  // Earlier releases kept one draft for all tabs.
  const [earlier] = stored.read() ? [] : await all<StoredDraft & Stored>('drafts');
  if (earlier) {
    stored.write(earlier);
    await remove('drafts', earlier.id);
  }

  const found = stored.read();
  return found?.created === undefined || found.created === created ? found : undefined;
}

let reads = 0;

/** A slow response does not replace that of a later request. */
async function readApplied(): Promise<void> {
  reads += 1;
  const turn = reads;
  const found = await declaredSchema();
  if (turn === reads || !applied.value) applied.value = found;
}

/** Reads what is applied, and the stored draft if there is one. */
export async function loadSchema(): Promise<void> {
  try {
    await readApplied();
    const draft = await loadDraft();
    trouble.value = '';

    // On a second visit, the editor takes keys while this loads. A new one would lose the focus and the cursor.
    const next = draft && draft.sdl !== applied.value?.sdl ? draft : untouched();
    if (unkept || isShown(next)) void compare();
    else show(next);
  } catch (error) {
    trouble.value = messageOf(error);
  }
}

/** What could not be asked while the server was away. */
export async function askAgain(): Promise<void> {
  if (!trouble.value) return;
  if (textReplaced.value > 0) await followApplied();
  else await loadSchema();
}

/** Reads the applied schema again. A draft without changes follows it, and any other stays as it is. */
export async function followApplied(): Promise<void> {
  const before = applied.value;
  try {
    await readApplied();
  } catch (error) {
    trouble.value = messageOf(error);
    return;
  }

  const wasUntouched = text.value === before?.sdl && base.value === before.version;
  // The text may be what was applied, by the command line for instance.
  if (isBehind.value && (wasUntouched || !isChanged())) discard();
  else await compare();
}

/** The server has applied this text. What was edited since it was sent stays, as a draft of the new version. */
export async function takeApplied(schema: DeclaredSchema): Promise<void> {
  reads += 1;
  batch(() => {
    applied.value = schema;
    base.value = schema.version;
    lastPlan.value = undefined;
  });
  keep();
  await compare();
}

/** Merges the versions that were applied since the draft was begun into it. Returns the number of conflicts. */
export async function mergeApplied(): Promise<number> {
  const [history] = await Promise.all([schemaHistory(), readApplied()]);
  if (!outlineOf(text.value)) throw new Error('Fix the syntax errors in the text first.');
  const { sdl: theirs, version } = applied.value as DeclaredSchema;
  const common = base.value === 0 ? '' : history.find(one => one.version === base.value)?.sdl;

  const merged = merge({ common, mine: text.value, theirs }, `version ${version}`);
  restore({ sdl: merged.text, base: version });
  return merged.conflicts;
}

const isShown = (draft: Draft): boolean =>
  textReplaced.value > 0 && draft.sdl === text.value && draft.base === base.value;

function show(draft: Draft): void {
  clearTimeout(soon);
  unkept = false;
  batch(() => {
    text.value = draft.sdl;
    base.value = draft.base;
    textReplaced.value += 1;
  });
  void compare();
}

const COMPARE_AFTER_MS = 350;
let soon: ReturnType<typeof setTimeout> | undefined;
/** Whether the text is typed and not kept yet. */
let unkept = false;

/** Takes over what was typed; compares and keeps it soon. */
export function type(sdl: string): void {
  text.value = sdl;
  unkept = true;
  clearTimeout(soon);
  soon = setTimeout(() => {
    if (!plan.value) void compare();
    keep();
  }, COMPARE_AFTER_MS);
}

/** Stores the draft; one that says what is applied is none. */
function keep(): void {
  stored.write(isChanged() ? { sdl: text.value, base: base.value, created } : undefined);
  unkept = false;
}

whenLeaving(() => unkept && keep());

/** Asks the server for the plan of a subject. */
export async function planOf(of: Subject): Promise<Plan> {
  const found = of.sdl.trim() ? await diffSchema(of.sdl) : undefined;
  return {
    subject: of,
    changes: found?.__typename === 'SchemaDiff' ? found.changes : [],
    faults: found?.__typename === 'InvalidSchema' ? found.errors : [],
  };
}

/** Shows a plan, unless its subject has changed since. */
export function showPlan(found: Plan): void {
  if (found.subject !== subject.value) return;
  trouble.value = '';
  lastPlan.value = found;
}

async function compare(): Promise<void> {
  const of = subject.value;
  settled.value = of.sdl;
  try {
    showPlan(await planOf(of));
  } catch (error) {
    if (of === subject.value) trouble.value = messageOf(error);
  }
}

/** The applied schema, or the example in an empty database. */
function untouched(): Draft {
  const { sdl = '', version = 0 } = applied.value ?? {};
  return { sdl: version === 0 ? FIRST_SCHEMA : sdl, base: version };
}

/** Back to what is applied. */
export function discard(): void {
  show(untouched());
  stored.write(undefined);
}

/** Replaces the draft. An earlier one comes back with its own base, so it reverts nothing that was applied since. */
export function restore({ sdl, base }: Draft): void {
  show({ sdl, base });
  keep();
}

/** The Undo of a change that has just replaced `before`. It ends with the next change, which it would discard. */
export function undoTo(before: Draft) {
  const after = subject.value;
  return { name: 'Undo', act: () => restore(before), applies: () => subject.value === after };
}

/** Replaces the text by one that was made from it. */
export const propose = (sdl: string): void => restore({ sdl, base: base.value });
