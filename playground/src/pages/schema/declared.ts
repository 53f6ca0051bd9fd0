//! The schema that is being written, beside the one that is applied: what it would change, trying it, applying it.

import { signal } from '@preact/signals';
import {
  type Applied,
  applySchema,
  type Change,
  type DeclaredSchema,
  declaredSchema,
  diffSchema,
  type SchemaFault,
  type SchemaProgress,
} from '../../api/admin';
import { messageOf } from '../../api/errors';
import { followProgress } from '../../progress';
import { Leavings, whenLeaving } from '../../state/leaving';
import { look } from '../../state/server';
import { all, put, remove, type Stored } from '../../state/store';
import { counted } from '../../words';

/** A text that is not applied yet: it outlives the window. */
interface Draft extends Stored {
  sdl: string;
  /** The version that it was written against. */
  base: number;
}

const DRAFT = 'schema';
const leavings = new Leavings<Draft>('localStorage', 'drafts');

export const applied = signal<DeclaredSchema | undefined>(undefined);
/** The version that the text was written against. */
export const base = signal(0);
export const text = signal('');
/** The text as it was when typing last paused. The map and the lists follow this one. */
export const settled = signal('');
/** Grows when the text was replaced from outside its editor. */
export const textReplaced = signal(0);
export const changes = signal<Change[]>([]);
/** Breaking changes that somebody said yes to. A change that says something else is another one. */
export const accepted = signal<ReadonlySet<string>>(new Set());
/** The server refused what was accepted: it would lose more than the changes say. */
export const needsForce = signal(false);
export const faults = signal<SchemaFault[]>([]);
export const trouble = signal('');
export const busy = signal('');
/** How far it is that is busy. */
export const progress = signal<SchemaProgress | undefined>(undefined);
/** What came of the last try or application. */
export const outcome = signal<{ good: boolean; text: string } | undefined>(undefined);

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

export const isAccepted = (change: Change): boolean => accepted.value.has(keyOf(change));

export function accept(which: readonly Change[], yes: boolean): void {
  const keys = which.map(keyOf);
  accepted.value = new Set([...accepted.value].filter(key => !keys.includes(key)).concat(yes ? keys : []));
}

/** Breaking changes that nobody said yes to. */
export const unaccepted = (): Change[] =>
  changes.value.filter(change => change.safety === 'BREAKING' && !isAccepted(change));

/** Whether the text is the example that an empty database begins with. */
export const isExample = (): boolean => applied.value?.version === 0 && text.value === FIRST_SCHEMA;

export const isChanged = () => text.value !== (applied.value?.sdl ?? '');

/** The newest text that is not applied, if there is one. */
export async function loadDraft(): Promise<Draft | undefined> {
  for (const draft of leavings.left()) await keep(draft);
  if (unkept) await keep(draftOf(text.value));
  return (await all<Draft>('drafts')).find(one => one.id === DRAFT);
}

/** Reads what is applied, and the draft of earlier if there is one. */
export async function loadSchema(): Promise<void> {
  try {
    const found = await declaredSchema();
    applied.value = found;
    trouble.value = '';
    const draft = await loadDraft();
    base.value = draft?.base ?? found.version;
    replaceText(draft?.sdl ?? (found.version === 0 ? FIRST_SCHEMA : found.sdl));
  } catch (error) {
    trouble.value = messageOf(error);
  }
}

/** What could not be asked while the server was away. */
export async function askAgain(): Promise<void> {
  if (!trouble.value) return;
  if (applied.value) await compare();
  else await loadSchema();
}

/** Notices that another one applied a schema: the text stays, and is compared with the new one. */
export async function followApplied(version: number): Promise<void> {
  if (!applied.value || applied.value.version === version || busy.value) return;
  const untouched = !isChanged();
  try {
    applied.value = await declaredSchema();
  } catch {
    return;
  }
  // The text may be what was applied, by the command line for instance: then nothing of it waits any more.
  if (untouched || !isChanged()) await discard();
  else void compare();
}

function replaceText(sdl: string): void {
  clearTimeout(soon);
  needsForce.value = false;
  outcome.value = undefined;
  needsForce.value = false;
  unkept = false;
  text.value = sdl;
  textReplaced.value += 1;
  void compare();
}

const COMPARE_AFTER_MS = 350;
let soon: ReturnType<typeof setTimeout> | undefined;
/** Whether the text is typed and not kept yet. */
let unkept = false;

