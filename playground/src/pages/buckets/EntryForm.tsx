//! One entry of a bucket, to read, change or delete. It follows the writes of others until something is typed. It is
//! written only over the version at which editing began, and what was typed stays until it is saved or discarded.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { isUnanswered, messageOf, messageOfWrite } from '../../api/errors';
import { replaceDocument } from '../../editor/create';
import { resultLanguage } from '../../editor/result';
import { indent, parseJson } from '../../json';
import { millisOf, timeText } from '../../moment';
import { isKey, SHORTCUTS, shown } from '../../shortcuts';
import { Editor, useEditor } from '../../ui/Editor';
import { FormDialog } from '../../ui/FormDialog';
import { Time } from '../../ui/Time';
import { toast } from '../../ui/Toast';
import { useLifetime } from '../../ui/useLifetime';
import { serverNow } from '../past/as-of';
import { Conflict, draftSlot, type Entry, EntryWriter, loadEntry } from './kv';

interface Props {
  bucket: string;
  /** Absent for a new one. */
  entry?: Entry;
  /** Another client has deleted it, or it has expired. */
  isGone?: boolean;
  mayPut: boolean;
  mayDelete: boolean;
  onDone(isWritten: boolean): void;
}

interface Draft {
  key: string;
  text: string;
  expiry: 'never' | 'keep' | keyof typeof UNITS;
  amount: string;
  /** Of the entry when editing began. */
  version?: string;
  expiresAt?: string | null;
}

/** In seconds. */
const UNITS = { seconds: 1, minutes: 60, hours: 3_600, days: 86_400 };
const KEY_BYTES_MAX = 1_024;
const CHANGED = 'Not saved, because someone else has written it. Open it again to see what you typed.';

const textOf = (entry: Entry) => indent(JSON.stringify(entry.value));

const draftOf = (entry?: Entry): Draft => ({
  key: entry?.key ?? '',
  text: entry ? textOf(entry) : '',
  expiry: entry?.expiresAt ? 'keep' : 'never',
  amount: '30',
  version: entry?.version,
  expiresAt: entry?.expiresAt,
});

const hasChosenExpiry = ({ expiry, expiresAt }: Draft): boolean => expiry !== (expiresAt ? 'keep' : 'never');

/** The draft as a change of another client's entry. It takes their expiry, unless the user has chosen one. */
function rebased(draft: Draft, theirs: Entry | null): Draft {
  if (!theirs) return { ...draft, version: undefined };
  const { expiry, expiresAt, version } = draftOf(theirs);
  return { ...draft, expiry: hasChosenExpiry(draft) ? draft.expiry : expiry, expiresAt, version };
}

function faultsOf({ key, text, expiry, amount }: Draft): Partial<Record<'key' | 'text' | 'amount', string>> {
  const faults: ReturnType<typeof faultsOf> = {};
  if (key === '' || new Blob([key]).size > KEY_BYTES_MAX) faults.key = 'A key has 1 to 1,024 bytes.';
  if (expiry in UNITS && !/^[1-9]\d{0,9}$/.test(amount)) faults.amount = 'Write a whole number above 0.';
  try {
    if (JSON.parse(text) === null) faults.text = 'The value null cannot be stored here. Delete the entry instead.';
  } catch (error) {
    faults.text = `This is not JSON; a text needs double quotes. ${messageOf(error)}`;
  }
  return faults;
}

/** A put replaces the expiry, so keeping it means sending the time that is left. */
async function ttlOf({ expiry, amount, expiresAt }: Draft): Promise<string | undefined> {
  if (expiry === 'never') return undefined;
  if (expiry !== 'keep') return `PT${Number(amount) * UNITS[expiry]}S`;
  const seconds = Math.floor((Date.parse(expiresAt ?? '') - millisOf(await serverNow())) / 1_000);
  if (!(seconds > 0)) throw new Error('That time has passed. Choose another expiry.');
  return `PT${seconds}S`;
}

