//! A file into a collection: which column goes where, what the first records become, what the file leaves open, and what
//! came of it. The server reads the file, and skips the rows that it has imported before.

import { useEffect, useRef, useState } from 'preact/hooks';
import { isCancelled, messageOf, reasonOf, UnreadableFile } from '../../api/errors';
import {
  type Consents,
  FILE_BYTES_MAX,
  type Imported,
  importFile,
  type OnConflict,
  type Origin,
  type Preview,
  previewFile,
  type Question,
  type ReadOptions,
  type Renamed,
  TOO_LARGE,
} from '../../api/files';
import type { Collection } from '../../collection';
import { refreshCounts } from '../../state/counts';
import { collections } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { FILE_ENDINGS, useFileDrop } from '../../ui/file-drop';
import { useAction } from '../../ui/useAction';
import { useStateOf } from '../../ui/useStateOf';
import { counted, recordsOf, size } from '../../words';
import { Ask } from './import/Ask';
import { Columns } from './import/Columns';
import { AskOrigin, OriginChoice } from './import/Origins';
import { Outcome, saveRejected, tellImported } from './import/Outcome';
import { earlierOrigins, hasRecords, mayHaveKeylessRows, originOf, rememberOrigin } from './import/origin';
import { Rows } from './import/Rows';
import { columnName, someOf } from './question';
import './import/import.css';

const ROWS_SHOWN = 8;

const NO_CONSENTS: Consents = { onConflict: 'REFUSE', withoutTriggers: false };

const PARTLY_IMPORTED = 'Some rows may have been imported. Check the records before you import the file again.';

const LISTS: Question = { option: 'listSeparator', message: 'Some cells may be lists. Split them:', line: null };

interface Props {
  collection: Pick<Collection, 'name' | 'plural'>;
  /** A file that was chosen before. If its import is confirmed, it starts unless the file leaves something open. */
  given?: { file: File; options: ReadOptions; renamed?: Renamed; isConfirmed: boolean };
  onClose(): void;
  onDone(imported: Imported): void;
}