/** Takes over what was typed; compares and keeps it soon. */
export function type(sdl: string): void {
  text.value = sdl;
  needsForce.value = false;
  outcome.value = undefined;
  unkept = true;
  clearTimeout(soon);
  soon = setTimeout(() => {
    void compare();
    void keep(draftOf(sdl));
  }, COMPARE_AFTER_MS);
}

const draftOf = (sdl: string): Draft => ({ id: DRAFT, sdl, base: base.value });

/** Keeps a draft; one that says what is applied is none. */
async function keep(draft: Draft): Promise<void> {
  if (draft.sdl === applied.value?.sdl) await remove('drafts', draft.id);
  else await put('drafts', draft);
  if (text.value === draft.sdl) unkept = false;
  leavings.settle(draft.id);
}

whenLeaving(() => {
  if (unkept) leavings.leave(draftOf(text.value));
});

let asked = 0;

async function compare(): Promise<void> {
  settled.value = text.value;
  asked += 1;
  const turn = asked;
  try {
    const found = text.value.trim() ? await diffSchema(text.value) : { __typename: 'SchemaDiff' as const, changes: [] };
    if (turn !== asked) return;
    trouble.value = '';
    faults.value = found.__typename === 'InvalidSchema' ? found.errors : [];
    changes.value = found.__typename === 'SchemaDiff' ? found.changes : [];
  } catch (error) {
    if (turn === asked) trouble.value = messageOf(error);
  }
}

/** Back to what is applied. */
export async function discard(): Promise<void> {
  await remove('drafts', DRAFT);
  base.value = applied.value?.version ?? 0;
  replaceText(applied.value?.sdl || (base.value === 0 ? FIRST_SCHEMA : ''));
}

/** Puts a text in the editor, for instance one of the history. */
export async function propose(sdl: string): Promise<void> {
  replaceText(sdl);
  await keep(draftOf(sdl));
}

/** Applies the text with the breaking changes that are accepted, or tries how that would go. */
export async function apply(options: { dryRun: boolean; force: boolean }): Promise<boolean> {
  busy.value = options.dryRun ? 'Trying' : 'Applying';
  const stop = followProgress(found => {
    progress.value = found;
  });
  outcome.value = undefined;
  try {
    const accept = [...new Set(changes.value.filter(isAccepted).map(change => change.coordinate))];
    const result = await applySchema(text.value, { ...options, accept, expectedVersion: base.value });
    needsForce.value = result.__typename === 'RefusedChange';
    outcome.value = tell(result, options.dryRun);
    if (result.__typename === 'InvalidSchema') faults.value = result.errors;
    if (result.__typename !== 'AppliedSchema' || options.dryRun) return false;
    await remove('drafts', DRAFT);
    applied.value = { sdl: text.value, version: result.version };
    base.value = result.version;
    // An answer about the text before it was applied is no longer true.
    asked += 1;
    settled.value = text.value;
    changes.value = [];
    accepted.value = new Set();
    await look();
    return true;
  } catch (error) {
    outcome.value = { good: false, text: messageOf(error) };
    return false;
  } finally {
    stop();
    busy.value = '';
  }
}

export function tell(result: Applied, dryRun: boolean): { good: boolean; text: string } {
  switch (result.__typename) {
    case 'AppliedSchema': {
      const written =
        result.backfilled === '0'
          ? ''
          : ` ${dryRun ? 'It indexes' : 'Indexed'} ${counted(Number(result.backfilled), 'record')}.`;
      return {
        good: true,
        text: dryRun ? `This can be applied.${written}` : `Version ${result.version} is live.${written}`,
      };
    }
    case 'InvalidSchema':
      return { good: false, text: 'Fix the underlined errors first.' };
    case 'RefusedChange':
      return { good: false, text: result.reason };
    case 'VersionMismatch':
      return {
        good: false,
        text: `Version ${result.found} was applied in the meantime; you started from version ${result.expected}. Review the changes, then apply again.`,
      };
  }
}

/** After a mismatch: from now on the text is meant against what is applied. */
export async function rebase(): Promise<void> {
  try {
    applied.value = await declaredSchema();
    base.value = applied.value.version;
    await keep(draftOf(text.value));
    outcome.value = undefined;
    await compare();
  } catch (error) {
    trouble.value = messageOf(error);
  }
}
