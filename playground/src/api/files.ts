//! Records of files and files of records. The server reads and writes them, as it does for the command line: here no letter
//! and no digit is touched.

import { parseJson } from '../json';
import { received, requestOk, type Warn } from './request';

/** The server takes files up to this size; the command line takes any. */
export const FILE_BYTES_MAX = 64 * 1024 * 1024;
export const TOO_LARGE = 'The file is larger than 64 MB. The command "vivarium import" takes files of any size.';

/** What a person says of a file, where it does not say it itself. */
export interface ReadOptions {
  format?: 'csv' | 'jsonl' | 'copy';
  delimiter?: string;
  decimal?: string;
  dateOrder?: 'dmy' | 'mdy';
  timeZone?: string;
  encoding?: string;
  /** Whether the ' before a formula is the mark of an export for spreadsheets. */
  spreadsheet?: boolean;
  /** Whether lines may omit the empty cells at their end. */
  shortRows?: boolean;
  skip?: number;
  /** What separates the elements of a list within a cell. */
  listSeparator?: string;
  /** The member of a JSON object that holds the records. */
  records?: string;
  null?: string[];
  /** `Title=field`, or `Title=` for a column that is left out. */
  columns?: string[];
}

/** What has to be said before a file can be imported. */
export interface Question {
  /** The option that answers it; nothing where the file has to be changed. */
  option: keyof ReadOptions | null;
  message: string;
  /** The same without the advice for the command line, if it has any. */
  problem?: string | null;
  line: number | null;
  /** The column that it is about. */
  column?: string | null;
  /** The likely value of `records`. */
  suggestion?: string | null;
}

export interface ReadRow {
  line: number;
  record?: Record<string, unknown>;
  field?: string;
  reason?: string;
  /** The same without the advice for the command line, if it has any. */
  problem?: string | null;
  /** The member that is no field, if the row is rejected for one. */
  column?: string;
}

export interface Preview {
  columns: { title: string; field: string | null }[];
  rows: ReadRow[];
  more: boolean;
  question: Question | null;
}

/** A row that was not imported. */
export interface Reject {
  line: number;
  field: string;
  reason: string;
  /** The same without the advice for the command line, if it has any. */
  problem?: string | null;
}

/** What becomes of a record that is there with other values. */
export type OnConflict = 'REFUSE' | 'IGNORE' | 'UPDATE';

/** What the user allows the import of one file to do. */
export interface Consents {
  onConflict: OnConflict;
  /** An import fires no triggers, so the server asks first if there are some. */
  withoutTriggers: boolean;
}

export interface Imported {
  created: number;
  there: number;
  /** How many of these have other values than their rows. */
  differ: number;
  updated: number;
  rejected: number;
  /** The first of them. */
  rejects: Reject[];
  question: Question | ({ option: 'withoutTriggers' } & Pick<Question, 'message' | 'problem'>) | null;
}

/** Fields that were proposed for columns, with the names that they have now. One that was removed has the name `''`. */
export type Renamed = ReadonlyMap<string, string>;

/** What the server recognises the rows of a file by, if they have no key. */
export interface Origin {
  name: string;
  /** Distinguishes the rows from equal ones that were imported under the same name. */
  label?: string;
}

/** A file that is meant for a collection. */
export interface Upload {
  collection: string;
  file: File;
  options: ReadOptions;
  /** By default, the name of the file. */
  origin?: Origin;
  renamed?: Renamed;
}

async function send<T>(to: string, upload: Upload, more: Record<string, string>, signal?: AbortSignal): Promise<T> {
  const { collection, file, options, origin } = upload;
  const name = [origin?.label, origin?.name ?? file.name].filter(Boolean).join(' ');
  const query = new URLSearchParams({ collection, file: name, options: JSON.stringify(options), ...more });
  const headers = { 'content-type': 'application/octet-stream' };
  const response = await requestOk(`${to}?${query}`, { method: 'POST', headers, body: file, signal });
  return parseJson(await received(response.text())) as T;
}

/** A comment in the types that the server proposes. */
export interface Note {
  /** Null for a comment above a type. */
  field: string | null;
  text: string;
  /** The options that it proposes. */
  options: (keyof ReadOptions)[];
  /** For `null`: the words that may mean no value. */
  nullWords: string[];
  /** Whether its field is a `String`. */
  isText: boolean;
}

/** The types that the server proposes for a file, or what it has to know first. */
export interface Inferred {
  sdl: string | null;
  collection: string | null;
  rows: number;
  /** False if only the start of the file was read. */
  complete: boolean;
  notes?: Note[];
  question: Question | null;
}

