//! A file into a collection: which column goes where, what the first records become, what the file leaves open, and what
//! came of it. The server reads the file; nothing of it is imported twice.

import { isInputObjectType } from 'graphql';
import { useEffect, useRef, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { isCancelled, messageOf } from '../../api/errors';
import {
  FILE_BYTES_MAX,
  type Imported,
  importFile,
  type OnConflict,
  type Preview,
  previewFile,
  type Question,
  type ReadOptions,
} from '../../api/files';
import type { Collection } from '../../collection';
import { schema } from '../../state/server';
import { Dialog } from '../../ui/Dialog';
import { saveFile } from '../../ui/download';
import { count, counted, recordsOf } from '../../words';
import { answered, choicesOf, likely, plain } from './question';
import { rejectedObjects, rejectedRows, textOf } from './rejected';
import { fieldsToFill } from './rules';

const ROWS_SHOWN = 5;

export function Import({ collection, onClose, onDone }: { collection: Collection; onClose(): void; onDone(): void }) {
  const [file, setFile] = useState<File>();
  const [options, setOptions] = useState<ReadOptions>({});
  const [preview, setPreview] = useState<Preview>();
  /** Columns that are no field, and nobody has said yet what becomes of them. */
  const [unknown, setUnknown] = useState<readonly string[]>([]);
  const [onConflict, setOnConflict] = useState<OnConflict>('REFUSE');
  /** Under a label rows are new, whatever was imported from a file of this name. */
  const [label, setLabel] = useState('');
  const [done, setDone] = useState<Imported>();
  const [fault, setFault] = useState('');
  const [busy, setBusy] = useState('');
  const controller = useRef<AbortController | undefined>(undefined);

  /** One thing at a time: what began before is given up. */
  const work = async (name: string, task: (signal: AbortSignal) => Promise<void>) => {
    controller.current?.abort();
    const mine = new AbortController();
    controller.current = mine;
    setBusy(name);
    setFault('');
    try {
      await task(mine.signal);
    } catch (error) {
      if (!isCancelled(error)) setFault(messageOf(error));
    }
    if (controller.current === mine) setBusy('');
  };
  const look = (chosen: File, given: ReadOptions) =>
    work('Reading', async signal => {
      const upload = { collection: collection.name, file: chosen, options: given };
      const found = await previewFile(upload, ROWS_SHOWN, signal);
      setPreview(found.preview);
      setOptions(found.options);
      setUnknown(before => [...before, ...found.unknown]);
    });
  const choose = (chosen: File | undefined) => {
    setFile(undefined);
    setPreview(undefined);
    setUnknown([]);
    setLabel('');
    setDone(undefined);
    if (!chosen) return;
    if (chosen.size > FILE_BYTES_MAX) {
      setFault('The file is larger than 64 MB. Use `vivarium import` for files of any size.');
      return;
    }
    setFile(chosen);
    void look(chosen, {});
  };
  const say = (more: ReadOptions) => {
    const next = { ...options, ...more };
    setOptions(next);
    setDone(undefined);
    if (file) void look(file, next);
  };
  const start = () =>
    work('Importing', async signal => {
      if (!file) return;
      setDone(await importFile({ collection: collection.name, file, options, label }, onConflict, signal));
      onDone();
    });
  useEffect(() => () => controller.current?.abort(), []);

  const question = done?.question ?? preview?.question;
  const isOver = done !== undefined && !done.question;
  return (
    <Dialog label={`Import ${recordsOf(collection)}`} onClose={onClose}>
      <div class="body" role="region" aria-label="Import" tabIndex={0}>
        <h2>Import {recordsOf(collection)}</h2>
        <p>
          <label>
            CSV or JSON, also packed with gzip or zstd:{' '}
            <input
              type="file"
              accept=".csv,.tsv,.json,.jsonl,.ndjson,.geojson,.gz,.zst"
              onChange={event => choose(event.currentTarget.files?.[0])}
            />
          </label>
        </p>
        {fault && (
          <p class="bad" role="alert">
            {fault}
          </p>
        )}
        {question && <Ask key={question.message} question={question} say={say} />}
        {preview && !isOver && (
          <>
            {unknown.length > 0 && (
              <p class="note warn-note" role="alert">
                <span class="grow">
                  Choose a field of {collection.name} for <b>{someOf(unknown)}</b>, or skip{' '}
                  {unknown.length === 1 ? 'it' : 'them'}.
                </span>
                <button type="button" class="plain" onClick={() => setUnknown([])}>
                  Skip {counted(unknown.length, 'column')}
                </button>
              </p>
            )}
            <Columns
              preview={preview}
              options={options}
              unknown={unknown}
              collection={collection}
              onField={(title, columns) => {
                setUnknown(unknown.filter(one => one !== title));
                say({ columns });
              }}
            />
            <Rows preview={preview} />
            {preview.columns.length > 0 && (
              <p>
                <label>
                  Empty cells:{' '}
                  <select
                    value={options.null?.includes('') ? 'null' : ''}
                    onChange={event => say({ null: event.currentTarget.value ? [''] : undefined })}
                    disabled={busy !== ''}
                  >
                    <option value="">Use the default of the field</option>
                    <option value="null">Set to null</option>
                  </select>
                </label>
              </p>
            )}
            {file && !hasKey(collection) && (
              <p>
                <label>
                  Rows that were imported from {file.name} before:{' '}
                  <select
                    value={label && 'new'}
                    onChange={event => setLabel(event.currentTarget.value && new Date().toISOString())}
                    disabled={busy !== ''}
                  >
                    <option value="">Skip</option>
                    <option value="new">Import again, as new records</option>
                  </select>
                </label>
              </p>
            )}
            <label>
              If a record exists with other values:{' '}
              <select
                value={onConflict}
                onChange={event => setOnConflict(event.currentTarget.value as OnConflict)}
                disabled={busy !== ''}
              >
                <option value="REFUSE">Reject the row</option>
                <option value="IGNORE">Keep the record</option>
                <option value="UPDATE">Update the record</option>
              </select>
            </label>
          </>
        )}
        {done && file && preview && <Outcome done={done} save={() => saveRejected(file, preview, done, options)} />}
      </div>
      <div class="buttons">
        {busy && (
          <span class="grow muted" role="status">
            <progress aria-label={busy} /> {busy}
          </span>
        )}
        <button type="button" class="ghost" onClick={onClose}>
          {isOver ? 'Close' : 'Cancel'}
        </button>
        {!isOver && (
          <button
            type="button"
            class="run"
            disabled={!preview || question !== null || unknown.length > 0 || busy !== ''}
            onClick={() => void start()}
          >
            Import
          </button>
        )}
      </div>
    </Dialog>
  );
}

/** Whether a row can name its record. Otherwise it is known by its file and what stands in it. */
function hasKey({ name }: Collection): boolean {
  const keys = schema.value?.getType(`${name}Key`);
  return isInputObjectType(keys) && Object.keys(keys.getFields()).some(key => key !== 'id');
}

/** What the file leaves open, with the answers that it can have. */
function Ask({ question, say }: { question: Question; say(options: ReadOptions): void }) {
  const [text, setText] = useState(() => likely(question));
  const choices = choicesOf(question);
  return (
    <form
      class="note warn-note"
      aria-label="Question"
      onSubmit={event => {
        event.preventDefault();
        say(answered(question, text));
      }}
    >
      <span class="whole" role="alert">
        {question.line !== null && <b>Line {count(question.line)}: </b>}
        {plain(question.message)}
      </span>
      {choices.map(choice => (
        <button key={choice.name} type="button" class="plain" onClick={() => say(choice.options)}>
          {choice.name}
        </button>
      ))}
      {question.option && question.option !== 'columns' && choices.length === 0 && (
        <>
          <input
            aria-label={NAMES[question.option] ?? question.option}
            value={text}
            onInput={event => setText(event.currentTarget.value)}
          />
          <button type="submit" class="plain">
            Use this {NAMES[question.option]?.toLowerCase() ?? 'answer'}
          </button>
        </>
      )}
    </form>
  );
}

const NAMES: Partial<Record<keyof ReadOptions, string>> = {
  encoding: 'Encoding',
  timeZone: 'Time zone',
  skip: 'Number of lines to skip',
};

interface ColumnsProps {
  preview: Preview;
  options: ReadOptions;
  unknown: readonly string[];
  collection: Collection;
  /** A column has a field, or none. `columns` is the option that says so of all. */
  onField(title: string, columns: string[]): void;
}

const NAMED_MAX = 4;

/** Names in a sentence, as many as it bears. */
const someOf = (names: readonly string[]): string =>
  names.length > NAMED_MAX
    ? `${names.slice(0, NAMED_MAX - 1).join(', ')} and ${names.length - NAMED_MAX + 1} more`
    : names.join(', ');

/** Columns with one title are told apart as `note#1` and `note#2`. */
function numbered(columns: Preview['columns']): Preview['columns'] {
  const nth = new Map<string, number>();
  return columns.map(({ title, field }) => {
    const isAlone = columns.filter(one => one.title === title).length === 1;
    nth.set(title, (nth.get(title) ?? 0) + 1);
    return { title: isAlone ? title : `${title}#${nth.get(title)}`, field };
  });
}

/** No field is called so. */
const UNKNOWN = '?';

/** Which field each column goes into. Members of JSON objects are listed only where they are no field. */
function Columns({ preview, options, unknown, collection, onField }: ColumnsProps) {
  const [known, setKnown] = useState(() => collection.fields.map(field => field.name));
  useEffect(() => {
    // Without the declared schema only hidden fields are missing here.
    declaredSchema().then(
      ({ sdl }) => setKnown(fieldsToFill(sdl, collection.name)),
      () => undefined,
    );
  }, []);
  const said = options.columns ?? [];
  const titleOf = (one: string) => one.slice(0, one.lastIndexOf('='));
  const seen = numbered(preview.columns);
  const titles = seen.map(column => column.title);
  const columns = [
    ...seen,
    ...said
      .filter(one => !titles.includes(titleOf(one)))
      .map(one => ({ title: titleOf(one), field: one.slice(one.lastIndexOf('=') + 1) || null })),
  ];
  if (columns.length === 0) return null;
  const fields = [...new Set([...known, ...columns.flatMap(one => one.field ?? [])])];
  return (
    <table class="grid">
      <thead>
        <tr>
          <th scope="col">column</th>
          <th scope="col">field</th>
        </tr>
      </thead>
      <tbody>
        {columns.map(({ title, field }) => (
          <tr key={title}>
            <td class="mono" title={title}>
              {title}
            </td>
            <td>
              <select
                aria-label={`Field for ${title}`}
                value={unknown.includes(title) ? UNKNOWN : (field ?? '')}
                onChange={event =>
                  onField(title, [
                    ...said.filter(one => titleOf(one) !== title),
                    `${title}=${event.currentTarget.value}`,
                  ])
                }
              >
                {unknown.includes(title) && (
                  <option value={UNKNOWN} disabled>
                    Choose
                  </option>
                )}
                <option value="">Skip</option>
                {fields.map(name => (
                  <option key={name} value={name}>
                    {name}
                  </option>
                ))}
              </select>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Rows({ preview }: { preview: Preview }) {
  if (preview.rows.length === 0) return preview.question ? null : <p class="muted">This file contains no records.</p>;
  return (
    <>
      <h3>Preview</h3>
      {preview.rows.map(row => (
        <pre key={row.line} class={row.reason ? 'bad' : 'muted'}>
          {row.reason ? `Line ${count(row.line)}, ${row.field}: ${plain(row.reason)}` : JSON.stringify(row.record)}
        </pre>
      ))}
    </>
  );
}

/** Writes the rejected rows into a file of their own. */
async function saveRejected(file: File, preview: Preview, { rejects }: Imported, { encoding }: ReadOptions) {
  const titles = preview.columns.map(column => column.title);
  const text = await textOf(file, encoding);
  const rows = titles.length > 0 ? rejectedRows(text, titles, rejects) : rejectedObjects(text, rejects);
  if (!rows) throw new Error('These rows cannot be told from others. Edit the file instead.');
  const name = file.name.replace(/\.gz$/i, '').replace(/(\.\w+)?$/, '.rejected$1');
  // Spreadsheets read UTF-8 where a mark says so.
  saveFile(name, titles.length > 0 ? ['\ufeff', rows] : [rows]);
}

function Outcome({ done, save }: { done: Imported; save(): Promise<void> }) {
  const { created, there, differ, updated, rejected, rejects } = done;
  const [fault, setFault] = useState('');
  return (
    <>
      <p role="status">
        <b class="ok">{counted(created, 'new record')}</b>
        {updated > 0 && ` · ${count(updated)} updated`}
        {there > 0 && ` · ${count(there)} already there`}
        {differ > 0 && `, ${count(differ)} of them with other values`}
        {rejected > 0 && <b class="bad"> · {count(rejected)} rejected</b>}
      </p>
      {rejected > 0 && (
        <>
          <p class="muted">Correct the rejected lines and import the file again. Other lines are not imported twice.</p>
          <p>
            <button type="button" class="plain" onClick={() => save().catch(error => setFault(messageOf(error)))}>
              Download {rejected > rejects.length ? `the first ${count(rejects.length)}` : 'the'} rejected rows
            </button>
          </p>
          {fault && (
            <p class="bad" role="alert">
              {fault}
            </p>
          )}
        </>
      )}
      {rejects.length > 0 && (
        <ul class="errors all" aria-label="Rejected">
          {rejects.map(({ line, field, reason }) => (
            <li key={line}>
              <b class="mono">
                Line {count(line)}
                {field && `, ${field}`}
              </b>{' '}
              <span>{plain(reason)}</span>
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
