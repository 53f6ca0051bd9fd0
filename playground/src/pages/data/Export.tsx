//! The rows of the grid, in its order, as a file that an import or a paste reads back. The server writes the values.

import { useState } from 'preact/hooks';
import { declaredSchema } from '../../api/admin';
import { messageOf } from '../../api/errors';
import { exportLines, exportPath } from '../../api/files';
import { dataOf } from '../../api/http';
import type { Collection } from '../../collection';
import { membersOf } from '../../json';
import { Dialog } from '../../ui/Dialog';
import { saveFile, saveRoute } from '../../ui/download';
import { toast } from '../../ui/Toast';
import { useLifetime } from '../../ui/useLifetime';
import { useLoaded } from '../../ui/useLoaded';
import { counted, recordsOf } from '../../words';
import { executeAsOf } from '../past/as-of';
import type { View } from './browse';
import { edits } from './edits';
import { layoutOf, shownFields } from './layout';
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
  const [withIds, setWithIds] = useState(true);
  const [isWhole, setWhole] = useState(false);
  const [written, setWritten] = useState<number>();
  const [fault, setFault] = useState('');
  const [busy, setBusy] = useState(false);
  const lifetime = useLifetime();
  const { value: keepsIds } = useLoaded(async () => !withIds && needsIds(collection), [withIds]);
  const name = `${collection.name}.${format === 'jsonl' ? 'jsonl' : 'csv'}`;
  const conditions = [view.search && `the search “${view.search}”`, view.filter].filter(Boolean);
  const pending = edits.value.filter(edit => edit.collection.name === collection.name).length;
  const run = async () => {
    setFault('');
    setBusy(true);
    try {
      // Nothing to choose or to turn: the browser writes what the server sends.
      if (format === 'jsonl' && isWhole && !isOrdered(view))
        return await saveRoute(exportPath(collection.name, withIds), name, { signal: lifetime });
      setWritten(0);
      const found = await chosen(view, collection, withIds, setWritten, lifetime);
      const shown = isWhole ? undefined : shownFields(collection, layoutOf(collection)).map(field => field.name);
      const lines = shown ? found.map(line => withMembers(line, shown)) : found;
      const parts =
        format !== 'jsonl'
          ? [toCsv(lines, columnsOf((await declaredSchema()).sdl, collection.name), format, shown)]
          : lines.map(line => `${line}\n`);
      if (!lifetime.aborted) saveFile(name, parts);
    } catch (error) {
      setFault(messageOf(error));
    } finally {
      setBusy(false);
    }
  };
  return (
    <Dialog label={`Export ${recordsOf(collection)}`} onClose={onClose}>
      <div class="body">
        <h2>Export {recordsOf(collection)}</h2>
        <p>{isNarrowed(view) ? `Records that match ${conditions.join(' and ')}` : 'All records'}</p>
        {pending > 0 && (
          <p class="warn">
            The file has the stored values, without your {counted(pending, 'pending change')}. Commit first to include{' '}
            {pending === 1 ? 'it' : 'them'}.
          </p>
        )}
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
        {!withIds && keepsIds && (
          <p class="warn">The file has ids anyway: an import could not recognise these records without them.</p>
        )}
        <p>
          <label class="check">
            <input type="checkbox" checked={isWhole} onChange={event => setWhole(event.currentTarget.checked)} /> All
            fields, also those that the grid does not show
          </label>
        </p>
        <p class="muted">
          {FORMATS[format].hint} Counts of related records and fields that are computed from them are left out.
        </p>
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

/** Whether the grid has other rows, or another order, than an export of the whole collection. */
const isOrdered = (view: View): boolean => isNarrowed(view) || view.sort !== undefined;

/** The place of each record of the view, by its id. All pages are of one version, because a write moves records. */
async function idsOf(view: View, collection: Collection, signal: AbortSignal): Promise<Map<string, number>> {
  const query = pageQuery(collection, 'id', view, PAGE);
  const places = new Map<string, number>();
  let version: string | undefined;
  for (let after: string | undefined; ;) {
    const reply = await executeAsOf({ query, variables: JSON.stringify({ after }) }, version, { signal });
    const { nodes, pageInfo } = dataOf(reply)[collection.plural];
    for (const { id } of nodes) places.set(id, places.size);
    if (!pageInfo.hasNextPage) return places;
    version ??= reply.version;
    after = pageInfo.endCursor;
  }
}

/** A line with only these members, in this order. */
function withMembers(line: string, names: readonly string[]): string {
  const members = new Map(membersOf(line));
  return `{${names.flatMap(name => (members.has(name) ? `"${name}":${members.get(name)}` : []))}}`;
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
  signal: AbortSignal,
): Promise<string[]> {
  const ids = isOrdered(view) ? await idsOf(view, collection, signal) : undefined;
  // Records are found by their ids, which are taken out of the file again where it can do without.
  const isWithoutIds = ids !== undefined && !withIds && !(await needsIds(collection));
  const lines: { place: number; line: string }[] = [];
  let chars = 0;
  for await (const line of exportLines(collection.name, withIds || ids !== undefined, toast)) {
    signal.throwIfAborted();
    const place = ids ? ids.get(ID.exec(line)?.[1] ?? '') : lines.length;
    if (place === undefined) continue;
    lines.push({ place, line: isWithoutIds ? line.replace(ID, '{') : line });
    chars += line.length;
    if (chars > CHARS_MAX) throw new Error('This is more than 100 MB. Use "vivarium export" for exports of any size.');
    if (lines.length % PAGE === 0) report(lines.length);
  }
  report(lines.length);
  return lines.sort((one, other) => one.place - other.place).map(({ line }) => line);
}