export function EntryForm({ bucket, entry, isGone, mayPut, mayDelete, onDone }: Props) {
  const slot = draftSlot(bucket, entry?.key);
  const [isResumed] = useState(() => sessionStorage.getItem(slot) !== null);
  const [typed, setTyped] = useState<Draft | null>(() => JSON.parse(sessionStorage.getItem(slot) ?? 'null'));
  const stored = useMemo(() => draftOf(entry), [entry?.version]);
  const draft = typed ?? stored;
  const [isChecked, setChecked] = useState(false);
  const [error, setError] = useState('');
  /** What another client has stored in the meantime; null if it deleted the entry. */
  const [theirs, setTheirs] = useState<Entry | null>();
  /** The entry as it was when the user asked to delete it. */
  const [deleting, setDeleting] = useState<Entry>();
  /** The draft was sent as it is, and got no response. */
  const [isInDoubt, setInDoubt] = useState(false);
  const [writer] = useState(() => new EntryWriter());
  const isSaving = useRef(false);
  /** What was typed after the last save began. */
  const later = useRef<Draft | undefined>(undefined);
  const lifetime = useLifetime();
  const editor = useEditor();
  const keyInput = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const opener = document.activeElement;
    (entry ? editor.current : keyInput.current)?.focus();
    keyInput.current?.select();
    return () => opener instanceof HTMLElement && opener.focus();
  }, []);
  useEffect(() => {
    if (editor.current) replaceDocument(editor.current, draft.text);
  }, [stored]);

  const faults = isChecked ? faultsOf(draft) : {};
  const differs = (one: Draft) => JSON.stringify(one) !== JSON.stringify(stored);
  const isChanged = differs(draft);
  const maySave = mayPut && (!entry || isChanged);
  const keep = (next: Draft) => {
    setTyped(differs(next) ? next : null);
    setTheirs(undefined);
    setInDoubt(false);
    try {
      if (differs(next)) sessionStorage.setItem(slot, JSON.stringify(next));
      else sessionStorage.removeItem(slot);
    } catch {
      setError('This browser has no storage space left, so a reload would lose this text.');
    }
  };
  const change = (part: Partial<Draft>) => {
    // A version is that of one key.
    const next = { ...draft, ...part, ...('key' in part && { version: undefined }) };
    later.current = next;
    keep(next);
  };
  const finish = (message?: string) => {
    sessionStorage.removeItem(slot);
    if (message) toast(message);
    // Another entry may be open by now.
    if (!lifetime.aborted) onDone(message !== undefined);
  };
  /** The form closes only if it still shows what was sent. Later typing stays, as a change of the saved version. */
  const afterSave = ({ key, version }: Entry) => {
    const typedSince = later.current;
    if (lifetime.aborted) {
      if (sessionStorage.getItem(slot) === JSON.stringify(draft)) sessionStorage.removeItem(slot);
      toast(`Saved ${key}.`);
    } else if (typedSince && JSON.stringify(typedSince) !== JSON.stringify(draft)) {
      keep({ ...typedSince, version: typedSince.key === key ? version : undefined });
      toast(`Saved ${key}. What you typed since is not saved yet.`);
    } else finish(`Saved ${key}.`);
  };
  const isOwn = (other: Entry) => isInDoubt && JSON.stringify(other.value) === JSON.stringify(parseJson(draft.text));
  const showConflict = (other: Entry | null) => (other && isOwn(other) ? afterSave(other) : setTheirs(other));
  const save = async (over: Draft) => {
    setChecked(true);
    if (isSaving.current || Object.keys(faultsOf(draft)).length > 0) return;
    isSaving.current = true;
    later.current = undefined;
    setError('');
    try {
      afterSave(
        await writer.put({ bucket, key: draft.key, text: draft.text, ttl: await ttlOf(over), version: over.version }),
      );
    } catch (failure) {
      if (isUnanswered(failure) && !later.current) setInDoubt(true);
      if (lifetime.aborted) toast(`${draft.key}: ${failure instanceof Conflict ? CHANGED : messageOfWrite(failure)}`);
      else if (failure instanceof Conflict)
        await loadEntry(bucket, draft.key).then(showConflict, other => setError(messageOf(other)));
      else setError(messageOfWrite(failure));
    }
    isSaving.current = false;
  };
  // In the capture phase, because the editor would insert a line.
  const saveByKey = (event: KeyboardEvent) => {
    if (!isKey(event, SHORTCUTS.run.key)) return;
    event.preventDefault();
    event.stopPropagation();
    if (maySave) void save(draft);
  };
  const remove = async (old: Entry) => {
    await writer.delete(bucket, old).catch(failure => {
      throw failure instanceof Conflict
        ? new Error('It has changed since you opened it. Open it again first.')
        : failure;
    });
    finish(`Deleted ${old.key}.`);
  };

  return (
    <>
      <div class="bar">
        <h2 class="title grow ellipsis buckets-title">{entry?.key ?? 'New entry'}</h2>
        {entry && (
          <span class="muted">
            <Time short of={entry.version} />
          </span>
        )}
        <button type="button" class="ghost icon" aria-label="Close the entry" onClick={() => onDone(false)}>
          ×
        </button>
      </div>
      {entry && (isGone || (draft.version !== entry.version && !isOwn(entry))) && theirs === undefined && (
        <p class="note warn-note" role="status">
          {isGone
            ? 'This entry was deleted, or has expired.'
            : 'Someone else has changed this entry since you began to edit it.'}
        </p>
      )}
      {isResumed && isChanged && (
        <p class="note warn-note" role="status">
          This is what you typed earlier. It is not saved.
        </p>
      )}
      <div class="grow scroll form pad" onKeyDownCapture={saveByKey}>
        {!entry && (
          <label class="column">
            Key
            <input
              ref={keyInput}
              class="mono"
              dir="auto"
              spellcheck={false}
              aria-invalid={faults.key !== undefined}
              value={draft.key}
              onInput={event => change({ key: event.currentTarget.value })}
            />
          </label>
        )}
        <Fault text={faults.key} />
        <span>Value, as JSON</span>
        <div class={faults.text ? 'buckets-editor invalid' : 'buckets-editor'}>
          <Editor
            label="Value"
            doc={draft.text}
            language={resultLanguage()}
            hint='{ "items": [7] }'
            readOnly={!mayPut}
            onChange={text => change({ text })}
            view={editor}
          />
        </div>
        <Fault text={faults.text} />
        {mayPut && <Expiry draft={draft} isInvalid={faults.amount !== undefined} change={change} />}
        <Fault text={faults.amount} />
        <Fault text={error} />
        {theirs !== undefined && (
          <div class="buckets-conflict" role="alert">
            <p>
              <b class="warn">Not saved.</b>{' '}
              {!theirs
                ? 'The entry is gone now.'
                : entry
                  ? 'It was changed in the meantime, to:'
                  : 'This key exists, with:'}
            </p>
            {theirs && <pre>{indent(JSON.stringify(theirs.value), [], { charsMax: 600, stringCharsMax: 200 })}</pre>}
            {theirs && (theirs.expiresAt || draft.expiresAt) && (
              <p>
                {theirs.expiresAt ? `It expires at ${timeText(theirs.expiresAt)}.` : 'It no longer expires.'}{' '}
                {hasChosenExpiry(draft) ? 'Overwriting replaces that with your choice.' : 'Overwriting keeps that.'}
              </p>
            )}
            <button type="button" class="plain" onClick={() => void save(rebased(draft, theirs))}>
              {theirs ? 'Overwrite it' : 'Create it again'}
            </button>
          </div>
        )}
      </div>
      <div class="bar foot">
        {entry && !isGone && mayDelete && (
          <button type="button" class="ghost" onClick={() => setDeleting(entry)}>
            Delete
          </button>
        )}
        <span class="grow" />
        {isChanged && (
          <button type="button" class="ghost" onClick={() => finish()}>
            Discard
          </button>
        )}
        {mayPut && (
          <button
            type="button"
            class="run"
            title={shown(SHORTCUTS.run.key)}
            disabled={!maySave}
            onClick={() => void save(draft)}
          >
            Save
          </button>
        )}
      </div>
      {deleting && (
        <FormDialog
          title="Delete the entry"
          action="Delete"
          destructive
          onSubmit={() => remove(deleting)}
          onClose={() => setDeleting(undefined)}
        >
          <p>
            <code>{deleting.key}</code> is deleted from <code>{bucket}</code>. Buckets keep no history, so this cannot
            be undone.
          </p>
        </FormDialog>
      )}
    </>
  );
}

function Fault({ text }: { text?: string }) {
  return text ? (
    <p class="bad" role="alert">
      {text}
    </p>
  ) : null;
}

function Expiry({
  draft,
  isInvalid,
  change,
}: {
  draft: Draft;
  isInvalid: boolean;
  change(part: Partial<Draft>): void;
}) {
  return (
    <div class="buckets-expiry">
      <label>
        Expires{' '}
        <select
          value={draft.expiry}
          onChange={event => change({ expiry: event.currentTarget.value as Draft['expiry'] })}
        >
          <option value="never">never</option>
          {draft.expiresAt && <option value="keep">at {timeText(draft.expiresAt)}</option>}
          {Object.keys(UNITS).map(unit => (
            <option key={unit} value={unit}>
              in a number of {unit}
            </option>
          ))}
        </select>
      </label>
      {draft.expiry in UNITS && (
        <input
          inputMode="numeric"
          aria-label={`Number of ${draft.expiry}`}
          aria-invalid={isInvalid}
          value={draft.amount}
          onInput={event => change({ amount: event.currentTarget.value })}
        />
      )}
    </div>
  );
}