/** The server reads no more of a file to infer its types. */
const INFERRED_BYTES_MAX = 4 * 1024 * 1024;

/** `collection` replaces the file's name as the source of the type's name. Writes nothing. */
export async function inferSchema(file: File, options: ReadOptions, collection?: string): Promise<Inferred> {
  const isPartial = file.size > INFERRED_BYTES_MAX && !/\.(gz|zst)$/i.test(file.name);
  const query = new URLSearchParams({
    file: file.name,
    options: JSON.stringify(options),
    ...(collection && { collection }),
    ...(isPartial && { partial: 'true' }),
  });
  const response = await requestOk(`/admin/import/infer?${query}`, {
    method: 'POST',
    headers: { 'content-type': 'application/octet-stream' },
    body: isPartial ? new File([file.slice(0, INFERRED_BYTES_MAX)], file.name) : file,
  });
  return received(response.json());
}

/** The title of the column that a question asks about. It is empty for a column without a name. */
export const columnAskedBy = (question: Question | null): string | undefined =>
  question?.option === 'columns' ? (question.column ?? undefined) : undefined;

const unknownIn = ({ question, rows }: Preview): string[] => {
  const asked = columnAskedBy(question);
  const named = rows.map(row => row.column);
  return [...new Set([asked, ...named].filter(title => title !== undefined))];
};

/** The server matches a title with a field by its letters and digits. */
const lettersOf = (name: string) =>
  name
    .normalize('NFD')
    .replace(/[^\p{L}\p{N}]/gu, '')
    .toLowerCase();

/** The column in which the page says why rows were rejected, where it writes them into a file. */
export const REASON = 'Rejected because';

/** The first rows of a file, as its import would read them. */
export const readRows = (upload: Upload, rows: number, signal: AbortSignal): Promise<Preview> =>
  send('/admin/import/read', upload, { first: String(rows) }, signal);

/** More than a table has: reading ends also when the server asks for a column again and again. */
const COLUMNS_MAX = 500;

/**
 * What a file becomes, and the options for it. Columns that are no field are left out of what is shown, and named: what
 * becomes of them is for a person to say.
 */
export async function previewFile(
  upload: Upload,
  rows: number,
  signal: AbortSignal,
): Promise<{ preview: Preview; options: ReadOptions; unknown: string[] }> {
  let { options } = upload;
  const unknown: string[] = [];
  const fieldFor = (title: string) =>
    [...(upload.renamed ?? [])].find(([proposed]) => lettersOf(proposed) === lettersOf(title))?.[1];
  const optionFor = (title: string) => `${title}=${fieldFor(title) ?? ''}`;
  for (;;) {
    const preview = await readRows({ ...upload, options }, rows, signal);
    const columns = options.columns ?? [];
    const fresh = unknownIn(preview).filter(title => !columns.includes(optionFor(title)));
    if (fresh.length === 0 || columns.length > COLUMNS_MAX) return { preview, options, unknown };
    unknown.push(...fresh.filter(title => title !== REASON && fieldFor(title) === undefined));
    options = { ...options, columns: [...columns, ...fresh.map(optionFor)] };
  }
}

/** Writes the records of a file, each once, however often the file is sent. */
export const importFile = (upload: Upload, { onConflict, withoutTriggers }: Consents): Promise<Imported> =>
  send('/admin/import/file', upload, { onConflict, withoutTriggers: String(withoutTriggers) });

/** Where a browser gets all records of a collection as lines of JSON: hidden fields and links too. */
export const exportPath = (collection: string, withIds: boolean): string =>
  `/admin/export?${new URLSearchParams({ collection, withIds: String(withIds) })}`;

/** The same lines, one after the other. Fails when their end does not come. */
export async function* exportLines(collection: string, withIds: boolean, warn?: Warn): AsyncGenerator<string> {
  const { body } = await requestOk(exportPath(collection, withIds), { warn });
  if (!body) return;
  let rest = '';
  const reader = body.pipeThrough(new TextDecoderStream() as ReadableWritablePair<string, Uint8Array>).getReader();
  try {
    for (;;) {
      const { done, value = '' } = await received(reader.read());
      const lines = (rest + value).split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
      if (done) break;
    }
    if (rest) yield rest;
  } finally {
    // The caller may have read enough: the server need not send the rest.
    reader.cancel().catch(() => undefined);
  }
}
