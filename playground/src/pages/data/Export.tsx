//! A collection, or what a filter leaves of it, into a file that an import reads back: the server writes the records, with
//! all their fields and links.

import { useRef, useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { exportLines, exportPath } from '../../api/files';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { Dialog } from '../../ui/Dialog';
import { saveFile, saveRoute } from '../../ui/download';
import { toast } from '../../ui/Toast';
import { counted, recordsOf } from '../../words';
import type { View } from './browse';
import { type Table, toCsv } from './lines';
import { isNarrowed, pageQuery } from './read';
import { columnsOf } from './rules';

const PAGE = 500;
/** A browser tab holds this much without trouble; lines of JSON go to the file as they come. */
const CHARS_MAX = 100_000_000;

type Format = Table | 'jsonl';

const FORMATS: Record<Format, { name: string; hint: string }> = {
  spreadsheet: {
    name: 'CSV for spreadsheets',
    hint: "A text that a spreadsheet would take for a formula gets a ' before it.",
  },
  csv: {
    name: 'CSV for programs',
    hint: 'Every text is exact. A spreadsheet evaluates those that look like formulas.',
  },
  jsonl: { name: 'JSON, one record on a line', hint: 'Every value is exact.' },
};

export function Export({ view, collection, onClose }: { view: View; collection: Collection; onClose(): void }) {
  const [format, setFormat] = useState<Format>('spreadsheet');
  const [withIds, setWithIds] = useState(false);
  const [written, setWritten] = useState<number>();
  const [fault, setFault] = useState('');
  const [busy, setBusy] = useState(false);
  const stopped = useRef(false);
  const name = `${collection.name}.${format === 'jsonl' ? 'jsonl' : 'csv'}`;
  const conditions = [view.search && `the search “${view.search}”`, view.filter].filter(Boolean);
  const run = async () => {
    setFault('');
    stopped.current = false;
    setBusy(true);
    try {
      // Nothing to choose or to turn: the browser writes what the server sends.
      if (format === 'jsonl' && !isNarrowed(view)) return await saveRoute(exportPath(collection.name, withIds), name);
      setWritten(0);
      const lines = await chosen(view, collection, withIds, setWritten, () => stopped.current);
      if (stopped.current) return;
      const parts =
        format !== 'jsonl'
          ? [toCsv(lines, columnsOf((await declaredSchema()).sdl, collection.name), format)]
          : lines.map(line => `${line}\n`);
      saveFile(name, parts);
    } catch (error) {
      setFault(messageOf(error));
    } finally {
      setBusy(false);
    }
  };
  return (
    <Dialog
      label={`Export ${recordsOf(collection)}`}
      onClose={() => {
        stopped.current = true;
        onClose();
      }}
    >
      <div class="body">
        <h2>Export {recordsOf(collection)}</h2>
        <p>{isNarrowed(view) ? `Records that match ${conditions.join(' and ')}` : 'All records'}</p>
        <p>
          <label>
            Format{' '}
            <select value={format} onChange={event => setFormat(event.currentTarget.value as Format)}>
              {Object.entries(FORMATS).map(([value, { name }]) => (
                <option key={value} value={value}>
                  {name}
                </option>
              ))}
            </select>
          </label>
        </p>
        <p>
          <label class="check">
            <input type="checkbox" checked={withIds} onChange={event => setWithIds(event.currentTarget.checked)} /> With
            ids
          </label>
        </p>
        <p class="muted">{FORMATS[format].hint} Hidden fields are included.</p>
        <p role="status">{written === undefined ? busy && 'Exporting' : counted(written, 'record')}</p>
        {fault && (
          <p class="bad" role="alert">
            {fault}
          </p>
        )}
      </div>
      <div class="buttons">
        <button type="button" class="ghost" onClick={onClose}>
          Close
        </button>
        <button type="button" class="run" aria-disabled={busy} onClick={() => busy || void run()}>
          Export
        </button>
      </div>
    </Dialog>
  );
}

/** The ids of the records that a filter leaves. */
async function idsOf(view: View, collection: Collection): Promise<Set<string>> {
  // Not by score: a write would move records from one page to another.
  const sort = view.search ? { field: 'id', descending: false } : undefined;
  const query = pageQuery(collection, 'id', { ...view, sort }, PAGE);
  const ids = new Set<string>();
  for (let after: string | null = null; ;) {
    const data: Record<string, { nodes: { id: string }[]; pageInfo: { hasNextPage: boolean; endCursor: string } }> =
      await ask(query, { after });
    const page = data[collection.plural];
    for (const { id } of page?.nodes ?? []) ids.add(id);
    if (!page?.pageInfo.hasNextPage) return ids;
    after = page.pageInfo.endCursor;
  }
}

/** A line with an id begins with it. */
const ID = /^\{"id":"([^"]*)",?/;

/** Whether the server writes ids that were not asked for: an import would not know these records again without them. */
async function needsIds({ name }: Collection): Promise<boolean> {
  for await (const line of exportLines(name, false)) return ID.test(line);
  return false;
}

async function chosen(
  view: View,
  collection: Collection,
  withIds: boolean,
  report: (count: number) => void,
  stopped: () => boolean,
): Promise<string[]> {
  const ids = isNarrowed(view) ? await idsOf(view, collection) : undefined;
  // A filter leaves records by their ids, which are taken out of the file again where it can do without.
  const isWithoutIds = ids !== undefined && !withIds && !(await needsIds(collection));
  const lines: string[] = [];
  let chars = 0;
  for await (const line of exportLines(collection.name, withIds || ids !== undefined, toast)) {
    if (stopped()) break;
    if (ids && !ids.has(ID.exec(line)?.[1] ?? '')) continue;
    lines.push(isWithoutIds ? line.replace(ID, '{') : line);
    chars += line.length;
    if (chars > CHARS_MAX) throw new Error('This is more than 100 MB. Use `vivarium export` for exports of any size.');
    if (lines.length % PAGE === 0) report(lines.length);
  }
  report(lines.length);
  return lines;
}