export function Import({ collection, given, onClose, onDone }: Props) {
  const [file, setFile] = useState<File>();
  const [options, setOptions] = useState<ReadOptions>({});
  const [preview, setPreview] = useState<Preview>();
  /** Columns that are no field, and nobody has said yet what becomes of them. */
  const [unknown, setUnknown] = useState<readonly string[]>([]);
  const [consents = NO_CONSENTS, setConsents] = useStateOf<Consents>(file);
  const [chosenOrigin, setOrigin] = useStateOf<Origin>(file);
  const [isKeyless, setKeyless] = useState(false);
  /** Existing records may have come from the same rows, and no key would show that. */
  const [mayDuplicate, setMayDuplicate] = useState(false);
  const [done, setDone] = useState<Imported>();
  const { run, isRunning: isImporting, error: fault, setError: setFault } = useAction();
  const [isReading, setReading] = useState(false);
  const reading = useRef<AbortController | undefined>(undefined);

  const earlier = earlierOrigins(collection.name);
  const knownOrigin = chosenOrigin ?? (file && originOf(collection.name, file.name));
  const isOriginOpen = preview !== undefined && mayDuplicate && !knownOrigin;

  // The server cannot stop an import.
  const start = (chosen: File, read: ReadOptions, agreed = consents) =>
    run({
      name: chosen.name,
      work() {
        const origin = knownOrigin ?? { name: chosen.name };
        rememberOrigin(collection.name, origin, chosen.name);
        return importFile({ collection: collection.name, file: chosen, options: read, origin }, agreed)
          .catch(error => {
            throw error instanceof UnreadableFile ? error : new Error(`${reasonOf(error)} ${PARTLY_IMPORTED}`);
          })
          .finally(refreshCounts);
      },
      show(imported) {
        setDone(imported);
        onDone(imported);
      },
      tell: imported => `${chosen.name}: ${tellImported(imported)}`,
    });
  /** Replaces the reading that began before. */
  const look = async (chosen: File, read: ReadOptions, { isConfirmed = false } = {}) => {
    reading.current?.abort();
    const mine = new AbortController();
    reading.current = mine;
    setReading(true);
    setFault('');

    try {
      const upload = { collection: collection.name, file: chosen, options: read, renamed: given?.renamed };
      const found = await previewFile(upload, ROWS_SHOWN, mine.signal);
      const lacksKeys = await mayHaveKeylessRows({ ...upload, options: found.options }, found.preview, mine.signal);
      const isRisky = lacksKeys && (await hasRecords(collection.name));
      mine.signal.throwIfAborted();
      setKeyless(lacksKeys);
      setMayDuplicate(isRisky);
      setPreview(found.preview);
      setOptions(found.options);
      setUnknown(before => [...before, ...found.unknown]);
      const isOpen = found.preview.question || found.unknown.length > 0 || found.preview.rows.some(row => row.reason);
      if (isConfirmed && !isOpen && !isRisky) void start(chosen, found.options);
    } catch (error) {
      if (!isCancelled(error)) setFault(messageOf(error));
    }
    if (reading.current === mine) setReading(false);
  };
  const choose = (chosen: File | undefined) => {
    if (!chosen) return;
    reading.current?.abort();
    setFile(undefined);
    setPreview(undefined);
    setUnknown([]);
    setDone(undefined);
    if (chosen.size > FILE_BYTES_MAX) return setFault(TOO_LARGE);
    setFile(chosen);
    void look(chosen, {});
  };
  const say = (more: ReadOptions) => {
    if (isImporting) return;
    const next = { ...options, ...more };
    setOptions(next);
    setDone(undefined);
    if (file) void look(file, next);
  };
  const busy = isImporting ? 'Importing' : isReading ? 'Reading' : '';
  const isOverWindow = useFileDrop(([first]) => isImporting || choose(first), { inDialog: true });
  useEffect(() => {
    if (given) {
      setFile(given.file);
      void look(given.file, given.options, given);
    }
    return () => reading.current?.abort();
  }, []);

  const asked = done?.question ?? preview?.question;
  const question = asked?.option === 'withoutTriggers' ? undefined : asked;
  const skipTriggers = () => {
    const agreed = { ...consents, withoutTriggers: true };
    setConsents(agreed);
    if (file) void start(file, options, agreed);
  };
  const isOver = done !== undefined && !done.question;
  const fields = collections.value.find(one => one.name === collection.name)?.fields ?? [];
  const lists = fields.filter(field => field.list || field.kind === 'many').map(field => field.name);
  const isListRejected = (done?.rejects ?? preview?.rows)?.some(row => row.reason && lists.includes(row.field ?? ''));
  return (
    <Dialog label={`Import ${recordsOf(collection)}`} ignoresBackdrop={file !== undefined} onClose={onClose}>
      <div class="body import" role="region" aria-label="Import" tabIndex={0}>
        <h2>Import {recordsOf(collection)}</h2>
        <label class="import-file" data-over={isOverWindow ? '' : undefined}>
          <span class="plain">Choose {file ? 'another' : 'a'} file</span>
          {file ? (
            <span>
              <b>{file.name}</b> <span class="muted">{size(file.size)}</span>
            </span>
          ) : (
            <span class="muted">or drop it here: CSV or JSON, also compressed with gzip or zstd</span>
          )}
          <input
            type="file"
            accept={FILE_ENDINGS}
            disabled={isImporting}
            onChange={({ currentTarget }) => {
              choose(currentTarget.files?.[0]);
              // So that the same file can be chosen again after it was corrected.
              currentTarget.value = '';
            }}
          />
        </label>
        {fault && (
          <p class="bad" role="alert">
            {fault}
          </p>
        )}
        {question && <Ask key={question.message} question={question} say={say} />}
        {asked?.option === 'withoutTriggers' && (
          <p class="note warn-note">
            <span class="grow" role="alert">
              {asked.problem ?? asked.message}
            </span>
            <button type="button" class="plain" disabled={busy !== ''} onClick={skipTriggers}>
              Import without triggers
            </button>
          </p>
        )}
        {!question && !isImporting && isListRejected && !options.listSeparator && <Ask question={LISTS} say={say} />}
        {preview && !isOver && unknown.length > 0 && (
          <p class="note warn-note" role="alert">
            <span class="grow">
              Choose a field of {collection.name} for <b>{someOf(unknown.map(columnName))}</b>, or skip{' '}
              {unknown.length === 1 ? 'it' : 'them'}.
            </span>
            <button type="button" class="plain" onClick={() => setUnknown([])}>
              Skip {counted(unknown.length, 'column')}
            </button>
          </p>
        )}
        {file && isOriginOpen && !isOver && !isImporting && (
          <AskOrigin name={file.name} earlier={earlier} onChoose={setOrigin} />
        )}
        {preview && !isOver && (
          <div class="import-tables">
            <Columns
              preview={preview}
              options={options}
              unknown={unknown}
              isLocked={isImporting}
              collection={collection.name}
              onField={(title, columns) => {
                setUnknown(unknown.filter(one => one !== title));
                say({ columns });
              }}
            />
            <Rows preview={preview} />
          </div>
        )}
        {done && asked?.option !== 'withoutTriggers' && file && preview && (
          <Outcome done={done} save={() => saveRejected(file, preview, done, options)} />
        )}
      </div>
      {preview && (!isOver || done.rejected > 0) && (
        <div class="import-options">
          <label>
            If a record exists with other values
            <select
              value={consents.onConflict}
              onChange={event => {
                setConsents({ ...consents, onConflict: event.currentTarget.value as OnConflict });
                setDone(undefined);
              }}
              disabled={busy !== ''}
            >
              <option value="REFUSE">Reject the row</option>
              <option value="IGNORE">Keep the record</option>
              <option value="UPDATE">Update the record</option>
            </select>
          </label>
          {!isOver && file && isKeyless && !isOriginOpen && (
            <OriginChoice
              origin={knownOrigin ?? { name: file.name }}
              earlier={earlier}
              isLocked={busy !== ''}
              onChoose={setOrigin}
            />
          )}
        </div>
      )}
      <div class="buttons">
        {busy && (
          <span class="grow muted" role="status">
            <progress aria-label={busy} /> {busy}
            {isImporting && '. It cannot be stopped, and goes on if you close this.'}
          </span>
        )}
        <button type="button" class="ghost" onClick={onClose}>
          {isOver || isImporting ? 'Close' : 'Cancel'}
        </button>
        {!isOver && (
          <button
            type="button"
            class="run"
            disabled={!preview || Boolean(asked) || unknown.length > 0 || isOriginOpen || busy !== ''}
            onClick={() => file && void start(file, options)}
          >
            Import
          </button>
        )}
      </div>
    </Dialog>
  );
}
